package console

import (
	"net/http"
	"strings"
)

// moved maps the beginnings of addresses that earlier releases served to where those modules are now.
var moved = [][2]string{
	{"package/", "verifier/"},
	{"assets/verify/note.js", "verifier/evidence/signatures.js"},
	{"assets/verify/", "verifier/evidence/"},
	{"assets/verify/", "verifier/timestamp/"},
	{"assets/verify/", "verifier/ui/"},
}

// redirectMoved answers a request for the former address of a module, and reports whether it was one.
func (c *console) redirectMoved(w http.ResponseWriter, name string) bool {
	for _, move := range moved {
		rest, matches := strings.CutPrefix(name, move[0])
		if _, exists := c.files[move[1]+rest]; matches && exists {
			// The address is relative, because a proxy or a tenant may add a prefix.
			w.Header().Set("Location", strings.Repeat("../", strings.Count(name, "/"))+move[1]+rest)
			w.WriteHeader(http.StatusTemporaryRedirect)
			return true
		}
	}
	return false
}

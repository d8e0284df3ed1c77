package tenants

import (
	"net/http"
	"strings"
)

// consolePath is where a tenant's web console is, after the tenant's prefix.
const consolePath = "/console/"

// serveConsole answers a request for a tenant's console, and reports whether r was one. These
// requests never reach a worker, even if the console is switched off.
func (g *Gateway) serveConsole(w http.ResponseWriter, r *http.Request, tenant string) bool {
	path := strings.TrimPrefix(r.URL.Path, Prefix+tenant)
	inside := strings.HasPrefix(path, consolePath)
	above := path+"/" == consolePath || path == "/" && g.Console != nil && (r.Method == http.MethodGet || r.Method == http.MethodHead)
	switch {
	case !inside && !above:
		return false
	case g.Console == nil:
		http.Error(w, "the web console is switched off; see graven serve --console", http.StatusNotFound)
	case g.route(tenant) == nil:
		http.Error(w, "there is no tenant "+tenant, http.StatusNotFound)
	case above:
		w.Header().Set("Location", consolePath[1:]) // relative, because a proxy may have removed a prefix
		w.WriteHeader(http.StatusFound)
	default:
		r = r.Clone(r.Context())
		r.URL.Path, r.URL.RawPath = path, ""
		w.Header().Set("Vary", TenantHeader)
		g.Console(w, r, tenant)
	}
	return true
}

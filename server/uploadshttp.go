package server

import (
	"net/http"
	"strings"
)

// overrideHeader carries the method of a tus client that cannot send PATCH or DELETE.
const overrideHeader = "X-Http-Method-Override"

// tusRequest prepares a request to /uploads/ before it is routed or authenticated. It returns the
// request to route, which has the method that X-HTTP-Method-Override names.
func tusRequest(w http.ResponseWriter, r *http.Request) *http.Request {
	w.Header().Set("Tus-Resumable", tusVersion)
	if r.Header[overrideHeader] == nil {
		return r
	}
	r = r.WithContext(r.Context()) // a copy: net/http still needs the method that was sent
	r.Method = strings.Join(r.Header[overrideHeader], ",")
	return r
}

// optionsUpload tells a tus client what the server supports. It requires no credential.
func (s *Server) optionsUpload(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Tus-Version", tusVersion)
	w.Header().Set("Tus-Extension", "creation,termination")
	w.WriteHeader(http.StatusNoContent)
}

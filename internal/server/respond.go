package server

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"graven/internal/server/routes"
	"graven/internal/wire/conditional"
)

// vary adds request headers to Vary. It keeps them in one line, since some caches read only one.
func vary(h http.Header, names ...string) {
	h.Set("Vary", strings.Join(slices.Concat(h["Vary"], names), ", "))
}

// private lets only the caller's own cache store a response, under a policy such as no-cache. A
// read that is recorded must reach the server each time.
func private(w http.ResponseWriter, r *http.Request, policy string) {
	if bodyOf(r.Context()).recorded {
		policy = "no-store"
	}
	w.Header().Set("Cache-Control", "private, "+policy)
	vary(w.Header(), "Authorization", routes.ConsistencyHeader, routes.AfterHeader)
}

// respond writes the response for a selection. The caller has set Content-Type and the headers for caches.
func respond(w http.ResponseWriter, r *http.Request, s *conditional.Selection, content io.ReaderAt) {
	if err := s.Respond(w, r, content); s.Status == http.StatusRequestedRangeNotSatisfiable {
		refuse(w, s.Status, connect.CodeOutOfRange, err)
	} else if err != nil {
		fail(w, err)
	}
}

// send answers with content that is in memory. For GET and HEAD it evaluates preconditions and ranges.
func send(w http.ResponseWriter, r *http.Request, contentType string, content []byte) {
	w.Header().Set("Content-Type", contentType)
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		_, _ = w.Write(content) // the client may have gone
		return
	}
	s, err := conditional.Select(r, conditional.State{ETag: etag(sha256.Sum256(content))}, int64(len(content)))
	if err != nil {
		fail(w, err)
		return
	}
	respond(w, r, s, bytes.NewReader(content))
}

// sendJSON is send for a value that becomes one line of JSON.
func sendJSON(w http.ResponseWriter, r *http.Request, v any) {
	text, err := json.Marshal(v)
	if err != nil {
		fail(w, err)
		return
	}
	send(w, r, "application/json", append(text, '\n'))
}

const plainUTF8 = "text/plain; charset=utf-8"

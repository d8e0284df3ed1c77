package server

import (
	"net/http"
	"strings"

	"graven/tlog"
)

// getLog answers with what C2SP tlog-tiles has: a checkpoint, a tile, a bundle of entries; and
// with the proof of who speaks for the log now.
// What the newest checkpoint implies is there, whichever a client holds.
func (s *Server) getLog(w http.ResponseWriter, r *http.Request) {
	path := r.PathValue("path")
	a := look
	if strings.HasPrefix(path, "tile/entries/") {
		a = readLog
	}
	d, err := s.desk(r.Context(), r.PathValue("vault"))
	if err != nil {
		fail(w, err)
		return
	}
	v, err := d.vault(a, nil)
	if err != nil {
		fail(w, err)
		return
	}
	body, _, err := v.View().Resource(path)
	if err == nil {
		err = bodyOf(r.Context()).keep(len(body))
	}
	if err == nil {
		err = bodyOf(r.Context()).showBundle(body)
	}
	if err != nil {
		fail(w, err)
		return
	}
	cache := "private, max-age=604800, immutable" // a cache between must not answer others with it
	switch {
	case path == "checkpoint", path == "handover":
		cache = "no-store"
	case bodyOf(r.Context()).recorded: // each time anew
		cache = "private, no-store"
	case s.opts.PublicLogs:
		cache = tlog.CacheForever
	}
	tlog.ServeFile(w, r, path, body, cache)
}

package server

import (
	"bytes"
	"compress/gzip"
	"net/http"
	"strings"

	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/wire/tlog"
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
	body, kind, err := logFile(w, r, s.logView(r.Context(), v, path), path)
	if err != nil {
		fail(w, err)
		return
	}
	switch {
	case path == "checkpoint", path == "handover": // no-store
	case s.opts.PublicLogs && !bodyOf(r.Context()).recorded:
		w.Header().Set("Cache-Control", tlog.CacheForever)
	default:
		private(w, r, "max-age=604800, immutable")
	}
	send(w, r, kind, body)
}

// logFile returns a file of the log as it is sent. An entry bundle is compressed first, if the
// client accepts that: a compressor that waits for a slow client takes more memory than its output.
func logFile(w http.ResponseWriter, r *http.Request, view *ledger.View, path string) (body []byte, kind string, err error) {
	ctx, bundle := r.Context(), strings.HasPrefix(path, "tile/entries/")
	if bundle {
		vary(w.Header(), "Accept-Encoding")
		if err := reserve(ctx, pageMemory); err != nil {
			return nil, "", err
		}
	}
	plain, kind, err := prove.Resource(view, path)
	if err != nil {
		return nil, "", err
	}
	if body = plain; bundle && tlog.TakesGzip(r.Header) {
		var packed bytes.Buffer
		z := gzip.NewWriter(&packed)
		_, _ = z.Write(plain) // writing to memory does not fail
		_ = z.Close()
		body = packed.Bytes()
		w.Header().Set("Content-Encoding", "gzip")
	}
	if err := settle(ctx, int64(cap(body))); err != nil {
		return nil, "", err
	}
	return body, kind, bodyOf(ctx).showBundle(plain)
}

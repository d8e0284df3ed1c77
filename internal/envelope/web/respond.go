package web

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/wire/conditional"
	"graven/internal/wire/digest"
)

// send answers a read with content that is in memory.
func send(w http.ResponseWriter, r request, contentType string, body []byte) error {
	w.Header().Set("Content-Type", contentType)
	return respond(w, r, io.NewSectionReader(bytes.NewReader(body), 0, int64(len(body))), record.IDOf(body), time.Time{})
}

// respond answers a GET or HEAD with what its preconditions and ranges select of the content, whose
// hash is id. modified may be zero. The caller has set Content-Type and the headers for caches.
func respond(w http.ResponseWriter, r request, content *io.SectionReader, id record.ID, modified time.Time) error {
	c, err := conditional.Parse(r.Header)
	if err != nil {
		return invalid("%v", err)
	}
	h, state := w.Header(), conditional.State{Exists: true, ETag: `"` + id.String() + `"`, Modified: modified}
	h.Set("ETag", state.ETag)
	if status, header := c.Evaluate(r.Method, state); status == http.StatusNotModified {
		h.Del("Content-Type")
		h.Del("Content-Encoding")
		w.WriteHeader(status)
		return nil
	} else if status != 0 {
		return fmt.Errorf("%w: the condition in %s is not met", base.ErrConflict, header)
	}
	ranges, err := conditional.Ranges(r.Method, r.Header, state, content.Size())
	if err != nil {
		h.Set("Content-Range", fmt.Sprint("bytes */", content.Size()))
		return fmt.Errorf("%w: %w", errRange, err)
	}
	if !modified.IsZero() { // never later than Date, even if the clock was set back
		h.Set("Last-Modified", time.Unix(min(modified.Unix(), time.Now().Unix()), 0).UTC().Format(http.TimeFormat))
	}
	if digest.WantsSHA256(r.Header["Want-Repr-Digest"]) {
		h.Set("Repr-Digest", digest.SHA256(id))
	}
	if digest.WantsSHA256(r.Header["Want-Content-Digest"]) && ranges == nil && r.Method == http.MethodGet {
		h.Set("Content-Digest", digest.SHA256(id))
	}
	h.Set("Content-Length", fmt.Sprint(content.Size())) // ServeContent omits it for encoded content
	// ServeContent only frames the ranges, because its own reading of the headers departs from RFC 9110.
	plain := &http.Request{Method: r.Method, Header: http.Header{}}
	if ranges != nil {
		plain.Header.Set("Range", conditional.Header(ranges))
	}
	// After an error the body ends short of its declared length, which every client reports.
	http.ServeContent(w, plain, "", time.Time{}, content)
	return nil
}

package web

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"time"

	"graven/internal/format/record"
	"graven/internal/wire/conditional"
)

// send answers a read with content that is in memory.
func send(w http.ResponseWriter, r request, contentType string, body []byte) error {
	w.Header().Set("Content-Type", contentType)
	return respond(w, r, io.NewSectionReader(bytes.NewReader(body), 0, int64(len(body))), record.IDOf(body), time.Time{})
}

// respond answers a GET or HEAD with what its preconditions and ranges select of the content, whose
// hash is id. modified may be zero. The caller has set Content-Type and the headers for caches.
func respond(w http.ResponseWriter, r request, content *io.SectionReader, id record.ID, modified time.Time) error {
	s, err := conditional.Select(r.Request, conditional.State{ETag: `"` + id.String() + `"`, Modified: modified}, content.Size())
	if err != nil {
		return err
	}
	if err = s.Respond(w, r.Request, content); s.Status == http.StatusRequestedRangeNotSatisfiable {
		return fmt.Errorf("%w: %w", errRange, err)
	}
	return err
}

package tenants

import (
	"bytes"
	"io"
	"net/http"
	"strings"
	"time"
)

// client is who gets an answer. He may be a stranger, whom the worker does not know, and one who stands
// still has to go: others wait for his place.
type client struct {
	http.ResponseWriter
	control  *http.ResponseController
	patience time.Duration
}

// hear reads a short request to its end. Meanwhile it takes nothing that others of the tenant wait for.
func (c client) hear(r *http.Request) error {
	if r.ContentLength == 0 {
		return nil
	}
	_ = c.control.SetReadDeadline(time.Now().Add(c.patience)) // a connection without deadlines is one of a test
	body := make([]byte, min(r.ContentLength, short))         // the caller has checked that it is short
	if _, err := io.ReadFull(r.Body, body); err != nil {
		return err
	}
	_ = c.control.SetReadDeadline(time.Time{})
	r.Body = io.NopCloser(bytes.NewReader(body))
	return nil
}

// Write implements [http.ResponseWriter].
func (c client) Write(p []byte) (int, error) {
	defer c.hurry()()
	return c.ResponseWriter.Write(p)
}

// FlushError is what [http.ResponseController] calls.
func (c client) FlushError() error {
	defer c.hurry()()
	return c.control.Flush()
}

// hurry gives the client a while to read. Between two pieces a stream may pause for ever.
func (c client) hurry() (done func()) {
	_ = c.control.SetWriteDeadline(time.Now().Add(c.patience))
	return func() { _ = c.control.SetWriteDeadline(time.Time{}) }
}

// Unwrap lets [http.ResponseController] reach the connection.
func (c client) Unwrap() http.ResponseWriter { return c.ResponseWriter }

// withTus makes the gateway's own errors about an upload carry Tus-Resumable, as tus requires of every
// response.
func withTus(w http.ResponseWriter, r *http.Request, tenant string) http.ResponseWriter {
	if strings.HasPrefix(strings.TrimPrefix(r.URL.Path, Prefix+tenant), "/uploads/") {
		return tusWriter{w}
	}
	return w
}

type tusWriter struct{ http.ResponseWriter }

func (w tusWriter) WriteHeader(status int) {
	if w.Header()["Tus-Resumable"] == nil {
		w.Header().Set("Tus-Resumable", "1.0.0")
	}
	w.ResponseWriter.WriteHeader(status)
}

// Unwrap lets [http.ResponseController] reach the connection.
func (w tusWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

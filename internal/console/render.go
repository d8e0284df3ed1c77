package console

import (
	"compress/gzip"
	"net/http"
	"sync"

	"graven/internal/wire/tlog"
)

// compressors are reused, because each allocates far more than a page has.
var compressors = sync.Pool{New: func() any { return gzip.NewWriter(nil) }}

// render sends a page. Pages contain no secrets that compression could reveal. An error only means that the client has gone.
func (c *console) render(w http.ResponseWriter, r *http.Request, p page) {
	w.Header().Add("Vary", "Accept-Encoding")
	if !tlog.TakesGzip(r.Header) {
		_ = c.pages[p.Name].Execute(w, p)
		return
	}
	w.Header().Set("Content-Encoding", "gzip")
	z := compressors.Get().(*gzip.Writer)
	defer compressors.Put(z)
	z.Reset(w)
	_ = c.pages[p.Name].Execute(z, p)
	_ = z.Close()
}

package tlog

import (
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"strconv"
	"strings"
)

// OriginHash names a log in the addresses of witnesses and mirrors: the SHA-256 of its origin in
// lower-case hex.
func OriginHash(origin string) string {
	sum := sha256.Sum256([]byte(origin))
	return hex.EncodeToString(sum[:])
}

// CacheForever is the Cache-Control of tiles and entry bundles that everybody may read: they never change.
const CacheForever = "public, max-age=604800, immutable"

// ServeFile answers a GET or HEAD with a file of C2SP tlog-tiles, whose path begins at the log's prefix.
// Entry bundles go compressed to who takes them so.
func ServeFile(w http.ResponseWriter, r *http.Request, path string, body []byte, cache string) {
	h := w.Header()
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cache-Control", cache)
	if h.Set("Content-Type", "text/plain; charset=utf-8"); strings.HasPrefix(path, "tile/") {
		h.Set("Content-Type", "application/octet-stream")
	}
	if strings.HasPrefix(path, "tile/entries/") {
		h.Add("Vary", "Accept-Encoding") // the caller may have named other headers
		if TakesGzip(r.Header) {
			h.Set("Content-Encoding", "gzip")
			if r.Method == http.MethodHead {
				return
			}
			z := gzip.NewWriter(w)
			_, _ = z.Write(body) // who has gone reads nothing
			_ = z.Close()
			return
		}
	}
	h.Set("Content-Length", strconv.Itoa(len(body)))
	_, _ = w.Write(body)
}

// TakesGzip reports whether a client wants answers compressed: gzip;q=0 says no.
func TakesGzip(h http.Header) bool {
	for part := range strings.SplitSeq(strings.Join(h["Accept-Encoding"], ","), ",") {
		name, weight, _ := strings.Cut(strings.ToLower(part), ";")
		_, q, _ := strings.Cut(weight, "=")
		if strings.TrimSpace(name) == "gzip" {
			return strings.Trim(q, " 0.") != "" || strings.TrimSpace(q) == ""
		}
	}
	return false
}

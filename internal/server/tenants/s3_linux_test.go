package tenants_test

import (
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"graven/internal/server/s3/sigv4"
	"graven/internal/server/tenants"
	"graven/internal/wire/accesskey"
)

// TestS3Guard checks what passes between an S3 client and a worker that misbehaves.
func TestS3Guard(t *testing.T) {
	folder, err := os.MkdirTemp("", "gateway-") // short enough for a socket
	noError(t, err)
	defer os.RemoveAll(folder)
	l, err := net.Listen("unix", filepath.Join(folder, "acme"))
	noError(t, err)
	worker := &http.Server{Handler: tenants.WithS3(http.NotFoundHandler(), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h["x-amz-meta-cookie"] = []string{"[" + r.Header.Get("Cookie") + "]"}
		h.Set("X-Amz-Version-Id", "7")
		h.Set("Content-Type", "text/html")
		h.Set("Set-Cookie", "session=stolen")
		h.Set("Location", "/elsewhere")
		if r.URL.Path == "/main/redirect" {
			w.WriteHeader(http.StatusTemporaryRedirect)
		}
	}))}
	go func() { _ = worker.Serve(l) }()
	defer worker.Close()
	gateway := (&tenants.Gateway{Sockets: folder, Share: 4, Logger: slog.New(slog.DiscardHandler)}).S3()
	ask := func(tenant, path string) *httptest.ResponseRecorder {
		r, w := httptest.NewRequest("GET", path, nil), httptest.NewRecorder()
		sigv4.Sign(r, "GVT"+accesskey.Tag(tenant)+"ABCDEFGHIJKLMN", "the gateway cannot check this", time.Now())
		r.Header.Set("Cookie", "session=secret")
		r.Header.Set("Connection", tenants.CredentialHeader)
		gateway.ServeHTTP(w, r)
		return w
	}
	w := ask("acme", "/main/page")
	sent := map[string][]string(w.Header()) // names as they are on the wire
	if h := w.Header(); w.Code != http.StatusOK || strings.Join(sent["x-amz-meta-cookie"], "") != "[]" || h.Get("X-Amz-Version-Id") != "7" || h.Get("Content-Type") != "text/html" ||
		!strings.HasPrefix(h.Get("Content-Security-Policy"), "sandbox") || h["Set-Cookie"] != nil || h["Location"] != nil {
		t.Errorf("%d %v", w.Code, h)
	}
	if w := ask("acme", "/main/redirect"); w.Code != http.StatusServiceUnavailable {
		t.Errorf("a redirect: %d", w.Code)
	}
	if w := ask("absent", "/main/page"); !strings.Contains(w.Body.String(), "<Code>InvalidAccessKeyId<") {
		t.Errorf("a key of no tenant: %d %s", w.Code, w.Body)
	}
}

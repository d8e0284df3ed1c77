package tenants_test

import (
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/server/tenants"
)

func TestGatewayIsReadyOnlyWhileATenantIsServed(t *testing.T) {
	folder, err := os.MkdirTemp("", "gateway-") // short enough for a socket
	noError(t, err)
	defer os.RemoveAll(folder)
	g := &tenants.Gateway{Sockets: folder}
	expect := func(situation, path string, code int, text string) {
		t.Helper()
		w := httptest.NewRecorder()
		g.ServeHTTP(w, httptest.NewRequest("GET", path, nil))
		if w.Code != code || !strings.Contains(w.Body.String(), text) {
			t.Fatalf("%s: %s answers %d %q, expected %d %q", situation, path, w.Code, w.Body, code, text)
		}
	}
	listen := func(name string) *net.UnixListener {
		l, err := net.ListenUnix("unix", &net.UnixAddr{Name: filepath.Join(folder, name), Net: "unix"})
		noError(t, err)
		l.SetUnlinkOnClose(false) // as the supervisor does
		t.Cleanup(func() { _ = l.Close() })
		return l
	}
	worker := func(name string, code int) *http.Server {
		l := listen(name)
		s := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) })}
		go func() { _ = s.Serve(l) }()
		t.Cleanup(func() { _ = s.Close() })
		return s
	}

	expect("no tenants", "/readyz", 503, "no tenants yet")
	noError(t, listen("crashed").Close())
	expect("a worker that cannot start", "/readyz", 503, "no worker is ready")
	worker("ending", 503)
	expect("a worker that is not ready", "/readyz", 503, "no worker is ready")
	expect("no tenant is served", "/livez", 200, "ok")

	listen("hanging") // accepts connections and never answers
	first := worker("one", 200)
	expect("one good worker among bad ones", "/readyz", 200, "ok")
	second := worker("two", 200)
	noError(t, first.Close())
	expect("another worker is left", "/readyz", 200, "ok")
	noError(t, second.Close())
	expect("the last good worker has died", "/readyz", 503, "no worker is ready")

	worker("three", 200)
	expect("a new tenant", "/readyz", 200, "ok")
	g.Drain()
	expect("shutdown", "/readyz", 503, "shutting down")
}

package tenants_test

import (
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/server/tenants"
	"graven/internal/testkit/proxytest"
)

// TestWhatTheGatewayPassesOn sends requests to the gateway directly, and through a proxy with a prefix.
func TestWhatTheGatewayPassesOn(t *testing.T) {
	folder, err := os.MkdirTemp("", "gateway-") // short enough for a socket
	noError(t, err)
	defer os.RemoveAll(folder)
	l, err := net.Listen("unix", filepath.Join(folder, "acme"))
	noError(t, err)
	worker := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Location", "/uploads/main/ID")
		w.Header().Set("Tus-Resumable", "1.0.0")
		w.Header().Set("Graven-Seen", r.Method+" "+r.RequestURI+" "+r.Header.Get("X-Forwarded-For"))
		if r.URL.Path == "/abort" {
			_, _ = io.WriteString(w, "a part")
			_ = http.NewResponseController(w).Flush()
			panic(http.ErrAbortHandler)
		}
	})}
	go func() { _ = worker.Serve(l) }() // until it is closed
	defer worker.Close()
	gateway := httptest.NewServer(&tenants.Gateway{
		Sockets: folder, Share: 3, Logger: slog.New(slog.DiscardHandler), Refuse: http.NotFound,
		Credential: func(*http.Request) (string, error) { return "", nil },
	})
	defer gateway.Close()
	front := httptest.NewServer(&proxytest.Nginx{Upstream: gateway.Listener.Addr().String(), Prefix: "/ledger"})
	defer front.Close()
	send := func(method, url, forwardedFor string) (*http.Response, error) {
		r, err := http.NewRequestWithContext(t.Context(), method, url, nil)
		noError(t, err)
		if forwardedFor != "" {
			r.Header.Set("X-Forwarded-For", forwardedFor)
		}
		a, err := http.DefaultClient.Do(r)
		noError(t, err)
		defer a.Body.Close()
		_, err = io.Copy(io.Discard, a.Body)
		return a, err
	}
	for _, base := range []string{gateway.URL, front.URL + "/ledger"} {
		for _, c := range []struct{ method, uri, forwardedFor, addresses string }{
			{"POST", "/uploads/main", "", "127.0.0.1"},
			{"OPTIONS", "/uploads/main", "192.0.2.1", "192.0.2.1, 127.0.0.1"},
			{"GET", "/values/main?key=a%2F%2F..%FF&x;y=%zz", "", "127.0.0.1"},
		} {
			a, err := send(c.method, base+"/t/acme"+c.uri, c.forwardedFor)
			noError(t, err)
			if got, want := a.Header.Get("Graven-Seen"), c.method+" "+c.uri+" "+c.addresses; got != want {
				t.Errorf("the worker saw %q, expected %q", got, want)
			}
			if got, err := a.Location(); err != nil || got.String() != base+"/t/acme/uploads/main/ID" {
				t.Errorf("%s%s: the location leads to %v, %v", base, c.uri, got, err)
			}
		}
		for _, tenant := range []string{"acme", "none"} {
			if a, _ := send("POST", base+"/t/"+tenant+"/uploads/main", ""); strings.Join(a.Header["Tus-Resumable"], ",") != "1.0.0" {
				t.Errorf("tenant %s: Tus-Resumable is %q", tenant, a.Header["Tus-Resumable"])
			}
		}
	}
	if _, err := send("GET", gateway.URL+"/t/acme/abort", ""); err == nil {
		t.Error("a response that the worker aborted ended as if it were complete")
	}
}

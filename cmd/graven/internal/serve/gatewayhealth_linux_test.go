package serve

import (
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"connectrpc.com/connect"
	"connectrpc.com/grpcreflect"

	"graven/cmd/graven/internal/cli"
	"graven/internal/server"
	"graven/internal/server/tenants"
)

func TestGatewayHealth(t *testing.T) {
	h, drain := withGatewayHealth(&tenants.Gateway{Sockets: t.TempDir()})
	expect := func(method, path string, code int, text string) {
		t.Helper()
		r, w := httptest.NewRequest(method, path, strings.NewReader("{}")), httptest.NewRecorder()
		r.Header.Set("Content-Type", "application/json")
		if h.ServeHTTP(w, r); w.Code != code || !strings.Contains(w.Body.String(), text) {
			t.Errorf("%s: %d %q, expected %d %q", path, w.Code, w.Body, code, text)
		}
	}
	expect("GET", "/readyz", 503, "no tenants yet")
	expect("POST", "/grpc.health.v1.Health/Check", 200, "NOT_SERVING")
	drain(t.Context())
	expect("GET", "/t/acme/readyz", 503, "shutting down")
	expect("POST", "/t/acme/grpc.health.v1.Health/Check", 200, "NOT_SERVING")
}

// startGateway serves a gateway over HTTP/2, and returns the folder of its workers' sockets.
func startGateway(t *testing.T) (s *httptest.Server, sockets string) {
	sockets, err := os.MkdirTemp("", "gateway-") // short enough for a socket
	cli.Must(err)
	t.Cleanup(func() { _ = os.RemoveAll(sockets) })
	h, _ := withGatewayHealth(&tenants.Gateway{
		Sockets: sockets, Share: 10, Logger: slog.New(slog.DiscardHandler), Refuse: server.Refuse,
		Credential: func(*http.Request) (string, error) { return "", nil },
	})
	s = httptest.NewUnstartedServer(h)
	s.EnableHTTP2 = true
	s.StartTLS()
	t.Cleanup(s.Close)
	return s, sockets
}

func TestProbeOfASilentWorker(t *testing.T) {
	t.Parallel()
	s, sockets := startGateway(t)
	l, err := net.Listen("unix", filepath.Join(sockets, "acme")) // accepts connections, like that of a stopped worker
	cli.Must(err)
	defer l.Close()
	probe := func(code int, ready, inJSON, inGRPC string) {
		var probes sync.WaitGroup
		for _, c := range []struct {
			method, path, kind, body string
			code                     int
			answer                   string
		}{
			{"GET", "/readyz", "", "", code, ready},
			{"POST", "/grpc.health.v1.Health/Check", "application/json", "{}", 200, inJSON},
			{"POST", "/grpc.health.v1.Health/Check", "application/grpc", "\x00\x00\x00\x00\x00", 200, inGRPC},
		} {
			probes.Go(func() {
				r, _ := http.NewRequestWithContext(t.Context(), c.method, s.URL+"/t/acme"+c.path, strings.NewReader(c.body))
				r.Header.Set("Content-Type", c.kind)
				a, err := s.Client().Do(r)
				if err != nil {
					t.Error(err)
					return
				}
				defer a.Body.Close()
				if text, _ := io.ReadAll(a.Body); a.StatusCode != c.code || !strings.Contains(string(text), c.answer) {
					t.Errorf("%+v: %s %q", c, a.Status, text)
				}
			})
		}
		probes.Wait()
	}
	probe(503, "did not answer within", `"NOT_SERVING"`, "\x08\x02")

	mux := http.NewServeMux()
	mux.Handle("/", server.HealthService(t.Context(), func() server.Health { return server.Health{} }))
	mux.HandleFunc("/readyz", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ok") })
	worker := &http.Server{Handler: mux, Protocols: new(http.Protocols)}
	worker.Protocols.SetHTTP1(true)
	worker.Protocols.SetUnencryptedHTTP2(true)
	var serving sync.WaitGroup
	defer serving.Wait()
	defer worker.Close()
	serving.Go(func() { _ = worker.Serve(l) })
	probe(200, "ok", `"SERVING"`, "\x08\x01")
}

func TestGatewayReflection(t *testing.T) {
	const health = "grpc.health.v1.Health"
	s, _ := startGateway(t)
	stream := grpcreflect.NewClient(s.Client(), s.URL, connect.WithGRPC()).NewStream(t.Context())
	defer stream.Close()
	if names, err := stream.ListServices(); err != nil || !slices.Contains(names, health) {
		t.Errorf("the services are %v: %v", names, err)
	}
	if files, err := stream.FileContainingSymbol(health); err != nil || len(files) == 0 {
		t.Errorf("the health service is described by %d files: %v", len(files), err)
	}
}

package server_test

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/maintenance/scrub"
	"graven/internal/server"
	"graven/internal/storage/fsx"
	"graven/internal/wire/ledgerpb"
)

type healthStatus = ledgerpb.HealthCheckResponse_ServingStatus

// TestReadinessAgrees takes a server through its states, and asks in every way.
func TestReadinessAgrees(t *testing.T) {
	t.Parallel()
	var machine atomic.Pointer[server.Health]
	machine.Store(&server.Health{})
	r := start(t, server.Options{Machine: func() server.Health { return *machine.Load() }})
	client := func(method string) *connect.Client[ledgerpb.HealthCheckRequest, ledgerpb.HealthCheckResponse] {
		return connect.NewClient[ledgerpb.HealthCheckRequest, ledgerpb.HealthCheckResponse](h2, r.URL+"/grpc.health.v1.Health/"+method, connect.WithGRPC())
	}
	watches, seen := map[string]*connect.ServerStreamForClient[ledgerpb.HealthCheckResponse]{}, map[string]healthStatus{}
	for _, service := range []string{"", "writes", "other"} {
		var err error
		if watches[service], err = client("Watch").CallServerStream(t.Context(), connect.NewRequest(&ledgerpb.HealthCheckRequest{Service: service})); err != nil {
			t.Fatal(err)
		}
	}
	watched := func(service string, want healthStatus) {
		t.Helper()
		if s := watches[service]; seen[service] != want && (!s.Receive() || s.Msg().Status != want) {
			t.Fatalf("Watch of %q sent %v (%v), expected %v", service, s.Msg(), s.Err(), want)
		}
		seen[service] = want
	}
	status := map[bool]healthStatus{true: ledgerpb.HealthCheckResponse_SERVING, false: ledgerpb.HealthCheckResponse_NOT_SERVING}
	watched("other", ledgerpb.HealthCheckResponse_SERVICE_UNKNOWN)
	for _, state := range []struct {
		health        server.Health
		ready, writes bool
		text          string
	}{
		{server.Health{}, true, true, "ok\n"},
		{server.Health{Warnings: []string{"full"}}, true, false, "ok\nwarning: full\n"},
		{server.Health{Problems: []string{"stalled"}}, false, false, "stalled\n"},
		{server.Health{}, true, true, "ok\n"},
	} {
		machine.Store(&state.health)
		if a, text := r.do(t, "GET", "/readyz", nil); (a.StatusCode == http.StatusOK) != state.ready || text != state.text {
			t.Errorf("/readyz: %s %q, expected %q", a.Status, text, state.text)
		}
		if a, _ := r.do(t, "GET", "/readyz?writes", nil); (a.StatusCode == http.StatusOK) != state.writes {
			t.Errorf("/readyz?writes in the state %q: %s", state.text, a.Status)
		}
		if _, text := r.do(t, "GET", "/status", nil); !strings.Contains(text, fmt.Sprintf(`"ready":%v`, state.ready)) {
			t.Errorf("/status in the state %q: %s", state.text, text)
		}
		metrics := httptest.NewRecorder()
		r.handler.Metrics().ServeHTTP(metrics, httptest.NewRequest("GET", "/metrics", nil))
		if strings.Contains(metrics.Body.String(), "\ngraven_ready 1\n") != state.ready {
			t.Errorf("graven_ready is wrong in the state %q", state.text)
		}
		for service, up := range map[string]bool{"": state.ready, "writes": state.writes} {
			if a, err := client("Check").CallUnary(t.Context(), connect.NewRequest(&ledgerpb.HealthCheckRequest{Service: service})); err != nil || a.Msg.Status != status[up] {
				t.Errorf("Check of %q in the state %q: %v, %v", service, state.text, a, err)
			}
			watched(service, status[up])
		}
	}
	r.handler.Drain()
	watched("", status[false])
	watched("writes", status[false])
	for service, s := range watches {
		if s.Receive() || s.Err() != nil {
			t.Errorf("Watch of %q after the drain: %v, %v", service, s.Msg(), s.Err())
		}
	}
}

// TestPoisonedVaultIsReported expects that a single server stays ready for reads.
func TestPoisonedVaultIsReported(t *testing.T) {
	t.Parallel()
	var failing atomic.Bool
	disk := fsx.Fault(fsx.NewMem(), func(c fsx.Call) error {
		if failing.Load() && c.Op == "sync" {
			return fsx.ErrIO
		}
		return nil
	})
	store, err := store.Create(t.Context(), base.Host{Disk: disk, Now: time.Now, Rand: rand.Reader}, base.CreateOptions{}, base.Options{}, scrub.New)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	h, err := server.New(store, server.Options{Token: token})
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	ask := func(method, path string) (int, string) {
		r, w := httptest.NewRequest(method, path, nil), httptest.NewRecorder()
		r.Header.Set("Authorization", "Bearer "+token)
		h.ServeHTTP(w, r)
		return w.Code, w.Body.String()
	}
	ask("PUT", "/values/main/first")
	failing.Store(true)
	if code, text := ask("PUT", "/values/main/second"); !strings.Contains(text, "poisoned") {
		t.Fatalf("a write whose sync fails: %d %s", code, text)
	}
	if code, text := ask("GET", "/readyz"); code != http.StatusOK || !strings.Contains(text, "warning: 1 of 1 vaults are poisoned") {
		t.Errorf("/readyz: %d %q", code, text)
	}
	if code, text := ask("GET", "/readyz?writes"); code != http.StatusServiceUnavailable {
		t.Errorf("/readyz?writes: %d %q", code, text)
	}
	if code, text := ask("GET", "/values/main/first"); code != http.StatusOK {
		t.Errorf("a read: %d %q", code, text)
	}
}

package server_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/local"
	"graven/internal/server"
)

// node is a cluster of one store, which notes how new its vaults had to be.
type node struct {
	*store.Store
	withoutPeers
	mu       sync.Mutex
	asked    []string // guarded by mu
	problems []string // guarded by mu
}

// withoutPeers is the part of a node that is alone in its region, and takes no pushes.
type withoutPeers struct{}

func (withoutPeers) RegisterService(string, http.Handler)      {}
func (withoutPeers) Peers(string) map[string]http.RoundTripper { return nil }
func (withoutPeers) Incomplete() bool                          { return false }
func (withoutPeers) Mirror(string, delta.Options) delta.Target { return nil }

func (withoutPeers) MirrorNode(context.Context, string) (string, context.Context, error) {
	return "", nil, base.ErrInvalid
}

func (n *node) note(what string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.asked = append(n.asked, what)
}

// heard returns what was noted since it was called last.
func (n *node) heard() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	defer func() { n.asked = nil }()
	return strings.Join(n.asked, " ")
}

func (n *node) Name() string { return "a" }

func (n *node) Vault(ctx context.Context, name string) (*vault.Vault, error) {
	n.note("any")
	return n.Store.Vault(ctx, name)
}

func (n *node) Barrier(ctx context.Context, name string) (*vault.Vault, error) {
	n.note("newest")
	return n.Store.Vault(ctx, name)
}

func (n *node) Recent(ctx context.Context, name string, age time.Duration) (*vault.Vault, error) {
	n.note(age.String())
	return n.Store.Vault(ctx, name)
}

func (n *node) CatchUpAll(context.Context) (map[string]string, error) {
	n.note("all")
	return nil, nil
}

func (n *node) CreateVault(ctx context.Context, o base.CreateOptions) error {
	n.note("create")
	_, err := n.Store.CreateVault(ctx, o)
	return err
}

func (n *node) Health() (server.Health, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return server.Health{
		Problems: n.problems, Vaults: map[string]bool{"main": true, "other": false},
		Groups: []server.GroupHealth{{Name: "7", Led: true, Applied: 8, Commit: 9, Behind: map[string]int64{"b": -1}}},
	}, nil
}

func (n *node) Manage(r *http.Request) (any, error) {
	return map[string]string{"did": r.Method + " " + r.URL.Path}, nil
}

// TestConsistency: a vault is as new as a request wants, and the answer says how new.
func TestConsistency(t *testing.T) { inFakeTime(t, testConsistency) }

func testConsistency(t *testing.T) {
	store, err := local.Create(t.Context(), t.TempDir(), base.CreateOptions{}, base.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	n := &node{Store: store}
	var h *server.Server
	statement := func(ctx context.Context, _ *server.Guest, _ []byte) (any, error) {
		return "", h.CatchUp(ctx, "main", 0)
	}
	h, err = server.New(n, server.Options{Token: token, Cluster: n, SQL: statement, MaxGrantAge: server.NoGrantAge})
	if err != nil {
		t.Fatal(err)
	}
	r := &running{handler: h, store: store}
	r.listenInMemory(t)

	if a, text := r.do(t, "PUT", "/values/main/k", strings.NewReader("v")); a.StatusCode != http.StatusOK || a.Header.Get("Graven-Position") != "4" {
		t.Fatalf("%s at %q: %s", a.Status, a.Header.Get("Graven-Position"), text)
	}
	if got := n.heard(); got != "1s 1s" { // before and behind the body
		t.Errorf("to write wants %q", got)
	}
	for _, c := range []struct {
		method, path, body string
		headers            []string
		status             int
		wants              string
	}{
		{"GET", "/values/main/k", "", nil, 200, "newest"},
		{"GET", "/values/main/k", "", []string{"Graven-Consistency", "linearizable"}, 200, "newest"},
		{"GET", "/values/main/k", "", []string{"Graven-Consistency", "eventual"}, 200, "any"},
		{"GET", "/values/main/k", "", []string{"Graven-Consistency", "bounded=5s"}, 200, "5s"},
		{"GET", "/values/main/k", "", []string{"Graven-Consistency", "eventual", "Graven-After", "2"}, 200, "any"},
		{"GET", "/values/main/k", "", []string{"Graven-Consistency", "bounded=-5s"}, 400, ""},
		{"GET", "/values/main/k", "", []string{"Graven-Consistency", "5s"}, 400, ""},
		{"GET", "/values/main/k", "", []string{"Graven-After", "now"}, 400, ""},
		{"GET", "/log/main/checkpoint", "", nil, 200, "newest"},
		{"POST", ledgerAPI + "Get", `{"vault":"main","key":"k"}`, nil, 200, "newest"},
		{"POST", ledgerAPI + "Get", `{"vault":"main","key":"k"}`, []string{"Graven-Consistency", "bounded=1m"}, 200, "1m0s"},
		{"POST", ledgerAPI + "Commit", `{"vault":"main","ops":[{"delete":{"key":"k"}}]}`, nil, 200, "1s"},
		{"POST", ledgerAPI + "Commit", `{"vault":"main","ops":[{"put":{"key":"l","text":"v"}}]}`, []string{"Graven-Consistency", "eventual"}, 200, "1s"},
		{"DELETE", "/values/main/l", "", []string{"Graven-Consistency", "bounded=1m"}, 200, "1s"},
		{"POST", ledgerAPI + "ListVaults", `{}`, nil, 200, "all any"},
		{"POST", ledgerAPI + "ListVaults", `{}`, []string{"Graven-Consistency", "linearizable"}, 200, "all any"}, // once for the list, not for each vault
		{"PUT", "/values/main/m", "v", []string{"Graven-Consistency", "linearizable"}, 200, "newest newest"},
		{"POST", adminAPI + "CreateVault", `{"name":"new"}`, nil, 200, "create newest"},
	} {
		a, text := r.do(t, c.method, c.path, strings.NewReader(c.body), append(c.headers, "Content-Type", "application/json")...)
		if got := n.heard(); a.StatusCode != c.status || got != c.wants {
			t.Errorf("%s %s with %q: %s, and wants %q; wanted %d and %q: %s", c.method, c.path, c.headers, a.Status, got, c.status, c.wants, text)
		}
		if strings.Contains(c.path+c.body, "main") && c.status == 200 {
			if at, err := strconv.Atoi(a.Header.Get("Graven-Position")); at < 4 || err != nil || a.Header.Get("Graven-Node") != "a" {
				t.Errorf("%s %s: position %q of node %q", c.method, c.path, a.Header.Get("Graven-Position"), a.Header.Get("Graven-Node"))
			}
		}
	}

	// A statement waits for the newest, unless its request demands less.
	for header, wants := range map[string]string{"": "newest", "linearizable": "newest", "eventual": ""} {
		a, text := r.do(t, "POST", "/sql/main", strings.NewReader("{}"), "Graven-Consistency", header, "Content-Type", "application/json")
		if got := n.heard(); a.StatusCode != http.StatusOK || got != wants {
			t.Errorf("SQL with %q: %s, and wants %q; wanted %q: %s", header, a.Status, got, wants, text)
		}
	}

	// A record that is not here yet is waited for.
	v, err := store.Vault(t.Context(), "main")
	if err != nil {
		t.Fatal(err)
	}
	// To whom nothing is granted it does not wait: that would tell him that the vault is there.
	other := grantIn(t, v, server.Grant{Actor: "o", Roles: []string{"read"}})
	began := time.Now()
	a, text := r.do(t, "GET", "/values/new/k", nil, "Graven-After", "99999999", "Authorization", "Bearer "+other)
	if a.StatusCode != http.StatusForbidden || time.Since(began) > 5*time.Second {
		t.Errorf("a vault that is not his: %s after %v: %s", a.Status, time.Since(began), text)
	}
	next := v.View().Size()
	answered := make(chan string, 1)
	go func() {
		a, text := r.do(t, "GET", "/values/main/late", nil, "Graven-After", fmt.Sprint(next))
		answered <- a.Status + " " + text
	}()
	tx := &vault.Tx{}
	tx.Put([]byte("late"), vault.Bytes([]byte("here")), vault.PutOptions{})
	if _, err := v.Commit(t.Context(), tx); err != nil {
		t.Fatal(err)
	}
	if got := <-answered; got != "200 OK here" {
		t.Errorf("behind a record that comes later: %s", got)
	}
}

// TestClusterHealth: a node that cannot answer says so, and what it knows of its groups is there
// for who watches and who manages.
func TestClusterHealth(t *testing.T) {
	store, err := local.Create(t.Context(), t.TempDir(), base.CreateOptions{}, base.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	n := &node{Store: store}
	h, err := server.New(n, server.Options{Token: token, Cluster: n})
	if err != nil {
		t.Fatal(err)
	}
	ask := func(method, path string) (int, string) {
		r := httptest.NewRequest(method, path, nil)
		r.Header.Set("Authorization", "Bearer "+token)
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		return w.Code, w.Body.String()
	}
	if code, text := ask("GET", "/readyz"); code != http.StatusOK {
		t.Errorf("%d: %s", code, text)
	}
	n.problems = []string{"group 7 has no leader"}
	if code, text := ask("GET", "/readyz"); code != http.StatusServiceUnavailable || text != "group 7 has no leader\n" {
		t.Errorf("%d: %s", code, text)
	}
	if code, text := ask("DELETE", "/cluster/nodes/b"); code != http.StatusOK || text != "{\"did\":\"DELETE /cluster/nodes/b\"}\n" {
		t.Errorf("%d: %s", code, text)
	}
	w := httptest.NewRecorder()
	h.Metrics().ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	for _, line := range []string{
		`graven_group_led{group="7"} 1`, `graven_group_applied{group="7"} 8`, `graven_group_commit{group="7"} 9`,
		`graven_group_behind{group="7",node="b"} -1`, `graven_replica_here{vault="main"} 1`, `graven_replica_here{vault="other"} 0`,
	} {
		if !strings.Contains(w.Body.String(), line+"\n") {
			t.Errorf("the metrics lack %s:\n%.2000s", line, w.Body)
		}
	}
}

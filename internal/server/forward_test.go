package server_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/local"
	"graven/internal/maintenance/scrub"
	"graven/internal/server"
)

// regionNode is one of two nodes that share a store. A request to the other one is a function call.
type regionNode struct {
	server.Cluster
	*server.Server
	store      *store.Store
	name       string
	other      *regionNode
	services   map[string]http.Handler
	incomplete bool
	leaderless bool
}

func (n *regionNode) Name() string                                { return n.name }
func (n *regionNode) Incomplete() bool                            { return n.incomplete }
func (n *regionNode) RegisterService(name string, h http.Handler) { n.services[name] = h }

func (n *regionNode) Peers(service string) map[string]http.RoundTripper {
	return map[string]http.RoundTripper{n.other.name: directCall{n.other.services[service]}}
}

func (n *regionNode) Barrier(ctx context.Context, name string) (*vault.Vault, error) {
	if n.leaderless {
		return nil, base.ErrBusy
	}
	return n.store.Vault(ctx, name)
}

func (n *regionNode) CatchUpAll(context.Context) (map[string]string, error) {
	if n.leaderless {
		return nil, base.ErrBusy
	}
	return map[string]string{}, nil
}

func (n *regionNode) Recent(ctx context.Context, name string, _ time.Duration) (*vault.Vault, error) {
	return n.Barrier(ctx, name)
}

type directCall struct{ http.Handler }

func (d directCall) RoundTrip(r *http.Request) (*http.Response, error) {
	w, arrived := httptest.NewRecorder(), httptest.NewRequest(r.Method, r.URL.RequestURI(), r.Body)
	arrived.Header = r.Header
	d.ServeHTTP(w, arrived)
	return w.Result(), nil
}

// twoNodes serve the vaults main and hidden. The certificate of app.example has a grant in the first.
func twoNodes(t *testing.T) (a, b *regionNode) {
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	host, err := local.Host(t.TempDir())
	check(nil, err)
	store, err := store.OpenForSync(t.Context(), host, base.Options{}, scrub.New)
	check(nil, err)
	t.Cleanup(func() { check(nil, store.Close()) })
	check(store.CreateVault(t.Context(), base.CreateOptions{Vault: "hidden"}))
	v, err := store.CreateVault(t.Context(), base.CreateOptions{Vault: "main"})
	check(nil, err)
	grant := server.Grant{Credential: "cert:dns:app.example", Actor: "app", Roles: []string{"append", "read"}}
	check(grant.Put(t.Context(), v, retention.Change{Actor: "admin"}))
	a, b = &regionNode{name: "node-a.eu"}, &regionNode{name: "b"}
	a.other, b.other = b, a
	for _, n := range []*regionNode{a, b} {
		n.store, n.services = store, map[string]http.Handler{}
		n.Server, err = server.New(store, server.Options{Token: server.NewToken(), Cluster: n, MaxGrantAge: server.NoGrantAge})
		check(nil, err)
		t.Cleanup(n.Close)
	}
	return a, b
}

// expect sends "METHOD PATH BODY" with the certificate of a host, or with none.
func (n *regionNode) expect(t *testing.T, status int, host, request string, header ...string) *httptest.ResponseRecorder {
	t.Helper()
	parts := append(strings.Fields(request), "")
	w, r := httptest.NewRecorder(), httptest.NewRequest(parts[0], parts[1], strings.NewReader(parts[2]))
	r.Header.Set("Content-Type", "application/json")
	if header != nil {
		r.Header.Set(header[0], header[1])
	}
	if host != "" {
		chain := []*x509.Certificate{{DNSNames: []string{host}, NotAfter: time.Now().Add(time.Hour)}}
		r.TLS = &tls.ConnectionState{PeerCertificates: chain, VerifiedChains: [][]*x509.Certificate{chain}}
	}
	if n.ServeHTTP(w, r); w.Code != status {
		t.Fatalf("%s at node %s: status %d, expected %d: %s", request, n.name, w.Code, status, w.Body)
	}
	return w
}

func TestCertificateCrossesOnlyTheMesh(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	upload := a.expect(t, 201, "app.example", "POST /uploads/main", "Upload-Length", "5").Header().Get("Location")
	for _, n := range []*regionNode{a, b} {
		n.expect(t, 401, "", "DELETE "+upload, "Graven-Connection", "identity=cert:dns:app.example")
	}
	b.expect(t, 204, "app.example", "PATCH "+upload+" value", "Upload-Offset", "0")
	b.expect(t, 200, "app.example", `POST /graven.v1.LedgerService/Commit {"vault":"main","ops":[{"put":{"key":"k","upload":"`+strings.TrimPrefix(upload, "/uploads/main/")+`"}}]}`)
}

func TestMissingReplicaIsNoRefusal(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	a.incomplete = true
	a.expect(t, 200, "app.example", "PUT /values/main/k value")
	a.expect(t, 503, "unknown.example", "GET /values/main/k")
	hidden, absent := a.expect(t, 503, "app.example", "GET /values/hidden/k").Body, a.expect(t, 503, "app.example", "GET /values/absent/k").Body
	if hidden.String() != absent.String() {
		t.Errorf("the answer shows that a vault exists: %s and %s", hidden, absent)
	}
	if list := a.expect(t, 200, "app.example", "POST /graven.v1.LedgerService/ListVaults {}").Body.String(); strings.Contains(list, "hidden") {
		t.Errorf("a vault without a grant is listed: %s", list)
	}
	b.expect(t, 403, "app.example", "GET /values/hidden/k")
	b.expect(t, 401, "unknown.example", "GET /values/main/k")
	b.leaderless = true
	b.expect(t, 503, "app.example", "GET /values/main/k")
	b.expect(t, 503, "app.example", "GET /values/hidden/k") // the grant may not have arrived
	b.expect(t, 503, "app.example", "GET /values/absent/k")
	b.expect(t, 503, "unknown.example", "GET /values/main/k")
}

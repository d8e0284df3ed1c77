package client_test

import (
	"bytes"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"connectrpc.com/connect"

	"graven/internal/client"
	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
	"graven/internal/server"
	"graven/internal/testkit/retentiontest"
)

func TestTheEndOfAVaultMustBeProven(t *testing.T) {
	t.Parallel()
	f, ctx, secret := retentiontest.New(t, base.Options{}), t.Context(), server.NewToken()
	next, err := f.Store.CreateVault(ctx, base.CreateOptions{Vault: "next", Origin: "example.org/next"})
	f.Must(err)
	honest, err := server.New(f.Store, server.Options{Token: secret})
	f.Must(err)
	defer honest.Close()
	var lying atomic.Bool
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case !lying.Load():
			honest.ServeHTTP(w, r)
		case strings.HasSuffix(r.URL.Path, "/end"):
			said := httptest.NewRecorder()
			honest.ServeHTTP(said, r)
			_, _ = w.Write(bytes.Replace(said.Body.Bytes(), []byte(`"successor":"example.org/next`), []byte(`"successor":"example.org/evil`), 1))
		default:
			refusal := connect.NewError(connect.CodeNotFound, base.ErrRemoved)
			refusal.Meta().Set("Graven-Error", "the vault was removed")
			_ = connect.NewErrorWriter().Write(w, r, refusal)
		}
	}))
	defer site.Close()
	c, err := client.New(client.Options{URL: site.URL, Vault: "main", State: client.NoState, VKey: f.Vault.VKeys()[0], Token: secret})
	f.Must(err)
	f.Must(c.Update(ctx))
	_, err = f.Vault.ClosePermanently(ctx, next.VKeys()[0])
	f.Must(err)

	lying.Store(true)
	if _, err := c.End(ctx); !errors.Is(err, client.ErrLie) {
		t.Errorf("another successor: %v", err)
	}
	if err := c.Update(ctx); !errors.Is(err, client.ErrLie) {
		t.Errorf("a removal without a proof: %v", err)
	}
	lying.Store(false)
	if report, err := c.RemoveVault(ctx, retention.RemoveRequest{}); err != nil || report.Removed == 0 || report.Successor != next.VKeys()[0] {
		t.Fatalf("the removal: %+v, %v", report, err)
	}
	if err := c.Update(ctx); errors.Is(err, client.ErrLie) || connect.CodeOf(err) != connect.CodeNotFound {
		t.Errorf("after the removal: %v", err)
	}
}

func TestARemovedMirrorIsNoLie(t *testing.T) {
	t.Parallel()
	edge, centre := retentiontest.New(t, base.Options{}), retentiontest.New(t, base.Options{})
	ctx, secret := t.Context(), server.NewToken()
	_, err := edge.Vault.ClosePermanently(ctx, "")
	edge.Must(err)
	_, err = delta.Sync(ctx, delta.SourceOf(edge.Vault), delta.NewMirror(centre.Store, "sensor", delta.Options{}))
	centre.Must(err)
	s, err := server.New(centre.Store, server.Options{Token: secret})
	centre.Must(err)
	defer s.Close()
	site := httptest.NewServer(s)
	defer site.Close()
	var clients []*client.Client
	for _, trusts := range []bool{false, true} {
		c, err := client.New(client.Options{URL: site.URL, Vault: "sensor", State: client.NoState, VKey: edge.Vault.VKeys()[0], Token: secret, TrustErasures: trusts})
		centre.Must(err)
		centre.Must(c.Update(ctx))
		clients = append(clients, c)
	}
	_, err = clients[0].RemoveVault(ctx, retention.RemoveRequest{})
	centre.Must(err)
	if err := clients[0].Update(ctx); errors.Is(err, client.ErrLie) || !errors.Is(err, client.ErrUnproven) {
		t.Errorf("a removed mirror: %v", err)
	}
	if err := clients[1].Update(ctx); errors.Is(err, client.ErrLie) || connect.CodeOf(err) != connect.CodeNotFound {
		t.Errorf("a removed mirror, with trust: %v", err)
	}
}

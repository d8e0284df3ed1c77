package target

import (
	"errors"
	"net/http/httptest"
	"testing"

	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/server"
	"graven/internal/testkit/retentiontest"
)

func TestFalseClaimsAreRefused(t *testing.T) {
	t.Parallel()
	f, ctx, token := retentiontest.New(t, base.Options{}), t.Context(), server.NewToken()
	h, err := server.New(f.Store, server.Options{Token: token})
	f.Must(err)
	defer h.Close()
	web := httptest.NewServer(h)
	defer web.Close()
	r := &Remote{ctx: ctx}
	r.Client, err = client.New(client.Options{URL: web.URL, Vault: "main", State: client.NoState, VKey: f.Vault.VKeys()[0], Token: token})
	f.Must(err)
	refused := func(what string, err error) {
		t.Helper()
		if !errors.Is(err, client.ErrLie) {
			t.Errorf("%s: %v", what, err)
		}
	}

	g := server.Grant{Credential: server.TokenCredential(server.NewToken()), Actor: "ann", Roles: []string{"read"}}
	key, value := g.Stored()
	seq, err := g.Put(ctx, f.Vault, retention.Change{Actor: "admin"})
	f.Must(err)
	refused("a grant as its revocation", r.checkGrant(ctx, seq, key, nil))
	refused("an old grant as a new one", r.checkGrant(ctx, seq, key, value))
	refused("a grant as a snapshot", r.checkSnapshot(ctx, vault.SnapshotInfo{Number: 1, Seq: seq}))
	grants, err := server.Grants(f.Vault)
	f.Must(err)
	f.Must(r.checkGrants(grants))
	refused("a hidden grant", r.checkGrants(nil))
	refused("an invented grant", r.checkGrants(append(grants, server.Grant{Credential: "cert:bob", Roles: g.Roles})))
	grants[0].Prefix = "a/"
	refused("a narrowed grant", r.checkGrants(grants))

	f.Class("people", "none", retention.Governance, true)
	f.Put("k", []byte("v"), "people", "c-1")
	versions, err := retentionadmin.New(f.Vault).Show(ctx, []byte("k"))
	f.Must(err)
	refused("a readable value as erased", r.checkErased(ctx, []byte("k"), versions[0]))
}

package audit_test

import (
	"net/http"
	"testing"

	"graven/internal/client"
	"graven/internal/client/audit"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/server"
	"graven/internal/testkit/tally"
)

// A client disposes of a wide transaction's values, and an auditor without the admin role accepts exactly those.
func TestDisposalThroughTheServer(t *testing.T) {
	tally.FromCI(t)
	l, ctx := newLedger(t), t.Context()
	must(server.Grant{Credential: server.TokenCredential(auditorToken), Actor: "auditor", Roles: []string{"audit"}}.Put(ctx, l.vault, retention.Change{Actor: "alice"}))
	l.setClass("people", "none")
	l.putIn("people", "dave", "a")
	l.putIn("people", "dave", numbered("many/", 60)...)
	must(retentionadmin.New(l.vault).Shred(ctx, retention.ShredRequest{DataSubject: "dave", Change: officer}))
	s := newSite(t, l)
	c := must(client.New(client.Options{URL: s.url, Vault: "main", State: client.NoState, VKey: l.vkey, Token: token}))
	disposed := must(c.Retention().Dispose(ctx, retention.DisposeRequest{})).Disposed
	if len(disposed) != 1 || disposed[0].Values != 61 {
		t.Fatalf("expected one block with 61 values, got %+v", disposed)
	}
	l.putIn("people", "erin", "kept")
	o := auditorOf(t, s, l, audit.Replay)
	o.Values = audit.AllValues
	passes(t, o)
	s.show(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("form") == "stored" {
			erasedBy(retention.ErasedError{Seq: disposed[0].Seq})(w, r)
		} else {
			l.ServeHTTP(w, r)
		}
	}))
	finds(t, o, audit.Altered, `key "kept"`)
}

package audit_test

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"graven/internal/client"
	"graven/internal/client/audit"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/server"
	"graven/internal/testkit/tally"
)

// An auditor has no index of keys. It finds by itself that a version was due, also after the same bytes were pruned twice.
func TestPruningPassesAnAudit(t *testing.T) {
	tally.FromCI(t)
	l, ctx := newLedger(t), t.Context()
	must(server.Grant{Credential: server.TokenCredential(auditorToken), Actor: "auditor", Roles: []string{"audit"}}.Put(ctx, l.vault, retention.Change{Actor: "alice"}))
	s := newSite(t, l)
	c := must(client.New(client.Options{URL: s.url, Vault: "main", State: client.NoState, VKey: l.vkey, Token: token}))
	must(c.Retention().SetClass(ctx, retention.Class{Name: "main", Mode: retention.Governance, PruneAfter: retention.Period{Seconds: 1}}, officer))
	put := func(value []byte) uint64 {
		tx := &vault.Tx{}
		tx.Put([]byte("k"), must(l.vault.StageBytes(ctx, value, "")), vault.PutOptions{})
		return must(l.vault.Commit(ctx, tx)).Seq
	}
	for range 2 {
		old := put(bytes.Repeat([]byte("old"), 100<<10))
		put([]byte("new"))
		time.Sleep(time.Second) // the shortest period
		if r := must(c.Retention().Dispose(ctx, retention.DisposeRequest{})); len(r.Disposed) != 1 {
			t.Fatalf("expected one block, got %+v", r)
		}
		then := must(l.vault.View().At(old))
		_, err := then.Value(must(then.Get([]byte("k"))))
		if erased, is := errors.AsType[*retention.ErasedError](err); !is || erased.Seq < old {
			t.Fatalf("the version of record %d gives %v", old, err)
		}
	}
	o := auditorOf(t, s, l, audit.Replay)
	o.Values = audit.AllValues
	passes(t, o)
}

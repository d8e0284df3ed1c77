package audit_test

import (
	"net/http"
	"testing"

	"graven/internal/client/audit"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/server"
)

// TestWithheldBesideAGrant: a key of the system in a transaction excuses its own value, and no other.
func TestWithheldBesideAGrant(t *testing.T) {
	l, tx := newLedger(t), &vault.Tx{}
	tx.Put([]byte("order"), vault.Bytes([]byte("pay 100")), vault.PutOptions{})
	tx.In(record.SpaceSystem)
	tx.Put([]byte("excuse"), vault.Bytes([]byte("none")), vault.PutOptions{})
	must(l.vault.Commit(t.Context(), tx))
	s := newSite(t, except(l, "/records/", func(w http.ResponseWriter, _ *http.Request) {
		refuseAsServer(w, "permission_denied", http.StatusForbidden)
	}))
	o := s.options(t, l.vkey, audit.Replay)
	o.Values, o.Token = audit.AllValues, "the-token-of-an-auditor"
	must(server.Grant{Credential: server.TokenCredential(o.Token), Actor: "auditor", Roles: []string{"audit"}}.Put(t.Context(), l.vault, retention.Change{Actor: "alice"}))
	stops(t, o, audit.ErrDenied)
	s.show(l)
	if r := passes(t, o); r.Values != 1 || r.Withheld != 2 {
		t.Errorf("%d values were read and %d withheld, wanted 1 and 2", r.Values, r.Withheld)
	}
}

// TestOddKeys: who may write cannot have an honest log accused by the names that he chooses.
func TestOddKeys(t *testing.T) {
	l := newLedger(t)
	l.put(append(numbered("k", 60), ".", "..", "/", "//", "a/../b", "a/", "/a", "./", "%", "%2F", "?", "#", " ", "\x00", "\xff", "\nrecord x")...)
	for _, depth := range depths {
		o := newSite(t, l).options(t, l.vkey, depth)
		o.Values = audit.AllValues
		passes(t, o)
	}
}

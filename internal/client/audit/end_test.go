package audit_test

import (
	"testing"

	"graven/internal/format/ending"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/server"
	"graven/internal/testkit/forgetest"
	"graven/internal/testkit/tally"
)

// TestForgedEnd is TestForgedRetention for the closing and the removal of a vault.
func TestForgedEnd(t *testing.T) {
	tally.FromCI(t)
	const misplaced = "only for the closing of a vault, and then its removal"
	removal := func(closed uint64) forgetest.Forgery { return facts(noted(ending.RemovedKey(closed), retain.Note{})) }
	k := keeping{ledger: newLedger(t)}
	must(server.Grant{Credential: server.TokenCredential(auditorToken), Actor: "auditor", Roles: []string{"audit"}}.Put(t.Context(), k.vault, retention.Change{Actor: "alice"}))
	k.put("a")
	k.judgeBy(t, "", []forged{{"remove an open vault", removal(2), misplaced}})

	k = keeping{ledger: k.twin()}
	closed := must(k.vault.ClosePermanently(t.Context(), "")).Closed
	must(retentionadmin.New(k.vault).PlaceHold(t.Context(), "case", retention.Scope{Kind: retention.OfPrefix}, officer))
	k.judgeBy(t, "", []forged{
		{"write after the closing", value("", ""), "the vault is closed"},
		{"name a successor later", facts(forgetest.Write{Key: ending.ClosedPrefix + "other", Value: new("")}), misplaced},
		{"name an earlier closing", removal(closed - 2), misplaced},
		{"remove under a hold", removal(closed), `the legal hold "case"`},
	})

	k = keeping{ledger: k.twin()}
	must(retentionadmin.New(k.vault).ReleaseHold(t.Context(), "case", nil, officer))
	k.forgeIn(removal(closed))
	k.judgeBy(t, "", []forged{{"write after the removal", facts(forgetest.Write{Key: "note", Value: new("")}), "nothing can follow the removal"}})
}

package vault_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/rules"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

func tableTx(key, value string) *vault.Tx {
	tx := &vault.Tx{}
	tx.In(record.SpaceSQL)
	tx.Put([]byte(key), vault.Bytes([]byte(value)), vault.PutOptions{})
	return tx
}

func defineJournal(appendOnly bool) *vault.Tx {
	return tableTx("/table 'journal ", fmt.Sprintf(`{"table":1,"name":"journal","columns":[],"appendOnly":%v}`, appendOnly))
}

func journalRow(value string) *vault.Tx { return tableTx("a1 a0 a1 ", value) }

// roomForTables are small limits at which a definition is still stored in one piece.
func roomForTables(g *record.Genesis) {
	vaulttest.Small(g)
	g.ValueLimit, g.ChunkSize = 400, 400
}

func refusesBreach(t *testing.T, v *vault.Vault, txs ...*vault.Tx) {
	t.Helper()
	if _, err := vaulttest.CommitGroup(v, txs...); !errors.Is(err, base.ErrDenied) || !strings.Contains(err.Error(), `"journal" is append-only`) {
		t.Errorf("got %v, expected a breach", err)
	}
}

func withoutAppendOnly(p *record.Policy) {
	p.Features = slices.DeleteFunc(p.Features, func(f string) bool { return f == rules.FeatureAppendOnly })
}

func TestAppendOnlyTable(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, roomForTables)
	s.Group(defineJournal(false), journalRow("1"), journalRow("2"))
	if _, number := s.Vault.Policy(); number != 0 {
		t.Errorf("an ordinary table has changed the policy to number %d", number)
	}
	refusesBreach(t, s.Vault, defineJournal(true), journalRow("3")) // in the group of the mark
	if doc, number := s.Vault.Policy(); number != 1 || !slices.Contains(doc.Features, rules.FeatureAppendOnly) {
		t.Errorf("policy %d has the features %q", number, doc.Features)
	}
	if _, err := s.SetPolicy(withoutAppendOnly); !errors.Is(err, base.ErrInvalid) {
		t.Errorf("removing the feature: %v", err)
	}
	for i := range 20 { // so that the next startup begins after the mark
		s.Group(vaulttest.Put(fmt.Sprint("k", i), "v"))
	}
	s.Close()
	s.Reopen()
	refusesBreach(t, s.Vault, journalRow("4"))
	refusesBreach(t, s.Vault, defineJournal(false))
	if names, err := s.Vault.AppendOnlyTables(); err != nil || !slices.Equal(names, []string{"journal"}) {
		t.Errorf("the protected tables are %q, %v", names, err)
	}
	s.Close()
	if r := vaulttest.CheckAll(t, mem, false); r.Damaged() {
		t.Error(r.Findings)
	}
}

// A group that is taken back takes its mark and its policy along.
func TestAppendOnlyTableTakenBack(t *testing.T) {
	s := vaulttest.NewScript(t, fsx.NewMem(), roomForTables)
	defer s.Close()
	s.Group(journalRow("1"))
	r, err := s.Vault.Encode(defineJournal(true))
	if err != nil {
		t.Fatal(err)
	}
	g := s.Vault.Committer().NewGroup()
	s.Vault.Committer().Take(g, r)
	s.Vault.Committer().Revert(g)
	s.Group(journalRow("2"))
	if _, number := s.Vault.Policy(); number != 0 {
		t.Errorf("policy %d is in force", number)
	}
}

// Replicas follow the protected tables, so a new leader enforces them at once.
func TestAppendOnlyTableAfterFailover(t *testing.T) {
	first := fsx.NewMem()
	vaulttest.NewScript(t, first, roomForTables).Close()
	log, all := &vaulttest.DecidedLog{}, make([]*vaulttest.Replica, 2)
	for i := range all {
		all[i] = &vaulttest.Replica{Script: &vaulttest.Script{T: t}, Log: log, Mem: first.Clone(), Part: &vaulttest.Part{Log: log, All: all}}
		if err := all[i].Open(); err != nil {
			t.Fatal(err)
		}
		defer all[i].Close()
	}
	all[1].Vault.Lead(true)
	all[1].Group(defineJournal(false)) // it now knows that no table is protected
	for i, tx := range []*vault.Tx{defineJournal(true), journalRow("1")} {
		all[1-i].Vault.Lead(false)
		if err := catchUp(all[i]); err != nil {
			t.Fatal(err)
		}
		all[i].Vault.Lead(true)
		all[i].Group(tx)
	}
	refusesBreach(t, all[1].Vault, journalRow("2"))

	all[1].Vault.Ledger().Tip.Tables = &ledger.ProtectedTables{} // a leader that ignores the rule
	all[1].Group(journalRow("3"))
	if err := catchUp(all[0]); !errors.Is(err, base.ErrDamaged) || !strings.Contains(err.Error(), "append-only") {
		t.Errorf("the other replica: %v", err)
	}
}

// If the vault's own key cannot sign a policy, the feature must be proposed first.
func TestAppendOnlyTableWithAuthorityElsewhere(t *testing.T) {
	s := vaulttest.NewScript(t, fsx.NewMem(), roomForTables)
	defer s.Close()
	officer, key := vaulttest.ActorKey(t, "officer", proof.TypeEd25519)
	strict := *s.Vault.Ledger().Tip.Authority
	strict.Threshold = 2
	strict.Keys = append(slices.Clone(strict.Keys), record.AuthorityKey{Roles: []string{record.RoleAuthority}, VKey: key})
	s.Vault.Ledger().Tip.Authority = &strict
	if _, err := vaulttest.CommitGroup(s.Vault, defineJournal(true)); !errors.Is(err, base.ErrDenied) || !strings.Contains(err.Error(), "graven policy set --append-only-tables") {
		t.Fatalf("got %v", err)
	}
	doc, number := s.Vault.Policy()
	doc.Features = append([]string{rules.FeatureAppendOnly}, doc.Features...)
	r, err := s.Vault.EncodePolicy(doc, number)
	if err != nil {
		t.Fatal(err)
	}
	signed := record.Document{Kind: record.KindPolicy, Number: 1, Doc: record.IDOf(r.Policy().Text)}
	sig, err := officer.Sign(signed.SignedMessage(s.Vault.Ledger().Genesis.Vault, 0, s.Vault.Ledger().Tip.Policy.Leaf))
	if err != nil {
		t.Fatal(err)
	}
	*r.Sigs() = []record.Sig{sig}
	if _, err := vaulttest.GroupOf(s.Vault, r); err != nil {
		t.Fatal(err)
	}
	refusesBreach(t, s.Vault, defineJournal(true), journalRow("1"), journalRow("2"))
}

func TestCheckFindsForgedAppendOnlyPolicy(t *testing.T) {
	for want, forge := range map[string]func(s *vaulttest.Script){
		"cannot be removed": func(s *vaulttest.Script) {
			s.Group(defineJournal(true))
			doc, _ := s.Vault.Policy()
			withoutAppendOnly(&doc)
			text, _ := doc.Append(nil)
			document(s, 2, string(text), true)
		},
		"lacks the feature": func(s *vaulttest.Script) {
			inForce, pretended := s.Vault.Ledger().Tip.Policy, *s.Vault.Ledger().Tip.Policy
			pretended.Features = append([]string{rules.FeatureAppendOnly}, pretended.Features...)
			s.Vault.Ledger().Tip.Policy = &pretended
			s.Group(defineJournal(true))
			s.Vault.Ledger().Tip.Policy = inForce
		},
	} {
		mem := fsx.NewMem()
		s := vaulttest.NewScript(t, mem, roomForTables)
		forge(s)
		s.Close()
		if found := fmt.Sprint(vaulttest.CheckAll(t, mem, true).Findings); !strings.Contains(found, want) {
			t.Errorf("check finds %s, expected %q", found, want)
		}
	}
}

// Definitions that are written as keys cannot reuse a name either, within a group or after a restart.
func TestAppendOnlyNames(t *testing.T) {
	t.Parallel()
	define := func(first, second, enum string) *vault.Tx {
		return tableTx("/table 'journal ", fmt.Sprintf(`{"table":1,"name":"journal","columns":[{"column":1,"name":%q,"member":"a","type":"text"},`+
			`{"column":2,"name":%q,"member":"b","type":"text","enum":%q}],"appendOnly":true}`, first, second, enum))
	}
	labels := func(name, list string) *vault.Tx { return tableTx("/enum '"+name+" ", `{"labels":[`+list+`]}`) }
	s := vaulttest.NewScript(t, fsx.NewMem(), roomForTables)
	defer s.Close()
	s.Group(labels("side", `"in","out"`), labels("other", `"out"`), define("b", "a", "side"), define("a", "b", "side"), journalRow("{}"))
	refusesBreach(t, s.Vault, define("b", "a", "side"))
	refusesBreach(t, s.Vault, define("x", "b", "side"), define("y", "b", "side"), define("y", "x", "side"))
	s.Close()
	s.Reopen()
	for _, tx := range []*vault.Tx{define("y", "a", "side"), define("y", "b", "other"), labels("side", `"out","in"`), labels("side", `"in","off"`)} {
		refusesBreach(t, s.Vault, tx)
	}
	s.Group(labels("side", `"in","new","out"`), labels("other", `"off"`), define("a", "b", ""))
}

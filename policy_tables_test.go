package graven

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"graven/internal/fsx"
	"graven/proof"
	"graven/record"
)

func tableTx(key, value string) *Tx {
	tx := &Tx{}
	tx.In(record.SpaceSQL)
	tx.Put([]byte(key), Bytes([]byte(value)), PutOptions{})
	return tx
}

func defineJournal(appendOnly bool) *Tx {
	return tableTx("/table 'journal ", fmt.Sprintf(`{"table":1,"name":"journal","columns":[],"appendOnly":%v}`, appendOnly))
}

func journalRow(value string) *Tx { return tableTx("a1 a0 a1 ", value) }

// roomForTables are small limits at which a definition is still stored in one piece.
func roomForTables(g *record.Genesis) {
	small(g)
	g.ValueLimit, g.ChunkSize = 400, 400
}

func refusesBreach(t *testing.T, v *Vault, txs ...*Tx) {
	t.Helper()
	if _, err := commitGroup(v, txs...); !errors.Is(err, ErrDenied) || !strings.Contains(err.Error(), `"journal" is append-only`) {
		t.Errorf("got %v, expected a breach", err)
	}
}

func withoutAppendOnly(p *record.Policy) {
	p.Features = slices.DeleteFunc(p.Features, func(f string) bool { return f == FeatureAppendOnly })
}

func TestAppendOnlyTable(t *testing.T) {
	mem := fsx.NewMem()
	s := newScript(t, mem, roomForTables)
	s.group(defineJournal(false), journalRow("1"), journalRow("2"))
	if _, number := s.vault.Policy(); number != 0 {
		t.Errorf("an ordinary table has changed the policy to number %d", number)
	}
	refusesBreach(t, s.vault, defineJournal(true), journalRow("3")) // in the group of the mark
	if doc, number := s.vault.Policy(); number != 1 || !slices.Contains(doc.Features, FeatureAppendOnly) {
		t.Errorf("policy %d has the features %q", number, doc.Features)
	}
	if _, err := s.setPolicy(withoutAppendOnly); !errors.Is(err, ErrInvalid) {
		t.Errorf("removing the feature: %v", err)
	}
	for i := range 20 { // so that the next startup begins after the mark
		s.group(put(fmt.Sprint("k", i), "v"))
	}
	s.close()
	s.reopen()
	refusesBreach(t, s.vault, journalRow("4"))
	refusesBreach(t, s.vault, defineJournal(false))
	if names, err := s.vault.AppendOnlyTables(); err != nil || !slices.Equal(names, []string{"journal"}) {
		t.Errorf("the protected tables are %q, %v", names, err)
	}
	s.close()
	if r := checkAll(t, mem, false); r.Damaged() {
		t.Error(r.Findings)
	}
}

// A group that is taken back takes its mark and its policy along.
func TestAppendOnlyTableTakenBack(t *testing.T) {
	s := newScript(t, fsx.NewMem(), roomForTables)
	defer s.close()
	s.group(journalRow("1"))
	r, err := s.vault.encode(defineJournal(true))
	if err != nil {
		t.Fatal(err)
	}
	g := s.vault.committer.newGroup()
	s.vault.committer.take(g, r)
	s.vault.committer.revert(g)
	s.group(journalRow("2"))
	if _, number := s.vault.Policy(); number != 0 {
		t.Errorf("policy %d is in force", number)
	}
}

// Replicas follow the protected tables, so a new leader enforces them at once.
func TestAppendOnlyTableAfterFailover(t *testing.T) {
	first := fsx.NewMem()
	newScript(t, first, roomForTables).close()
	log, all := &decidedLog{}, make([]*replica, 2)
	for i := range all {
		all[i] = &replica{script: &script{t: t}, log: log, mem: first.Clone(), part: &part{log: log, all: all}}
		if err := all[i].open(); err != nil {
			t.Fatal(err)
		}
		defer all[i].close()
	}
	all[1].vault.Lead(true)
	all[1].group(defineJournal(false)) // it now knows that no table is protected
	for i, tx := range []*Tx{defineJournal(true), journalRow("1")} {
		all[1-i].vault.Lead(false)
		if err := all[i].catchUp(); err != nil {
			t.Fatal(err)
		}
		all[i].vault.Lead(true)
		all[i].group(tx)
	}
	refusesBreach(t, all[1].vault, journalRow("2"))

	all[1].vault.ledger.tip.tables = &protectedTables{} // a leader that ignores the rule
	all[1].group(journalRow("3"))
	if err := all[0].catchUp(); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "append-only") {
		t.Errorf("the other replica: %v", err)
	}
}

// If the vault's own key cannot sign a policy, the feature must be proposed first.
func TestAppendOnlyTableWithAuthorityElsewhere(t *testing.T) {
	s := newScript(t, fsx.NewMem(), roomForTables)
	defer s.close()
	officer, key := actorKey(t, "officer", proof.TypeEd25519)
	strict := *s.vault.ledger.tip.authority
	strict.Threshold = 2
	strict.Keys = append(slices.Clone(strict.Keys), record.AuthorityKey{Roles: []string{record.RoleAuthority}, VKey: key})
	s.vault.ledger.tip.authority = &strict
	if _, err := commitGroup(s.vault, defineJournal(true)); !errors.Is(err, ErrDenied) || !strings.Contains(err.Error(), "graven policy set --append-only-tables") {
		t.Fatalf("got %v", err)
	}
	doc, number := s.vault.Policy()
	doc.Features = append([]string{FeatureAppendOnly}, doc.Features...)
	r, err := s.vault.encodePolicy(doc, number)
	if err != nil {
		t.Fatal(err)
	}
	signed := record.Document{Kind: record.KindPolicy, Number: 1, Doc: record.IDOf(r.policy.text)}
	sig, err := officer.Sign(signed.SignedMessage(s.vault.ledger.genesis.Vault, 0, s.vault.ledger.tip.policy.leaf))
	if err != nil {
		t.Fatal(err)
	}
	r.sigs = []record.Sig{sig}
	if _, err := groupOf(s.vault, r); err != nil {
		t.Fatal(err)
	}
	refusesBreach(t, s.vault, defineJournal(true), journalRow("1"), journalRow("2"))
}

func TestCheckFindsForgedAppendOnlyPolicy(t *testing.T) {
	for want, forge := range map[string]func(s *script){
		"cannot be removed": func(s *script) {
			s.group(defineJournal(true))
			doc, _ := s.vault.Policy()
			withoutAppendOnly(&doc)
			text, _ := doc.Append(nil)
			s.document(2, string(text), true)
		},
		"lacks the feature": func(s *script) {
			inForce, pretended := s.vault.ledger.tip.policy, *s.vault.ledger.tip.policy
			pretended.Features = append([]string{FeatureAppendOnly}, pretended.Features...)
			s.vault.ledger.tip.policy = &pretended
			s.group(defineJournal(true))
			s.vault.ledger.tip.policy = inForce
		},
	} {
		mem := fsx.NewMem()
		s := newScript(t, mem, roomForTables)
		forge(s)
		s.close()
		if found := fmt.Sprint(checkAll(t, mem, true).Findings); !strings.Contains(found, want) {
			t.Errorf("check finds %s, expected %q", found, want)
		}
	}
}

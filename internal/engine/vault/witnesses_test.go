package vault_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// setWitness puts a new witness into force, in a group of its own.
func setWitness(s *vaulttest.Script, after uint64) (*proof.Cosigner, *proof.Proposal) {
	s.T.Helper()
	pair, _ := proof.GenerateKey("witness.example", proof.TypeCosignEd25519, rand.NewChaCha8([32]byte{byte(after)}))
	cosigner, _ := proof.NewCosigner(pair.SKey)
	p, err := s.Vault.ProposeWitnesses(record.Witnesses{Policy: []string{"witness w " + pair.VKey, "quorum w"}, Wait: after + 1}, after)
	if err == nil {
		p, err = proof.ParseProposal(p.Encode())
	}
	if err == nil {
		err = enactWitnesses(s, p)
	}
	if err != nil {
		s.T.Fatal(err)
	}
	return cosigner, p
}

func enactWitnesses(s *vaulttest.Script, p *proof.Proposal) error {
	r, err := s.Vault.EncodeProposal(p)
	if err == nil {
		_, err = vaulttest.GroupOf(s.Vault, r)
	}
	return err
}

// TestWitnessRecords: each follows the one before, also behind an open at a border and in a mirror.
func TestWitnessRecords(t *testing.T) {
	mem, copied := fsx.NewMem(), fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	for n := range uint64(3) {
		_, p := setWitness(s, n)
		if err := enactWitnesses(s, p); !errors.Is(err, base.ErrConflict) {
			t.Errorf("the same proposal again: %v", err)
		}
		for i := range 8 {
			s.Group(vaulttest.Put(fmt.Sprint(n, i), "v"))
		}
		s.Close()
		vaulttest.MustSync(t, mem, copied)
		for _, d := range []*fsx.Mem{mem, copied} {
			if r := vaulttest.CheckAll(t, d, false); len(r.Findings) > 0 {
				t.Fatalf("check finds %v", r.Findings)
			}
			store, v := vaulttest.OpenMain(t, d, vaulttest.ReadingOptions())
			if w := v.View().Witnesses(); !w.Any() || w.Number != n+1 || w.Document.Wait != n+1 || v.Ledger().Startup.Entry.Size <= w.Seq {
				t.Fatalf("an open from record %d has %+v, wanted document %d from before it", v.Ledger().Startup.Entry.Size, w, n+1)
			}
			store.Close()
		}
		s.Reopen()
	}
	s.Close()
}

// TestWitnessRecordsForged writes records past the rules: a check and a mirror refuse them.
func TestWitnessRecordsForged(t *testing.T) {
	const good = `{"v":1,"kind":"witness","policy":["quorum none"],"mirrors":[],"wait":0}`
	for _, c := range []struct {
		number     uint64
		stranger   bool
		text, said string
	}{
		{1, true, good, "witness 1: "},
		{2, false, good, "witness 2 follows witness 0"},
		{1, false, strings.Replace(good, "[]", `["m"]`, 1), `mirror "m"`},
		{1, false, `{"v":2,"kind":"witness"}`, ""},
	} {
		mem := fsx.NewMem()
		s := vaulttest.NewScript(t, mem, vaulttest.Small)
		v, author := s.Vault, s.Vault.SigningKeys().Author()
		if c.stranger {
			author, _ = vaulttest.ActorKey(t, v.Origin(), proof.TypeEd25519)
		}
		d := &record.Document{Kind: record.KindWitness, Number: c.number, Doc: record.IDOf([]byte(c.text))}
		sig, err := author.Sign(d.SignedMessage(v.ID(), 0, v.Ledger().Docs.Founder.Leaf))
		d.Sigs = []record.Sig{sig}
		g := v.Committer().NewGroup()
		err = errors.Join(err, v.Committer().Add(g, d))
		v.Committer().Mention(g, vaultdir.ClassLog, block.Artifact{ID: d.Doc, Bytes: []byte(c.text)}, 0)
		if err := errors.Join(err, v.Committer().Seal(g), v.Committer().Persist(g)); err != nil {
			t.Fatal(err)
		}
		v.Committer().ForgetPending(g)
		for i := range 8 { // an open begins behind it
			s.Group(vaulttest.Put(fmt.Sprint(i), "v"))
		}
		s.Close()
		if c.said == "" {
			s.Reopen()
			if err := s.Vault.Writable(); !errors.Is(err, base.ErrReadOnly) {
				t.Errorf("behind a document of the future: %v", err)
			}
			s.Close()
			continue
		}
		if found := fmt.Sprint(vaulttest.CheckAll(t, mem, false).Findings); !strings.Contains(found, c.said) {
			t.Errorf("check finds %s, wanted %q", found, c.said)
		}
		if _, err := vaulttest.SyncDisks(mem, fsx.NewMem(), delta.Options{Where: "a test"}); err == nil || !strings.Contains(err.Error(), c.said) {
			t.Errorf("a sync says %v, wanted %q", err, c.said)
		}
	}
}

// TestWitnessedIsServed: readers of the log wait for witnesses a while, and are never taken back.
func TestWitnessedIsServed(t *testing.T) {
	s := vaulttest.NewScript(t, fsx.NewMem(), nil)
	defer s.Close()
	v := s.Vault
	now := v.Ledger().Host.Now()
	v.Ledger().Host.Now = func() time.Time { return now }
	witness, _ := setWitness(s, 0)
	write := func() *ledger.View { s.Group(vaulttest.Put("a", "1")); return v.View() }
	endorse := func(w *ledger.View) {
		sig, err := witness.Sign(w.Head(), 7)
		if err := errors.Join(err, v.Endorse(w.Head(), []proof.NoteSignature{sig})); err != nil {
			t.Fatal(err)
		}
	}
	serves := func(when string, w *ledger.View, sigs int) {
		t.Helper()
		if got := v.View().Served(); got.Head() != w.Head() || len(w.Witnesses().Quorum.Cosignatures(w.Head(), got.Note())) != sigs {
			t.Errorf("%s: wanted size %d with %d witnesses, got\n%.300s", when, w.Size(), sigs, got.Note())
		}
	}
	first := write()
	endorse(first)
	now = now.Add(time.Hour)
	second := write()
	serves("the first write after an hour", first, 1)
	now = now.Add(time.Minute)
	third := write()
	serves("a minute later", third, 0)
	endorse(second)
	serves("behind a late answer", third, 0)
	fourth := write()
	write()
	serves("while they may come back", third, 0)
	endorse(fourth)
	serves("when they are back", fourth, 1)
}

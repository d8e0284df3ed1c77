package graven

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"graven/internal/block"
	"graven/internal/fsx"
	"graven/proof"
	"graven/record"
)

// setWitness puts a new witness into force, in a group of its own.
func (s *script) setWitness(after uint64) (*proof.Cosigner, *proof.Proposal) {
	s.t.Helper()
	pair, _ := proof.GenerateKey("witness.example", proof.TypeCosignEd25519, rand.NewChaCha8([32]byte{byte(after)}))
	cosigner, _ := proof.NewCosigner(pair.SKey)
	p, err := s.vault.ProposeWitnesses(record.Witnesses{Policy: []string{"witness w " + pair.VKey, "quorum w"}, Wait: after + 1}, after)
	if err == nil {
		p, err = proof.ParseProposal(p.Encode())
	}
	if err == nil {
		err = s.enactWitnesses(p)
	}
	if err != nil {
		s.t.Fatal(err)
	}
	return cosigner, p
}

func (s *script) enactWitnesses(p *proof.Proposal) error {
	r, err := s.vault.encodeProposal(p)
	if err == nil {
		_, err = groupOf(s.vault, r)
	}
	return err
}

// TestWitnessRecords: each follows the one before, also behind an open at a border and in a mirror.
func TestWitnessRecords(t *testing.T) {
	mem, copied := fsx.NewMem(), fsx.NewMem()
	s := newScript(t, mem, small)
	for n := range uint64(3) {
		_, p := s.setWitness(n)
		if err := s.enactWitnesses(p); !errors.Is(err, ErrConflict) {
			t.Errorf("the same proposal again: %v", err)
		}
		for i := range 8 {
			s.group(put(fmt.Sprint(n, i), "v"))
		}
		s.close()
		mustSync(t, mem, copied)
		for _, d := range []*fsx.Mem{mem, copied} {
			if r := checkAll(t, d, false); len(r.Findings) > 0 {
				t.Fatalf("check finds %v", r.Findings)
			}
			store, v := openMain(t, d, readingOptions())
			if w := v.View().Witnesses(); !w.Any() || w.Number != n+1 || w.Document.Wait != n+1 || v.ledger.startup.entry.size <= w.Seq {
				t.Fatalf("an open from record %d has %+v, wanted document %d from before it", v.ledger.startup.entry.size, w, n+1)
			}
			store.Close()
		}
		s.reopen()
	}
	s.close()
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
		s := newScript(t, mem, small)
		v, author := s.vault, s.vault.keyring.author
		if c.stranger {
			author, _ = actorKey(t, v.Origin(), proof.TypeEd25519)
		}
		d := &record.Document{Kind: record.KindWitness, Number: c.number, Doc: record.IDOf([]byte(c.text))}
		sig, err := author.Sign(d.SignedMessage(v.ID(), 0, v.ledger.docs.founder.leaf))
		d.Sigs = []record.Sig{sig}
		g := v.committer.newGroup()
		err = errors.Join(err, v.committer.add(g, d))
		v.committer.mention(g, classLog, block.Artifact{ID: d.Doc, Bytes: []byte(c.text)}, 0)
		if err := errors.Join(err, v.committer.seal(g), v.committer.persist(g)); err != nil {
			t.Fatal(err)
		}
		v.committer.forgetPending(g)
		for i := range 8 { // an open begins behind it
			s.group(put(fmt.Sprint(i), "v"))
		}
		s.close()
		if c.said == "" {
			s.reopen()
			if err := s.vault.writable(); !errors.Is(err, ErrReadOnly) {
				t.Errorf("behind a document of the future: %v", err)
			}
			s.close()
			continue
		}
		if found := fmt.Sprint(checkAll(t, mem, false).Findings); !strings.Contains(found, c.said) {
			t.Errorf("check finds %s, wanted %q", found, c.said)
		}
		if _, err := syncDisks(mem, fsx.NewMem(), SyncOptions{Where: "a test"}); err == nil || !strings.Contains(err.Error(), c.said) {
			t.Errorf("a sync says %v, wanted %q", err, c.said)
		}
	}
}

// TestWitnessedIsServed: readers of the log wait for witnesses a while, and are never taken back.
func TestWitnessedIsServed(t *testing.T) {
	s := newScript(t, fsx.NewMem(), nil)
	defer s.close()
	v := s.vault
	now := v.ledger.host.Now()
	v.ledger.host.Now = func() time.Time { return now }
	witness, _ := s.setWitness(0)
	write := func() *View { s.group(put("a", "1")); return v.View() }
	endorse := func(w *View) {
		sig, err := witness.Sign(w.head, 7)
		if err := errors.Join(err, v.Endorse(w.head, []proof.NoteSignature{sig})); err != nil {
			t.Fatal(err)
		}
	}
	serves := func(when string, w *View, sigs int) {
		t.Helper()
		if got := v.View().served(); got.head != w.head || len(w.witnesses.Quorum.Cosignatures(w.head, got.note)) != sigs {
			t.Errorf("%s: wanted size %d with %d witnesses, got\n%.300s", when, w.Size(), sigs, got.note)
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

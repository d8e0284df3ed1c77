package vault_test

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/proof"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// TestEndorse: signatures of others stand under the checkpoint that is served, and under the file,
// and never under another one than they signed.
func TestEndorse(t *testing.T) {
	d := fsx.NewMem()
	s := vaulttest.NewScript(t, d, nil)
	v := s.Vault
	pair, err := proof.GenerateKey("witness.example", proof.TypeCosignEd25519, rand.NewChaCha8([32]byte{1}))
	if err != nil {
		t.Fatal(err)
	}
	cosigner, err := proof.NewCosigner(pair.SKey)
	if err != nil {
		t.Fatal(err)
	}
	keys := make([]proof.VKey, 2)
	for i, text := range []string{v.VKeys()[0], pair.VKey} {
		if keys[i], err = proof.ParseVKey(text); err != nil {
			t.Fatal(err)
		}
	}
	sign := func(w *ledger.View) []proof.NoteSignature {
		t.Helper()
		note, err := cosigner.Cosign(w.Checkpoint(), 7)
		if err != nil {
			t.Fatal(err)
		}
		n, err := proof.ParseNote(note)
		if err != nil {
			t.Fatal(err)
		}
		return n.Sigs[1:]
	}
	// wants says of which size a checkpoint is, and whether the other has signed it.
	wants := func(what string, note []byte, size uint64, signed bool) {
		t.Helper()
		c, err := proof.OpenCheckpoint(note, keys...)
		if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		if _, err := proof.SignedBy(note, keys[1]); c.Size != size || (err == nil) != signed {
			t.Errorf("%s is of size %d, signed by the other: %v; wanted size %d, %v", what, c.Size, err == nil, size, signed)
		}
	}
	served := func() []byte {
		t.Helper()
		note, _, err := prove.Resource(v.View(), "checkpoint")
		if err != nil {
			t.Fatal(err)
		}
		return note
	}
	file := func() []byte {
		t.Helper()
		note, err := v.Ledger().Dir.ReadFile("checkpoint", vaultdir.MaxCheckpoint)
		if err != nil {
			t.Fatal(err)
		}
		return note
	}

	s.Group(vaulttest.Put("a", "1"))
	first := v.View()
	if err := v.Endorse(first.Head(), sign(first)); err != nil { // before it is published
		t.Fatal(err)
	}
	if err := v.Publish(); err != nil {
		t.Fatal(err)
	}
	wants("the file that was published behind that", file(), first.Size(), true)

	s.Group(vaulttest.Put("b", "1"))
	second := v.View()
	if err := v.Publish(); err != nil {
		t.Fatal(err)
	}
	wants("the next file", file(), second.Size(), false)
	wants("what is served meanwhile", served(), first.Size(), true)
	if err := v.Endorse(second.Head(), sign(second)); err != nil { // after it was published
		t.Fatal(err)
	}
	wants("the file", file(), second.Size(), true)
	wants("what is served", served(), second.Size(), true)

	other := second.Head()
	other.Root[0]++
	if err := v.Endorse(other, sign(second)); !errors.Is(err, base.ErrDiverged) {
		t.Errorf("a checkpoint of another history: %v", err)
	}
	for size, want := range map[uint64]error{second.Size() + 1: base.ErrFuture, second.Size() - 1: base.ErrNotFound, 0: base.ErrFuture} {
		if _, err := second.HeadAt(size); !errors.Is(err, want) {
			t.Errorf("the checkpoint at size %d: %v, wanted %v", size, err, want)
		}
	}
	if head, err := second.HeadAt(first.Size()); err != nil || head != first.Head() {
		t.Errorf("the checkpoint of before is %v, %v, it was %v", head, err, first.Head())
	}
	if err := v.Endorse(first.Head(), sign(first)); err != nil { // it came late
		t.Fatal(err)
	}
	wants("what is served behind an older one", served(), second.Size(), true)

	// Somebody who settles is not waited for.
	v.Publisher().Settling().Lock()
	err = v.Endorse(second.Head(), sign(second))
	v.Publisher().Settling().Unlock()
	if !errors.Is(err, base.ErrBusy) {
		t.Errorf("while the vault publishes: %v", err)
	}

	// Nobody cosigns any more.
	now := v.Ledger().Host.Now()
	v.Ledger().Host.Now = func() time.Time { return now.Add(time.Hour) }
	s.Group(vaulttest.Put("c", "1"))
	wants("what is served an hour later", served(), v.View().Size(), false)

	// What stands in the file stays, and readers of the folder see it.
	if err := v.Endorse(v.View().Head(), sign(v.View())); err != nil {
		t.Fatal(err)
	}
	size := v.View().Size()
	s.Close()
	before, err := d.Open("vaults/main/checkpoint", fsx.Read)
	if err != nil {
		t.Fatal(err)
	}
	text := make([]byte, 1<<16)
	n, _ := before.ReadAt(text, 0)
	wants("the file of a closed vault", text[:n], size, true)
	o := vaulttest.ScriptOptions()
	o.ReadOnly = true
	store, reader := vaulttest.OpenMain(t, d, o)
	defer store.Close()
	w, err := reader.View().Cosigned()
	if err != nil || !bytes.Equal(w.Checkpoint(), text[:n]) {
		t.Errorf("a reader of the folder has another checkpoint, %v", err)
	}
}

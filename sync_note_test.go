package graven

import (
	"bytes"
	"errors"
	"testing"

	"graven/internal/fsx"
	"graven/proof"
)

// TestDeltaWithAnAddedSignature: anybody can put a line under a checkpoint. One in the name of a key that
// the log has given up must not leave a mirror that readers cannot open.
func TestDeltaWithAnAddedSignature(t *testing.T) {
	s, to := newScript(t, fsx.NewMem(), small), fsx.NewMem()
	old, _ := proof.ParseVKey(s.vault.VKeys()[0])
	s.rotate()
	m := mirrorOn(t, to)
	m.take(t, deltaFor(t, s.vault, m))
	s.group(put("a", "b"))
	delta := deltaFor(t, s.vault, m)
	note, _ := readNote(s.vault.ledger.dir)
	added := append(bytes.Clone(note), proof.NoteSignature{Name: old.Name(), ID: old.ID(), Sig: make([]byte, 64)}.Line()...)
	delta = bytes.Replace(delta, checkpointFrame.append(nil, note), checkpointFrame.append(nil, added), 1)
	if _, err := m.ReadDelta(t.Context(), bytes.NewReader(delta)); !errors.Is(err, proof.ErrSignature) {
		t.Errorf("%v, wanted a bad signature", err)
	}
	m.end(t)
	openMain(t, to, readingOptions())
}

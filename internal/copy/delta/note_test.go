package delta_test

import (
	"bytes"
	"errors"
	"testing"

	"graven/internal/copy/delta"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/proof"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// TestDeltaWithAnAddedSignature: anybody can put a line under a checkpoint. One in the name of a key that
// the log has given up must not leave a mirror that readers cannot open.
func TestDeltaWithAnAddedSignature(t *testing.T) {
	s, to := vaulttest.NewScript(t, fsx.NewMem(), vaulttest.Small), fsx.NewMem()
	old, _ := proof.ParseVKey(s.Vault.VKeys()[0])
	s.Rotate()
	m := mirrorOn(t, to)
	take(m, t, deltaFor(t, s.Vault, m))
	s.Group(vaulttest.Put("a", "b"))
	sent := deltaFor(t, s.Vault, m)
	note, _ := vaultdir.ReadNote(s.Vault.Ledger().Dir)
	added := append(bytes.Clone(note), proof.NoteSignature{Name: old.Name(), ID: old.ID(), Sig: make([]byte, 64)}.Line()...)
	sent = bytes.Replace(sent, delta.CheckpointFrame.Append(nil, note), delta.CheckpointFrame.Append(nil, added), 1)
	if _, err := m.ReadDelta(t.Context(), bytes.NewReader(sent)); !errors.Is(err, proof.ErrSignature) {
		t.Errorf("%v, wanted a bad signature", err)
	}
	end(m, t)
	vaulttest.OpenMain(t, to, vaulttest.ReadingOptions())
}

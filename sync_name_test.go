package graven

import (
	"errors"
	"testing"

	"graven/internal/fsx"
)

// TestPlantedReadLedger: a stick or a source chooses the names of what it brings. It cannot bring the
// read ledger of a vault that is written here.
func TestPlantedReadLedger(t *testing.T) {
	stranger, here := newScript(t, fsx.NewMem(), small), newScript(t, fsx.NewMem(), small)
	if _, err := Sync(t.Context(), stranger.vault, here.store.Mirror("main.reads", SyncOptions{})); !errors.Is(err, ErrVaultExists) {
		t.Errorf("%v, wanted that the name is taken", err)
	}
	for _, name := range []string{"edge", "edge.reads", "other.reads"} {
		if _, err := Sync(t.Context(), stranger.vault, here.store.Mirror(name, SyncOptions{})); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

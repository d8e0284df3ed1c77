package delta_test

import (
	"errors"
	"testing"

	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// TestPlantedReadLedger: a stick or a source chooses the names of what it brings. It cannot bring the
// read ledger of a vault that is written here.
func TestPlantedReadLedger(t *testing.T) {
	stranger, here := vaulttest.NewScript(t, fsx.NewMem(), vaulttest.Small), vaulttest.NewScript(t, fsx.NewMem(), vaulttest.Small)
	if _, err := delta.Sync(t.Context(), delta.SourceOf(stranger.Vault), delta.NewMirror(here.Store, "main.reads", delta.Options{})); !errors.Is(err, base.ErrVaultExists) {
		t.Errorf("%v, wanted that the name is taken", err)
	}
	for _, name := range []string{"edge", "edge.reads", "other.reads"} {
		if _, err := delta.Sync(t.Context(), delta.SourceOf(stranger.Vault), delta.NewMirror(here.Store, name, delta.Options{})); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

package ledger_test

import (
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// TestPastWithoutPages: states of the past are there when pages are damaged.
func TestPastWithoutPages(t *testing.T) {
	mem := fsx.NewMem()
	vaulttest.SnapStory(t, mem).Close()
	for _, f := range vaulttest.FilesBelow(t, mem, "vaults/main/state") {
		h, err := mem.Open(f, fsx.ReadWrite)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := h.WriteAt([]byte("no page at all"), 90); err != nil {
			t.Fatal(err)
		}
		h.Close()
	}
	_, v := vaulttest.OpenMain(t, mem, base.Options{ReadOnly: true})
	if len(v.Ledger().Pages.Sets()) == 0 {
		t.Fatal("no sets")
	}
	if n := replaysAlikeFromLog(t, v); n < 20 {
		t.Errorf("%d commits", n)
	}
}

// replaysAlikeFromLog holds stateAt of every commit against a replay from 0.
func replaysAlikeFromLog(t testing.TB, v *vault.Vault) (commits int) {
	t.Helper()
	w := v.View()
	for commit := w.Size() - 1; commit > 0; commit-- { // downwards, so that none is built on another
		if ok, err := w.IsCommit(commit); err != nil || !ok {
			continue
		}
		commits++
		if m, err := w.StateAt(commit); err != nil || m.Root() != vaulttest.StateOf(t, w, ledger.PastState{}, commit).Root() {
			t.Errorf("stateAt(%d): %v", commit, err)
		}
	}
	return commits
}

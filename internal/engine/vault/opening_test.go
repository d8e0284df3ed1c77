package vault_test

import (
	"cmp"
	"errors"
	"testing"
	"testing/synctest"

	"graven/internal/engine/base"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// TestOpeningHoldsUpNobody opens a vault on a disk that hangs: others open and work meanwhile, who wants
// the same one waits, and so does Close.
func TestOpeningHoldsUpNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := fsx.NewMem()
		s := vaulttest.NewScript(t, mem, nil)
		for _, name := range []string{"hangs", "works"} {
			if _, err := s.Store.CreateVault(t.Context(), base.CreateOptions{Vault: name}); err != nil {
				t.Fatal(err)
			}
		}
		s.Close()
		goOn := make(chan bool)
		store, err := vaulttest.Open(t.Context(), vaulttest.ScriptHost(vaulttest.HangingDisk{Disk: mem, Folder: "vaults/hangs/", GoOn: goOn}, 7), vaulttest.ScriptOptions())
		if err != nil {
			t.Fatal(err)
		}
		opened := make(chan error, 2)
		for range 2 {
			go func() {
				_, err := store.Vault(t.Context(), "hangs")
				opened <- err
			}()
		}
		synctest.Wait()
		v, err := store.Vault(t.Context(), "works")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := vaulttest.CommitGroup(v, vaulttest.Put("k", "v")); err != nil {
			t.Error(err)
		}
		ended := make(chan error, 1)
		go func() { ended <- store.Close() }()
		synctest.Wait()
		select {
		case err := <-ended:
			t.Fatalf("the store is closed while a vault opens: %v", err)
		default:
		}
		close(goOn)
		if err := <-ended; err != nil {
			t.Error(err)
		}
		if a, b := <-opened, <-opened; a != nil && b != nil || !errors.Is(cmp.Or(a, b), base.ErrClosed) {
			t.Errorf("of two that open a vault one comes too late: %v, %v", a, b)
		}
	})
}

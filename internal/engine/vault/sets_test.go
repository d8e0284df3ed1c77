package vault_test

import (
	"fmt"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// TestBulkLoadPostponesPages: large groups make pages due later than small ones, but within a
// bound, and the pages are written as soon as the load rests.
func TestBulkLoadPostponesPages(t *testing.T) {
	const large, small = ledger.BulkChunk, ledger.BulkChunk / 2
	for _, c := range []struct {
		ops, groups int
		due         bool
	}{{small, 1, false}, {small, 2, true}, {large, 3, false}, {large, 4, true}} {
		store, err := vaulttest.Create(t.Context(), vaulttest.ScriptHost(fsx.NewMem(), 1), base.CreateOptions{}, base.Options{Scripted: true, StatePuts: large})
		if err != nil {
			t.Fatal(err)
		}
		s := &vaulttest.Script{T: t, Store: store}
		s.Vault = s.Main()
		for i := range c.groups {
			s.Group(vaulttest.Wide(fmt.Sprint(i, "/"), c.ops))
		}
		if due := s.Vault.StateHeavy(); due != c.due {
			t.Errorf("%d groups of %d: pages are due is %v", c.groups, c.ops, due)
		}
		if err := s.Vault.Publisher().Settle(); err != nil {
			t.Fatal(err)
		}
		if written := len(s.Vault.Ledger().Pages.Sets()) > 0; written != (c.ops*c.groups >= large) {
			t.Errorf("%d groups of %d: pages were written is %v", c.groups, c.ops, written)
		}
		s.Close()
	}
}

package snapshot_test

import (
	"maps"
	"strings"
	"testing"

	"graven/internal/engine/snapshot"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// A hash outlives its file, and goes when its segment is merged.
func TestRememberIDs(t *testing.T) {
	tally.FromCI(t) // it compiles the engine a second time
	mem := fsx.NewMem()
	s := vaulttest.BackedUpVault(t, mem)
	defer s.Close()
	remember := func() map[string]record.ID {
		t.Helper()
		if err := snapshot.RememberIDsAfter(t.Context(), s.Vault.Ledger(), 5); err != nil {
			t.Fatal(err)
		}
		return snapshot.RememberedIDs(s.Vault.Ledger())
	}
	const first = "index/ids/0-00000000.seg"
	sums := remember()
	if sums[first] != record.IDOf(vaulttest.ReadAll(mem, "vaults/main/"+first)) || len(sums) >= len(s.Vault.Ledger().Index.Ends()) {
		t.Fatalf("expected the hashes of the older segments alone: %v", sums)
	}
	vaulttest.Remove(t, mem, first)
	if now := remember(); !maps.Equal(now, sums) {
		t.Errorf("after the file was dropped: %v", now)
	}
	s.Fill("more")
	for name := range remember() {
		if name == first || !strings.HasPrefix(name, "index/ids/") {
			t.Errorf("%s is remembered after a merge", name)
		}
	}
}

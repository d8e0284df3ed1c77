package ledger_test

import (
	"fmt"
	"strings"
	"testing"

	"graven/internal/engine/ledger"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// TestStatePressure: a group waits for pages when the state has grown far. Where no pages
// are written, since some are damaged, it waits for nothing.
func TestStatePressure(t *testing.T) {
	s := vaulttest.NewScript(t, fsx.NewMem(), nil)
	defer s.Close()
	v := s.Vault
	v.Ledger().Options.StateBytes = 1
	s.Group(vaulttest.Put("a", "1"))
	s.Group(vaulttest.Put("b", "1"))
	if len(v.Ledger().Pages.Sets()) == 0 || v.Published() == 0 {
		t.Error("the group did not wait for pages")
	}
	v.Ledger().Condemned.Pages = true
	s.Group(vaulttest.Put("c", "1"))
	published := v.Published()
	s.Group(vaulttest.Put("d", "1"))
	if v.Published() != published {
		t.Error("a group waited for what is not done")
	}
}

// TestReplayMerges: an open that makes a whole index again merges it on the way, or it
// would hold the files of as many segments open as the log has runs.
func TestReplayMerges(t *testing.T) {
	tally.FromCI(t)
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	const runs = 300
	for i := range runs {
		s.Group(vaulttest.Put(fmt.Sprint("k", i%50), "value"), vaulttest.Put("a", "b"))
	}
	s.Close()
	for _, file := range append(vaulttest.FilesBelow(t, mem, "vaults/main/index"), vaulttest.FilesBelow(t, mem, "vaults/main/state")...) {
		if err := mem.Remove(file); err != nil {
			t.Fatal(err)
		}
	}
	most := 0
	disk := &vaulttest.Gated{Disk: mem}
	count := func(name string) {
		if strings.HasPrefix(name, "vaults/main/index/keys/") {
			most = max(most, len(vaulttest.FilesBelow(t, mem, "vaults/main/index/keys")))
		}
	}
	disk.Gate.Store(&count)
	store, v := vaulttest.OpenMain(t, disk, vaulttest.ScriptOptions())
	if v.Ledger().Tip.Run.Number < runs || most > ledger.ManySegments+ledger.RunPressure {
		t.Errorf("%d runs, up to %d segments", v.Ledger().Tip.Run.Number, most)
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
}

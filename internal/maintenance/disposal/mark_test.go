package disposal_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"graven/internal/engine/ledger"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/vaulttest"
)

// bytesOfBlocks adds up the files of blocks. An open file may end with reserved space, so all blocks are sealed first.
func (f *fixture) bytesOfBlocks() (n int64) {
	f.T.Helper()
	_, err := f.Vault.Snapshot(ctx)
	f.Must(err)
	for name, b := range retentiontest.Files(f.T, f.Disk) {
		if strings.HasSuffix(name, ".blk") {
			n += int64(len(b))
		}
	}
	return n
}

func TestStatusSubtractsDisposedBlocksWithAnyMark(t *testing.T) {
	f := expired(t)
	f.dispose(false)
	first := vaulttest.ReadAll(f.Disk, folder+ledger.DisposedFile)
	f.fill("gone/t", "secret", "bert")
	f.Clock.Pass(3 * day)
	f.dispose(false)
	want := f.bytesOfBlocks()
	current := vaulttest.ReadAll(f.Disk, folder+ledger.DisposedFile)
	if len(first) == 0 || slices.Equal(first, current) {
		t.Fatalf("the mark was %q, and is %q", first, current)
	}
	other := expired(t)
	other.dispose(false)
	marks := map[string][]byte{
		"current": current, "stale": first, "empty": {},
		"damaged": []byte(strings.Replace(string(current), "\nblocks ", "\nblocks 1", 1)),
		"foreign": vaulttest.ReadAll(other.Disk, folder+ledger.DisposedFile),
	}
	f.Must(f.Store.Close())
	for name, mark := range marks {
		for _, readOnly := range []bool{true, false} {
			vaulttest.SetFile(t, f.Disk, folder+ledger.DisposedFile, mark)
			f.Options.ReadOnly = readOnly
			if got := f.open().Vault.Status().BlockBytes; got != want {
				t.Errorf("with a mark that is %s: %d bytes, expected %d", name, got, want)
			}
			f.Must(f.Store.Close())
		}
		if got := vaulttest.ReadAll(f.Disk, folder+ledger.DisposedFile); !slices.Equal(got, current) {
			t.Errorf("a writer turns a mark that is %s into %q", name, got)
		}
	}
}

// manyDisposed returns a closed vault with more disposed blocks than a startup looks at, and their former files.
func manyDisposed(t *testing.T) (*fixture, map[string][]byte) {
	f := newFixture(t)
	f.Class("plain", "1d", "compliance", false)
	for i := range 300 {
		key := fmt.Sprint("gone/p", i)
		f.put(key, text(key, 1100), "plain", "")
	}
	f.close("plain")
	f.Clock.Pass(2 * day)
	blocks := retentiontest.Files(t, f.Disk)
	f.dispose(false)
	f.sound()
	f.Must(f.Store.Close())
	left := retentiontest.Files(t, f.Disk)
	maps.DeleteFunc(blocks, func(name string, _ []byte) bool { return left[name] != nil || !strings.Contains(name, "/sealed/") })
	return f, blocks
}

// copiedFolder is a disk on which the vault's folder has another inode.
type copiedFolder struct {
	*fsx.Mem
	fsx.Identifier
}

func (copiedFolder) Identify(string) fsx.Identity { return fsx.Identity{Inode: 7} }

func TestADisposalRemovesTheBlocksThatACopyHasKept(t *testing.T) {
	f, blocks := manyDisposed(t)
	names := slices.Sorted(maps.Keys(blocks))
	for way, c := range map[string]struct {
		disk fsx.Disk
		kept []string
	}{
		"two blocks in another folder":  {copiedFolder{Mem: f.Disk.(*fsx.Mem).Clone()}, []string{names[0], names[len(names)-1]}},
		"all blocks in the same folder": {f.Disk.(*fsx.Mem).Clone(), names},
	} {
		for _, name := range c.kept {
			vaulttest.WritePlain(t, c.disk, name, blocks[name], false)
		}
		g := f.on(c.disk).open()
		g.dispose(false)
		if err := errors.Join(g.leftovers(), g.mismatch()); err != nil {
			t.Errorf("%s: %v", way, err)
		}
	}
}

func TestABlockThatComesBackIsRemovedAgain(t *testing.T) {
	f, blocks := manyDisposed(t)
	names := slices.Sorted(maps.Keys(blocks))
	ways := map[string]func(f *fixture){
		"a check and a disposal": func(f *fixture) { f.findings(); f.dispose(false) },
		"the scrub": func(f *fixture) {
			f.Must(f.Store.Close())
			s, v := vaulttest.OpenScrubbed(t, f.Disk, vaulttest.NewScriptClock(), vaulttest.ScriptOptions())
			vaulttest.ScrubOnce(t, v)
			f.use(s)
		},
	}
	for way, remove := range ways {
		g := f.on(f.Disk.(*fsx.Mem).Clone()).open()
		for _, name := range []string{names[0], names[len(names)-1]} { // no sample has both
			vaulttest.WritePlain(t, g.Disk, name, blocks[name], false)
		}
		if g.leftovers() == nil {
			t.Fatal("the blocks have not come back")
		}
		remove(g)
		if err := errors.Join(g.leftovers(), g.mismatch()); err != nil {
			t.Errorf("after %s: %v", way, err)
		}
	}
}

package vault_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// rotten is a vault of which one artifact in an open block rotted: k1. A snapshot may
// have been tried then, which fails, and the value may have been put again, which
// heals it.
func rotten(t *testing.T, snapshot, heal bool) *fsx.Mem {
	t.Helper()
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	for i := range 4 {
		s.Group(vaulttest.Put(fmt.Sprint("k", i), strings.Repeat(fmt.Sprint(i), 40)))
	}
	s.Settle()
	const open = "vaults/main/blocks/open/main-00000000.blk"
	at := strings.Index(string(vaulttest.ReadAll(mem, open)), strings.Repeat("1", 40))
	vaulttest.HurtAt(t, mem, open, int64(at+5))
	if snapshot {
		if _, err := s.Vault.Snapshot(context.Background()); !errors.Is(err, base.ErrDamaged) || !strings.Contains(err.Error(), "block 0 of class main cannot be sealed") {
			t.Fatal(err)
		}
	}
	if heal {
		s.Group(vaulttest.Put("k1", strings.Repeat("1", 40)))
	}
	s.Fill("more")
	s.Close()
	return mem
}

// inOrder demands that the block records of class main come in the order of their
// numbers, and returns how many there are.
func inOrder(s *vaulttest.Script) (n uint64) {
	s.T.Helper()
	w := s.Vault.View()
	for seq := range w.Size() {
		line, err := w.Record(seq)
		if err != nil {
			s.T.Fatal(err)
		}
		rec, err := record.Parse(line)
		if err != nil {
			s.T.Fatal(err)
		}
		if b, ok := rec.Body.(*record.Block); ok && b.Class == "main" && b.Number != nil {
			if *b.Number != n {
				s.T.Fatalf("record %d seals block %d of class main, wanted %d", seq, *b.Number, n)
			}
			n++
		}
	}
	return n
}

// TestHealedBlocksAreSealed lets an artifact of an open block rot and be healed: the
// vault makes snapshots again, can be synced, and be backed up and restored.
func TestHealedBlocksAreSealed(t *testing.T) {
	tally.FromCI(t)
	for _, tried := range []bool{false, true} {
		mem, mirror, target := rotten(t, tried, true), fsx.NewMem(), fsx.NewMem()
		vaulttest.MustSync(t, mem, mirror)
		vaulttest.SameBlocks(t, mem, mirror)
		s := &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(mem, 3)}
		s.Reopen()
		s.Snap()
		if n := inOrder(s); n < 3 {
			t.Errorf("%d blocks are sealed", n)
		}
		s.Backup(target, backup.Options{WithKeys: true})
		s.Close()
		if r := vaulttest.CheckAll(t, mem, false); r.Damaged() {
			t.Error(r.Findings)
		}
		disk, err := vaulttest.Restored(backup.In(target), true)
		if err != nil {
			t.Fatal(err)
		}
		s = &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(disk, 4)}
		s.Reopen()
		s.Fill("again")
		s.Snap()
		inOrder(s)
		s.Close()
		vaulttest.MustSync(t, disk, mirror)
		vaulttest.SameBlocks(t, disk, mirror)
	}
}

// TestHealedSealedBlocksAreBackedUp lets an artifact of a sealed block rot and be healed:
// the backup has the block as its record says that it is. What has no second copy is damage.
func TestHealedSealedBlocksAreBackedUp(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	value := strings.Repeat("1", 40)
	s.Group(vaulttest.Put("k0", strings.Repeat("0", 40)), vaulttest.Put("k1", value))
	s.Fill("more")
	var sealed string
	var at int
	for _, name := range vaulttest.FilesBelow(t, mem, "vaults/main/blocks/sealed") {
		if i := strings.Index(string(vaulttest.ReadAll(mem, name)), value); i >= 0 {
			sealed, at = name, i
		}
	}
	if sealed == "" {
		t.Fatal("the value is in no sealed block")
	}
	whole := string(vaulttest.ReadAll(mem, sealed))
	vaulttest.HurtAt(t, mem, sealed, int64(at+5))
	if _, err := backup.Run(context.Background(), s.Store, "main", fsx.NewMem(), backup.Options{}); !errors.Is(err, base.ErrDamaged) {
		t.Fatal(err)
	}
	s.Group(vaulttest.Put("k1", value))
	target := fsx.NewMem()
	if r := s.Backup(target, backup.Options{WithKeys: true}); !strings.Contains(strings.Join(notice.Texts(r.Notes), "\n"), sealed[len("vaults/main/"):]+": 1 damaged artifacts have an intact second copy") {
		t.Errorf("it says %q", r.Notes)
	}
	if got := string(vaulttest.ReadAll(target, strings.TrimPrefix(sealed, "vaults/main/"))); got != whole {
		t.Error("the block in the backup is not what it was")
	}
	if _, err := vaulttest.Restored(backup.In(target), true); err != nil {
		t.Error(err)
	}
	vaulttest.HurtAt(t, mem, sealed, int64(strings.Index(whole, strings.Repeat("0", 40))+5)) // this one has no second copy
	if _, err := backup.Run(context.Background(), s.Store, "main", fsx.NewMem(), backup.Options{}); !errors.Is(err, base.ErrDamaged) {
		t.Error(err)
	}
	s.Close()
}

// TestDamagedBlocksHoldSealsUp writes on behind a block that cannot be sealed: later
// ones wait for it, no snapshot begins new ones, and all is well once it is healed.
func TestDamagedBlocksHoldSealsUp(t *testing.T) {
	for _, tried := range []bool{false, true} {
		mem := rotten(t, tried, false)
		s := &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(mem, 3)}
		s.Reopen()
		s.Group(vaulttest.Put("l", "later"))
		s.Settle()
		if n := inOrder(s); n != 0 {
			t.Errorf("%d blocks were sealed", n)
		}
		before, _, _ := s.Vault.Ledger().Blocks.Tail("main")
		for range 2 {
			if _, err := s.Vault.Snapshot(context.Background()); !errors.Is(err, base.ErrDamaged) {
				t.Error(err)
			}
		}
		if after, _, _ := s.Vault.Ledger().Blocks.Tail("main"); after != before {
			t.Errorf("snapshots that had no hope began blocks %d to %d", before+1, after)
		}
		s.Group(vaulttest.Put("k1", strings.Repeat("1", 40)))
		s.Snap()
		if n := inOrder(s); n < 3 {
			t.Errorf("%d blocks are sealed", n)
		}
		s.Close()
		if r := vaulttest.CheckAll(t, mem, false); r.Damaged() {
			t.Error(r.Findings)
		}
	}
}

// TestLostSealIsMadeAgain loses a sealed block whose open file is still there: it is sealed
// again, to the same bytes, and recorded once.
func TestLostSealIsMadeAgain(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, func(g *record.Genesis) { vaulttest.Small(g); g.RunRecords, g.RunOps = 1000, 1000 })
	for i := range 12 {
		s.Group(vaulttest.Put(fmt.Sprint("k", i), strings.Repeat("v", 50)+fmt.Sprint(i)))
	}
	if err := s.Vault.Publisher().Settle(); err != nil { // seals
		t.Fatal(err)
	}
	from := s.Vault.View().Size()
	s.Group(vaulttest.Put("the", "records")) // the open files go with the next settle
	var sealed []string
	for seq := from; seq < s.Vault.View().Size(); seq++ {
		rec, _, err := s.Vault.Ledger().RecordAt(seq)
		if err != nil {
			t.Fatal(err)
		}
		if b, ok := rec.Body.(*record.Block); ok {
			sealed = append(sealed, "vaults/main/"+backup.SealedBlock(b.ID))
		}
	}
	if len(sealed) == 0 {
		t.Fatal("no block was sealed")
	}
	mem.Kill()
	for _, name := range sealed {
		if err := mem.Remove(name); err != nil {
			t.Fatal(err)
		}
	}
	s.Reopen()
	s.Group(vaulttest.Put("more", "is written"))
	s.Close()
	s.Reopen()
	recorded := map[string]int{}
	for seq := range s.Vault.View().Size() {
		rec, _, err := s.Vault.Ledger().RecordAt(seq)
		if err != nil {
			t.Fatal(err)
		}
		if b, ok := rec.Body.(*record.Block); ok {
			recorded["vaults/main/"+backup.SealedBlock(b.ID)]++
		}
	}
	s.Close()
	for _, name := range sealed {
		if recorded[name] != 1 {
			t.Errorf("%s is recorded %d times", name, recorded[name])
		}
		if exists, err := fsx.NewDir(mem, nil).Exists(name); err != nil || !exists {
			t.Errorf("%s is not there, %v", name, err)
		}
	}
	if r := vaulttest.CheckAll(t, mem, false); r.Damaged() {
		t.Error(r.Findings)
	}
}

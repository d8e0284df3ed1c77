package graven

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"graven/internal/fsx"
	"graven/record"
)

// rotten is a vault of which one artifact in an open block rotted: k1. A snapshot may
// have been tried then, which fails, and the value may have been put again, which
// heals it.
func rotten(t *testing.T, snapshot, heal bool) *fsx.Mem {
	t.Helper()
	mem := fsx.NewMem()
	s := newScript(t, mem, small)
	for i := range 4 {
		s.group(put(fmt.Sprint("k", i), strings.Repeat(fmt.Sprint(i), 40)))
	}
	s.settle()
	const open = "vaults/main/blocks/open/main-00000000.blk"
	at := strings.Index(string(readAll(mem, open)), strings.Repeat("1", 40))
	hurtAt(t, mem, open, int64(at+5))
	if snapshot {
		if _, err := s.vault.Snapshot(context.Background()); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "block 0 of class main cannot be sealed") {
			t.Fatal(err)
		}
	}
	if heal {
		s.group(put("k1", strings.Repeat("1", 40)))
	}
	s.fill("more")
	s.close()
	return mem
}

// fill writes some blocks full.
func (s *script) fill(key string) {
	s.t.Helper()
	for i := range 40 {
		s.group(put(fmt.Sprint(key, i), strings.Repeat("y", 40)+fmt.Sprint(key, i)))
		s.settle()
	}
}

// inOrder demands that the block records of class main come in the order of their
// numbers, and returns how many there are.
func (s *script) inOrder() (n uint64) {
	s.t.Helper()
	w := s.vault.View()
	for seq := range w.Size() {
		line, err := w.Record(seq)
		if err != nil {
			s.t.Fatal(err)
		}
		rec, err := record.Parse(line)
		if err != nil {
			s.t.Fatal(err)
		}
		if b, ok := rec.Body.(*record.Block); ok && b.Class == "main" && b.Number != nil {
			if *b.Number != n {
				s.t.Fatalf("record %d seals block %d of class main, wanted %d", seq, *b.Number, n)
			}
			n++
		}
	}
	return n
}

// TestHealedBlocksAreSealed lets an artifact of an open block rot and be healed: the
// vault makes snapshots again, can be synced, and be backed up and restored.
func TestHealedBlocksAreSealed(t *testing.T) {
	for _, tried := range []bool{false, true} {
		mem, mirror, target := rotten(t, tried, true), fsx.NewMem(), fsx.NewMem()
		mustSync(t, mem, mirror)
		sameBlocks(t, mem, mirror)
		s := &script{t: t, host: scriptHost(mem, 3)}
		s.reopen()
		s.snap()
		if n := s.inOrder(); n < 3 {
			t.Errorf("%d blocks are sealed", n)
		}
		s.backup(target, BackupOptions{WithKeys: true})
		s.close()
		if r := checkAll(t, mem, false); r.Damaged() {
			t.Error(r.Findings)
		}
		disk, err := restored(BackupIn(target), true)
		if err != nil {
			t.Fatal(err)
		}
		s = &script{t: t, host: scriptHost(disk, 4)}
		s.reopen()
		s.fill("again")
		s.snap()
		s.inOrder()
		s.close()
		mustSync(t, disk, mirror)
		sameBlocks(t, disk, mirror)
	}
}

// TestHealedSealedBlocksAreBackedUp lets an artifact of a sealed block rot and be healed:
// the backup has the block as its record says that it is. What has no second copy is damage.
func TestHealedSealedBlocksAreBackedUp(t *testing.T) {
	mem := fsx.NewMem()
	s := newScript(t, mem, small)
	value := strings.Repeat("1", 40)
	s.group(put("k0", strings.Repeat("0", 40)), put("k1", value))
	s.fill("more")
	var sealed string
	var at int
	for _, name := range filesBelow(t, mem, "vaults/main/blocks/sealed") {
		if i := strings.Index(string(readAll(mem, name)), value); i >= 0 {
			sealed, at = name, i
		}
	}
	if sealed == "" {
		t.Fatal("the value is in no sealed block")
	}
	whole := string(readAll(mem, sealed))
	hurtAt(t, mem, sealed, int64(at+5))
	if _, err := s.store.Backup(context.Background(), "main", fsx.NewMem(), BackupOptions{}); !errors.Is(err, ErrDamaged) {
		t.Fatal(err)
	}
	s.group(put("k1", value))
	target := fsx.NewMem()
	if r := s.backup(target, BackupOptions{WithKeys: true}); !strings.Contains(strings.Join(r.Notes, "\n"), sealed[len("vaults/main/"):]+": 1 damaged artifacts have an intact second copy") {
		t.Errorf("it says %q", r.Notes)
	}
	if got := string(readAll(target, strings.TrimPrefix(sealed, "vaults/main/"))); got != whole {
		t.Error("the block in the backup is not what it was")
	}
	if _, err := restored(BackupIn(target), true); err != nil {
		t.Error(err)
	}
	hurtAt(t, mem, sealed, int64(strings.Index(whole, strings.Repeat("0", 40))+5)) // this one has no second copy
	if _, err := s.store.Backup(context.Background(), "main", fsx.NewMem(), BackupOptions{}); !errors.Is(err, ErrDamaged) {
		t.Error(err)
	}
	s.close()
}

// TestDamagedBlocksHoldSealsUp writes on behind a block that cannot be sealed: later
// ones wait for it, no snapshot begins new ones, and all is well once it is healed.
func TestDamagedBlocksHoldSealsUp(t *testing.T) {
	for _, tried := range []bool{false, true} {
		mem := rotten(t, tried, false)
		s := &script{t: t, host: scriptHost(mem, 3)}
		s.reopen()
		s.group(put("l", "later"))
		s.settle()
		if n := s.inOrder(); n != 0 {
			t.Errorf("%d blocks were sealed", n)
		}
		before, _, _ := s.vault.ledger.blocks.Tail("main")
		for range 2 {
			if _, err := s.vault.Snapshot(context.Background()); !errors.Is(err, ErrDamaged) {
				t.Error(err)
			}
		}
		if after, _, _ := s.vault.ledger.blocks.Tail("main"); after != before {
			t.Errorf("snapshots that had no hope began blocks %d to %d", before+1, after)
		}
		s.group(put("k1", strings.Repeat("1", 40)))
		s.snap()
		if n := s.inOrder(); n < 3 {
			t.Errorf("%d blocks are sealed", n)
		}
		s.close()
		if r := checkAll(t, mem, false); r.Damaged() {
			t.Error(r.Findings)
		}
	}
}

// TestLostSealIsMadeAgain loses a sealed block whose open file is still there: it is sealed
// again, to the same bytes, and recorded once.
func TestLostSealIsMadeAgain(t *testing.T) {
	mem := fsx.NewMem()
	s := newScript(t, mem, func(g *record.Genesis) { small(g); g.RunRecords, g.RunOps = 1000, 1000 })
	for i := range 12 {
		s.group(put(fmt.Sprint("k", i), strings.Repeat("v", 50)+fmt.Sprint(i)))
	}
	if err := s.vault.publisher.settle(); err != nil { // seals
		t.Fatal(err)
	}
	from := s.vault.View().Size()
	s.group(put("the", "records")) // the open files go with the next settle
	var sealed []string
	for seq := from; seq < s.vault.View().Size(); seq++ {
		rec, _, err := s.vault.ledger.recordAt(seq)
		if err != nil {
			t.Fatal(err)
		}
		if b, ok := rec.Body.(*record.Block); ok {
			sealed = append(sealed, "vaults/main/"+sealedBlock(b.ID))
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
	s.reopen()
	s.group(put("more", "is written"))
	s.close()
	s.reopen()
	recorded := map[string]int{}
	for seq := range s.vault.View().Size() {
		rec, _, err := s.vault.ledger.recordAt(seq)
		if err != nil {
			t.Fatal(err)
		}
		if b, ok := rec.Body.(*record.Block); ok {
			recorded["vaults/main/"+sealedBlock(b.ID)]++
		}
	}
	s.close()
	for _, name := range sealed {
		if recorded[name] != 1 {
			t.Errorf("%s is recorded %d times", name, recorded[name])
		}
		if exists, err := fsx.NewDir(mem, nil).Exists(name); err != nil || !exists {
			t.Errorf("%s is not there, %v", name, err)
		}
	}
	if r := checkAll(t, mem, false); r.Damaged() {
		t.Error(r.Findings)
	}
}

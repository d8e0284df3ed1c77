package evict_test

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/maintenance/evict"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
)

// unsealed returns a closed vault with one value in an open block.
func unsealed(t *testing.T) *fixture {
	f := newFixture(t)
	f.putSystem("system", []byte("stays"))
	f.put("small", 2000, "")
	f.Must(f.Store.Close())
	return f
}

// eachCrash examines what a power cut may leave of a recorded disk; under -short, a sample of it.
func eachCrash(t *testing.T, f *fixture, short int, examine func(g *fixture) error) {
	mem, options := f.Disk.(*fsx.Mem), fsx.CrashOptions{MaxPerPrefix: tally.Cases(4, 12, 128), Seed: tally.Seed(0)}
	every := max(1, mem.CountCrashStates(options).States/tally.Cases(short, 600, 1<<30))
	n, tried := 0, 0
	for state := range mem.CrashStates(options) {
		if n++; !tally.Chosen(n, every) {
			continue
		}
		g := f.on(state.Disk)
		if len(g.files("blocks/evicted/")) > 0 && g.onDisk("<small 0>") == "" && len(g.files("need-a-newer")) == 0 {
			t.Fatalf("after %d operations, %s: release 0.1.0 would open a vault with evicted blocks", state.Prefix, state.Desc)
		}
		if err := examine(g.open()); err != nil {
			t.Fatalf("after %d operations, %s: %v", state.Prefix, state.Desc, err)
		}
		f.Must(g.Store.Close())
		tried++
	}
	if tally.Add(t, tally.CrashStates, tried); tried < 10 {
		t.Fatalf("only %d states were tried", tried)
	}
}

// The blocks are evicted directly after their seals, so their other names may come back too.
func TestCrashDuringEviction(t *testing.T) {
	f := unsealed(t)
	f.open().put("large", 5000, "")
	f.upload("main")
	f.Disk.(*fsx.Mem).Record()
	f.evict()
	eachCrash(t, f, 60, func(g *fixture) error {
		if err := g.unsound(); err != nil {
			return err
		}
		if r, err := g.run(evict.Options{}); err != nil || r.Local > 0 || g.onDisk("<small") != "" || len(g.files(".new-")) > 0 {
			return fmt.Errorf("the next eviction gives %+v and %v, and leaves %v", r, err, g.files("blocks/"))
		}
		return g.unsound()
	})
}

// The write-ahead log may still hold the values of a block that is evicted.
func TestCrashFromSealToEviction(t *testing.T) {
	f := unsealed(t)
	f.Disk.(*fsx.Mem).Record()
	f.open().Put("large", text("large", 5000), "", "")
	f.Put("second", text("second", 2000), "", "")
	f.upload("main")
	f.evict()
	eachCrash(t, f, 60, (*fixture).unsound)
}

func TestCrashDuringRecall(t *testing.T) {
	f := unsealed(t)
	f.open().put("large", 5000, "")
	f.upload("main")
	f.evict().reopen()
	f.Disk.(*fsx.Mem).Record()
	_, _, err := evict.Recall(ctx, f.Vault)
	f.Must(err)
	eachCrash(t, f, 60, func(g *fixture) error {
		if err := g.unsound(); err != nil {
			return err
		}
		if _, _, err := evict.Recall(ctx, g.Vault); err != nil || len(g.files("evicted")) > 0 {
			return fmt.Errorf("the next recall gives %v, and leaves %v", err, g.files("evicted"))
		}
		return g.unsound()
	})
}

// A full disk has no space for a checkpoint or a stub, until some of the reserve is given up.
func TestEvictionOnAFullDisk(t *testing.T) {
	f := filled(t)
	_, err := f.run(evict.Options{Above: 1 << 40})
	f.Must(errors.Join(err, f.Store.Close()))
	var fits atomic.Int64 // how many such files
	fits.Store(100)
	g := f.on(fsx.Fault(f.Disk, func(c fsx.Call) error {
		switch {
		case c.Op == "truncate" && strings.HasSuffix(c.Name, "/reserve"):
			fits.Store(1)
		case c.Op == "write" && (strings.HasSuffix(c.Name, ".stub") || strings.HasSuffix(c.Name, "checkpoint")) && fits.Add(-1) < 0:
			return fsx.ErrNoSpace
		}
		return nil
	})).open()
	g.put("unpublished", 10, "")
	fits.Store(0)
	g.evict()
	if status := g.Vault.Status(); status.Published != status.Size || f.onDisk("<small") != "" {
		t.Errorf("%d of %d records are published, and the eviction leaves %v", status.Published, status.Size, f.files("blocks/"))
	}
}

// A write that repeats evicted bytes is durable without the archive.
func TestCrashWhileWritingEvictedBytes(t *testing.T) {
	f := unsealed(t)
	f.open().upload("main")
	f.evict().reopen()
	f.Disk.(*fsx.Mem).Record()
	f.Put("again", f.values["small"], "", "")
	eachCrash(t, f, 30, func(g *fixture) error {
		g.archive.down = true
		_, err := g.get("again")
		if g.archive.down = false; err != nil && !errors.Is(err, base.ErrNotFound) {
			return err
		}
		return g.unsound()
	})
}

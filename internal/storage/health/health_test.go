package health

import (
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/storage/fsx"
)

// The optional interfaces of a disk must survive the wrapping, or safety and speed are silently lost.
var (
	_ interface {
		fsx.CopyOnWriter
		fsx.Linkless
	} = watchedDisk{}
	_ interface {
		fsx.BatchSyncer
		fsx.WritebackStarter
		fsx.Sparse
	} = (*watchedFile)(nil)
)

func TestSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem, free := fsx.NewMem(), 1<<30
		if err := mem.Mkdir("vaults", false); err != nil {
			t.Fatal(err)
		}
		disk := fsx.Fault(mem, func(c fsx.Call) error {
			if c.Len > free {
				return fsx.ErrNoSpace
			}
			return nil
		})
		m := New(disk, nil, time.After, Period)
		defer m.Close()
		f, err := m.Disk().Open("file", fsx.Create)
		if err != nil {
			t.Fatal(err)
		}
		look := func(faults Faults, short bool) {
			t.Helper()
			m.Look()
			synctest.Wait()
			if m.Faults() != faults || m.Short() != short {
				t.Fatalf("with %d bytes free: %q, short: %v", free, m.Faults().Reasons(), m.Short())
			}
		}
		calls := disk.Calls()
		if look(0, false); disk.Calls() != calls {
			t.Error("an idle disk was used")
		}
		free = 20 << 20
		_ = f.Reserve(0, 30<<20)
		look(0, true)
		free = 1 << 20
		_ = f.Reserve(0, 2<<20)
		look(Full, true)
		free = LeastFree
		look(Full, true)
		free = 2 * LeastFree
		look(0, false)
		if left, err := mem.ReadDir("vaults"); err != nil || len(left) > 0 {
			t.Errorf("the tests left %v, %v", left, err)
		}
	})
}

func TestStalls(t *testing.T) {
	var c calls
	stalls := func(bytes int64, looks int) bool {
		defer c.end(c.begin(bytes))
		for range looks {
			c.look()
		}
		return c.stalled.Load()
	}
	if !stalls(0, 10*stallLooks) || !stalls(0, stallLooks+1) {
		t.Error("a call that hangs was missed, or an outage has raised the limit")
	}
	if stalls(0, stallLooks+2) {
		t.Error("a disk that is known to be slow counts as stalled")
	}
	if stalls(1<<30, 10*stallLooks) {
		t.Error("the sync of a large file counts as stalled")
	}
}

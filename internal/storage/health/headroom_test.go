package health_test

import (
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/storage/health"
	"graven/internal/testkit/retentiontest"
)

// smallDisk charges each file for the greatest offset that was written or reserved.
type smallDisk struct {
	fsx.Disk
	mu    sync.Mutex
	free  int64
	files map[string]*charge
}

type charge struct{ bytes, users int64 } // names and open files use it

type smallFile struct {
	fsx.File
	disk *smallDisk
	*charge
}

func (d *smallDisk) Space() (total, free int64) { return 1 << 30, d.free }

func (d *smallDisk) locked(do func() error) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return do()
}

func (d *smallDisk) drop(c *charge) {
	if c == nil {
		return
	}
	c.users--
	if c.users == 0 {
		d.free += c.bytes
	}
}

// name gives a name to the file that has another, or to none.
func (d *smallDisk) name(name, other string, err error) error {
	if err != nil {
		return err
	}
	return d.locked(func() error {
		d.drop(d.files[name])
		d.files[name] = d.files[other]
		if c := d.files[name]; c != nil {
			c.users++
		}
		return nil
	})
}

func (d *smallDisk) Link(old, to string) error { return d.name(to, old, d.Disk.Link(old, to)) }

func (d *smallDisk) Remove(name string) error { return d.name(name, "", d.Disk.Remove(name)) }

func (d *smallDisk) Rename(old, to string) error {
	return d.name(old, "", d.name(to, old, d.Disk.Rename(old, to)))
}

func (d *smallDisk) Open(name string, mode fsx.Mode) (fsx.File, error) {
	f, err := d.Disk.Open(name, mode)
	if err != nil {
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.files[name] == nil {
		d.files[name] = &charge{users: 1}
	}
	d.files[name].users++
	return smallFile{f, d, d.files[name]}, nil
}

func (f smallFile) Reserve(off, n int64) error {
	return f.disk.locked(func() error {
		more := max(0, off+n-f.bytes)
		if more > f.disk.free {
			return fsx.ErrNoSpace
		}
		f.disk.free, f.bytes = f.disk.free-more, f.bytes+more
		return nil
	})
}

func (f smallFile) WriteAt(p []byte, off int64) (int, error) {
	if err := f.Reserve(off, int64(len(p))); err != nil {
		return 0, err
	}
	return f.File.WriteAt(p, off)
}

func (f smallFile) Truncate(size int64) error {
	return f.disk.locked(func() error {
		less := max(0, f.bytes-size)
		f.disk.free, f.bytes = f.disk.free+less, f.bytes-less
		return f.File.Truncate(size)
	})
}

func (f smallFile) Close() error {
	return f.disk.locked(func() error { f.disk.drop(f.charge); return f.File.Close() })
}

// The second round needs the headroom that the first has used up.
func TestDeleteAndDisposeOnAFullDisk(t *testing.T) {
	ctx, clock := t.Context(), retentiontest.NewClock()
	disk := &smallDisk{Disk: fsx.NewMem(), free: 24 << 20, files: map[string]*charge{}}
	monitor := health.New(disk, nil, time.After, health.Period)
	defer monitor.Close()
	f := &retentiontest.Fixture{T: t, Clock: clock}
	host := f.Host()
	host.Disk = monitor.Disk()
	store, err := store.Create(ctx, host, base.CreateOptions{}, base.Options{}, scrub.New)
	f.Must(err)
	defer store.Close()
	f.Vault, err = store.Vault(ctx, "main")
	f.Must(err)
	monitor.KeepHeadroom(4 << 20)
	_, err = retentionadmin.New(f.Vault).SetClass(ctx, retention.Class{Name: "main", Mode: retention.Governance, PruneAfter: retention.Period{Seconds: 1}}, retentiontest.By)
	f.Must(err)
	put := func(i, size int) error {
		_, err := f.TryPut(fmt.Sprint(i), []byte(rand.Text()+strings.Repeat(rand.Text(), size/26)), "", "")
		return err
	}
	for round := range 2 {
		n := untilFull(t, func(i int) error { return put(i, 1<<20) })
		f.Must(disk.locked(func() error { disk.free = 0; return nil })) // another program takes the rest
		for i := range n {
			tx := &vault.Tx{}
			tx.Delete(fmt.Append(nil, i), vault.DeleteOptions{})
			_, err := f.Vault.Commit(ctx, tx)
			f.Must(err)
		}
		if err := put(0, 10); !errors.Is(err, base.ErrFull) {
			t.Errorf("a put may use the headroom: %v", err)
		}
		useUpHalf(t, host.Disk, func() {
			_, err = retentionadmin.New(f.Vault).PlaceHold(ctx, fmt.Sprint("case", round), retention.Scope{Kind: retention.OfKey, Value: "other"}, retentiontest.By)
			f.Must(err)
			clock.Pass(time.Minute)
			r, err := disposal.RetentionOf(f.Vault).Dispose(ctx, retention.DisposeRequest{Change: retentiontest.By})
			if err != nil || len(r.Disposed) < n || len(r.Pending) > 0 {
				t.Fatalf("round %d: %+v, %v", round, r, err)
			}
		})
		f.Must(put(0, 300_000))
	}
}

func untilFull(t *testing.T, write func(i int) error) int {
	t.Helper()
	for i := range 1000 {
		if err := write(i); errors.Is(err, fsx.ErrNoSpace) {
			return i
		} else if err != nil {
			t.Fatal(err)
		}
	}
	t.Fatal("the disk does not fill up")
	return 0
}

// useUpHalf calls do while all the space is taken that any number of deletes could get.
func useUpHalf(t *testing.T, disk fsx.Disk, do func()) {
	t.Helper()
	const name = "vaults/main/deletes"
	file, err := disk.Open(name, fsx.Create)
	if err != nil || disk.Remove(name) != nil {
		t.Fatal(err)
	}
	defer file.Close()
	end := disk.(fsx.Headroom).Borrow(fsx.HalfClaim)
	untilFull(t, func(i int) error { return file.Reserve(0, int64(i)<<12) })
	end()
	do()
}

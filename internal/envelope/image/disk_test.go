package image

import (
	"errors"
	"fmt"
	"io/fs"
	"runtime"
	"strings"
	"testing"

	"graven/internal/storage/fsx"
	"graven/internal/testkit/fsxtest"
	"graven/internal/testkit/simdevice"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t testing.TB, dev Device) *Disk {
	t.Helper()
	d, err := Open(dev, Options{})
	must(t, err)
	return d
}

// fresh returns an empty image with a fixed id.
func fresh(t testing.TB, size int64) (*Disk, *simdevice.Device) {
	t.Helper()
	dev := simdevice.New(size)
	must(t, format(dev, [16]byte([]byte("0123456789abcdef"))))
	return open(t, dev), dev
}

func TestConformance(t *testing.T) {
	newDisk := func(t *testing.T) fsx.Disk {
		d, _ := fresh(t, 16<<20)
		return d
	}
	fsxtest.Disk(t, newDisk)
	fsxtest.Dir(t, newDisk)
}

func wantError(t testing.TB, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("error %v, want %v", err, want)
	}
}

func create(t testing.TB, d fsx.Disk, name string) fsx.File {
	t.Helper()
	f, err := d.Open(name, fsx.Create)
	must(t, err)
	return f
}

func write(t testing.TB, f fsx.File, text string, off int64) {
	t.Helper()
	_, err := f.WriteAt([]byte(text), off)
	must(t, err)
}

func TestSyncCosts(t *testing.T) {
	d, dev := fresh(t, MinSize)
	log, other := create(t, d, "wal"), create(t, d, "log")
	cost := func(what string, want int) {
		t.Helper()
		before := dev.Syncs()
		must(t, log.Sync())
		if got := dev.Syncs() - before; got != want {
			t.Errorf("%s took %d device syncs, want %d", what, got, want)
		}
	}
	write(t, log, strings.Repeat("\x00", 16<<10), 0)
	cost("growing", 2)
	cost("no change", 0)
	for i := range int64(3) {
		write(t, other, "line\n", 5*i)
		write(t, log, "frame", 5000*i)
		cost("an overwrite while another file grows", 1)
	}
}

func TestFullImage(t *testing.T) {
	d, dev := fresh(t, MinSize)
	const reserved = 40 * blockSize
	kept, filler := create(t, d, "kept"), create(t, d, "filler")
	must(t, kept.Reserve(0, reserved))
	used, total := d.Space()
	wantError(t, filler.Reserve(0, total-used+1), fsx.ErrNoSpace)
	if after, _ := d.Space(); after != used {
		t.Fatalf("a refused reservation took %d bytes", after-used)
	}
	write(t, filler, strings.Repeat("x", int(total-used)), 0)
	_, err := filler.WriteAt([]byte("yy"), total-used-1)
	wantError(t, err, fsx.ErrNoSpace)
	if fsxtest.Get(t, d, "filler") != strings.Repeat("x", int(total-used)) {
		t.Fatal("a refused write changed the file")
	}
	names := 0
	for err = nil; err == nil && names < 10000; names++ {
		err = d.Mkdir(fmt.Sprintf("%0200d", names), false)
	}
	wantError(t, err, fsx.ErrNoSpace)
	// With data and journal both full, the reservation holds, in the order that needs most extents.
	for i := range int64(40) {
		write(t, kept, "k", i*2%40*blockSize+i/20*blockSize)
		must(t, kept.Sync())
	}
	must(t, d.Close())

	d = open(t, dev)
	lock, err := d.Lock("kept", "")
	must(t, err)
	must(t, lock.Close())
	must(t, d.Remove("filler"))
	must(t, d.Remove(fmt.Sprintf("%0200d", 0)))
	fsxtest.Put(t, d, "again", strings.Repeat("z", int(total)))
	must(t, d.Close())
}

func TestRemovedFileKeepsSpaceWhileOpen(t *testing.T) {
	d, dev := fresh(t, MinSize)
	f := create(t, d, "f")
	write(t, f, "data", 0)
	must(t, f.Sync())
	must(t, d.Remove("f"))
	must(t, d.SyncDir("."))
	if used, _ := d.Space(); used != blockSize {
		t.Errorf("%d bytes in use while the file is open", used)
	}
	if used, _ := open(t, dev.Cut(simdevice.LoseAll)).Space(); used != 0 {
		t.Errorf("%d bytes in use after a crash", used)
	}
	must(t, f.Close())
	if used, _ := d.Space(); used != 0 {
		t.Errorf("%d bytes in use after Close", used)
	}
}

func TestCutAndExtendKeepsOldLengthIntact(t *testing.T) {
	d, dev := fresh(t, MinSize)
	f := create(t, d, "f")
	write(t, f, "0123456789", 0)
	must(t, f.Sync())
	must(t, f.Truncate(2))
	must(t, f.Truncate(4))
	if got := fsxtest.Get(t, open(t, dev.Cut(simdevice.KeepAll)), "f"); got != "0123456789" && got != "01" && got != "01\x00\x00" {
		t.Errorf("after a crash the file holds %q, which it never held", got)
	}
}

func TestManyNames(t *testing.T) {
	d, dev := fresh(t, 64<<20)
	for i := range 3 * maxChanges { // never synced, and far more than one batch or chunk
		must(t, d.Mkdir(fmt.Sprint("folder-", i), false))
		if i%2 == 1 {
			must(t, d.Remove(fmt.Sprint("folder-", i-1)))
		}
	}
	if len(d.changedNames) > maxChanges {
		t.Errorf("%d changes wait for a commit", len(d.changedNames))
	}
	must(t, d.Close())
	for range 2 { // from batches, then from a snapshot
		if list, err := open(t, dev).ReadDir("."); err != nil || len(list) != 3*maxChanges/2 {
			t.Fatalf("%d names, %v", len(list), err)
		}
	}
}

func TestReadOnly(t *testing.T) {
	d, dev := fresh(t, MinSize)
	fsxtest.Put(t, d, "f", "text")
	must(t, d.Close())
	dev.Watch(func(op simdevice.Op) error {
		t.Errorf("a read-only image issued %+v", op)
		return nil
	})
	d, err := Open(dev, Options{ReadOnly: true})
	must(t, err)
	_, created := d.Open("g", fsx.Create)
	_, opened := d.Open("f", fsx.ReadWrite)
	_, locked := d.Lock("f", "me")
	for _, err := range []error{created, opened, locked, d.Remove("f"), d.Rename("f", "g"), d.Link("f", "g"), d.Mkdir("g", false)} {
		wantError(t, err, fsx.ErrReadOnly)
	}
	must(t, fsx.NewDir(d, nil).Sync("f"))
	if got := fsxtest.Get(t, d, "f"); got != "text" {
		t.Errorf("the file holds %q", got)
	}
	must(t, d.Close())
	_, err = d.Stat("f")
	wantError(t, err, fs.ErrClosed)
}

func TestLimits(t *testing.T) {
	d, dev := fresh(t, MinSize)
	longest := strings.Repeat("n", maxNameBytes)
	wantError(t, d.Mkdir(longest+"n", false), fs.ErrInvalid)
	f := create(t, d, longest)
	write(t, f, "z", maxFileSize-1)
	wantError(t, f.Truncate(maxFileSize+1), fsx.ErrNoSpace)
	must(t, d.Close())
	f, err := open(t, dev).Open(longest, fsx.Read)
	must(t, err)
	p := make([]byte, 2)
	if _, err := f.ReadAt(p, maxFileSize-2); err != nil || string(p) != "\x00z" {
		t.Errorf("the end of the longest file is %q, %v", p, err)
	}
	if got := fsx.NextData(f, 0); got != maxFileSize-blockSize {
		t.Errorf("its data starts at %d", got)
	}
}

func TestDeviceFailureStopsAllWrites(t *testing.T) {
	for failAt := 1; ; failAt++ {
		d, dev := fresh(t, MinSize)
		dir := fsx.NewDir(d, fsx.Rules{{Pattern: "f", Verbs: fsx.Replace}})
		must(t, dir.Replace("f", []byte("old")))
		ops := 0
		dev.Watch(func(simdevice.Op) error {
			if ops++; ops == failAt {
				return fsx.ErrNoSpace // of the file system below a sparse image
			}
			return nil
		})
		err := dir.Replace("f", []byte("new"))
		if ops < failAt {
			must(t, err)
			return
		}
		for _, err := range []error{err, dir.Replace("f", []byte("later")), d.Close()} {
			if !errors.Is(err, fsx.ErrIO) || errors.Is(err, fsx.ErrNoSpace) {
				t.Fatalf("after operation %d failed: %v", failAt, err)
			}
		}
		if ops != failAt {
			t.Fatalf("%d operations followed the failed one", ops-failAt)
		}
		if got := fsxtest.Get(t, open(t, dev.Cut(uint64(failAt))), "f"); got != "old" && got != "new" {
			t.Fatalf("after operation %d failed, the file holds %q", failAt, got)
		}
	}
}

// metadataOnly discards what is written to the data area.
type metadataOnly struct {
	*simdevice.Device
	dataStart int64
}

func (m metadataOnly) WriteAt(p []byte, off int64) (int, error) {
	if off >= m.dataStart {
		return len(p), nil
	}
	return m.Device.WriteAt(p, off)
}

func TestMemoryDoesNotGrowWithData(t *testing.T) {
	d, dev := fresh(t, 1<<40)
	dataStart := d.journal.firstDataBlock() * blockSize
	chunk := make([]byte, 4<<20)
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	d = open(t, metadataOnly{dev, dataStart})
	f := create(t, d, "large")
	for off := int64(0); off < 64<<30; off += int64(len(chunk)) {
		_, err := f.WriteAt(chunk, off)
		must(t, err)
	}
	must(t, f.Sync())
	runtime.GC()
	runtime.ReadMemStats(&after)
	runtime.KeepAlive(chunk)
	grown := int64(after.HeapAlloc) - int64(before.HeapAlloc)
	if extents := len(d.root.children["large"].extents); extents != 1 || grown > 1<<20 {
		t.Errorf("64 GiB take %d extents and %d bytes of memory", extents, grown)
	}
}

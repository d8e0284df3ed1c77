package wal

import (
	"math"
	"slices"
	"testing"

	"graven/internal/storage/fsx"
)

// sparseDisk counts the bytes that are read and the extent that is written. Its files
// report every page of zeros as a hole.
type sparseDisk struct {
	fsx.Disk
	read, written, reserved int64
	batched                 int // calls of SyncBatched
}

type sparseFile struct {
	fsx.File
	disk *sparseDisk
}

func (d *sparseDisk) Open(name string, mode fsx.Mode) (fsx.File, error) {
	f, err := d.Disk.Open(name, mode)
	if err != nil {
		return nil, err
	}
	return sparseFile{f, d}, nil
}

func (f sparseFile) ReadAt(p []byte, off int64) (int, error) {
	f.disk.read += int64(len(p))
	return f.File.ReadAt(p, off)
}

func (f sparseFile) WriteAt(p []byte, off int64) (int, error) {
	f.disk.written = max(f.disk.written, off+int64(len(p)))
	return f.File.WriteAt(p, off)
}

func (f sparseFile) Reserve(off, n int64) error {
	f.disk.reserved = max(f.disk.reserved, off+n)
	return f.File.Reserve(off, n)
}

func (f sparseFile) NextData(off int64) int64 {
	page := make([]byte, pageBytes)
	for at := off - off%pageBytes; ; at += pageBytes {
		n, _ := f.File.ReadAt(page, at)
		if n == 0 {
			return math.MaxInt64
		}
		if slices.Max(page[:n]) > 0 {
			return max(at, off)
		}
	}
}

// TestFillGrowsWithUse checks that the disk space of a file follows its frames, that Reserve
// has taken all the space that Append needs, and that filling spares the earlier frames.
func TestFillGrowsWithUse(t *testing.T) {
	const fileBytes, groups = 1 << 20, 40
	d := &sparseDisk{Disk: fsx.NewMem()}
	size := func(h uint64) int { return int(h*h*37) % 9000 }
	w := start(t, folder(d), options(fileBytes))
	for h := range uint64(groups) {
		g := makeGroup(h, size(h))
		if err := w.Reserve(g.BodyLen()); err != nil {
			t.Fatal(err)
		}
		filled := d.written
		mustPut(t, w, g)
		if d.written != filled || d.reserved != filled {
			t.Fatalf("group %d: %d bytes reserved, %d filled, %d written", h, d.reserved, filled, d.written)
		}
		if _, used := w.Pending(); filled > 2*used+fileBytes/leastStep {
			t.Fatalf("group %d: %d bytes filled for frames of %d", h, filled, used)
		}
	}
	// Release 0.1.0 refuses a shorter file.
	if n := len(content(t, d, "wal-00000000")); n != fileBytes {
		t.Errorf("the file has %d bytes, expected %d", n, fileBytes)
	}
	got, report, err := read(folder(d), options(fileBytes))
	if err != nil || report.Torn != nil || report.Damage != nil || len(got) != groups {
		t.Fatalf("%d groups: %+v, %v", len(got), report, err)
	}
	if err := same(got, size); err != nil {
		t.Error(err)
	}
}

// TestReadSkipsHoles checks that the unused part of a file is not read, and that a frame
// after a hole is still found.
func TestReadSkipsHoles(t *testing.T) {
	const fileBytes = 4 << 20
	d := &sparseDisk{Disk: fsx.NewMem()}
	w := start(t, folder(d), options(fileBytes))
	mustPut(t, w, makeGroup(0, 100))
	from := w.cur.end
	mustPut(t, w, makeGroup(1, 2*searchBytes))
	to := w.cur.end
	mustPut(t, w, makeGroup(2, 100))
	if _, report, err := read(folder(d), options(fileBytes)); err != nil || report.Groups != 3 || d.read > fileBytes/4 {
		t.Fatalf("%d bytes read: %+v, %v", d.read, report, err)
	}

	if _, err := w.cur.f.WriteAt(make([]byte, to-from), from); err != nil {
		t.Fatal(err)
	}
	_, report, err := read(folder(d), options(fileBytes))
	if err != nil || report.Damage == nil || report.Damage.Height != 1 || report.Last != 2 {
		t.Errorf("with a hole in place of group 1: %+v, %v", report, err)
	}
}

func (f sparseFile) SyncBatched() error {
	f.disk.batched++
	return f.Sync()
}

// TestGroupsSyncInBatches checks that no wrapper of the file hides its batched sync.
func TestGroupsSyncInBatches(t *testing.T) {
	d := &sparseDisk{Disk: fsx.NewMem()}
	w := start(t, folder(d), options(small))
	for h := range uint64(3) {
		mustPut(t, w, makeGroup(h, 100))
	}
	if d.batched != 3 {
		t.Errorf("%d batched syncs for 3 groups", d.batched)
	}
}

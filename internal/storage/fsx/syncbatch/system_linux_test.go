package syncbatch

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"unsafe"
)

func TestLinuxStructures(t *testing.T) {
	var c iocb
	var e ioEvent
	got := []uintptr{unsafe.Sizeof(c), unsafe.Offsetof(c.opcode), unsafe.Offsetof(c.fd), unsafe.Sizeof(e), unsafe.Offsetof(e.result)}
	if want := []uintptr{64, 16, 20, 32, 16}; !slices.Equal(got, want) {
		t.Errorf("sizes and offsets %v, expected %v", got, want)
	}
}

// TestLinuxQueue submits real files, and among them a pipe, which cannot be synced.
func TestLinuxQueue(t *testing.T) {
	q, err := Linux{}.NewQueue(1)
	if err != nil {
		t.Skipf("this system has no asynchronous I/O: %v", err)
	}
	if err := q.Close(); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	var fds []int
	for i := range 5 {
		f, err := os.Create(filepath.Join(dir, strconv.Itoa(i)))
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		_, err = f.WriteString("frame")
		if err = errors.Join(err, Linux{}.StartWriteback(int(f.Fd()))); err != nil {
			t.Fatal(err)
		}
		fds = append(fds, int(f.Fd()))
	}
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()
	pipe := int(w.Fd())

	b := New(Linux{})
	got := runBatch(b, fds...)
	if errors.Is(got[0], errNotSubmitted) {
		t.Skipf("this system has no asynchronous syncs; closing: %v", b.Close())
	}
	if err := errors.Join(got...); err != nil {
		t.Error(err)
	}
	got = runBatch(b, fds[0], fds[1], pipe, fds[2])
	if want := []error{nil, nil, errNotSubmitted, errNotSubmitted}; !slices.Equal(got, want) {
		t.Errorf("with a pipe: got %v, expected %v", got, want)
	}
	if first, second := b.Sync(fds[0]), b.Sync(pipe); first != nil || second == nil {
		t.Errorf("a file: %v; a pipe: %v", first, second)
	}
	if err := b.Close(); err != nil {
		t.Error(err)
	}
}

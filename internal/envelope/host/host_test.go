package host_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/envelope/host"
	"graven/internal/envelope/port"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/fsxtest"
)

func diskOf(t testing.TB, call port.Call) fsx.Disk {
	t.Helper()
	disk, err := port.NewDisk(call)
	must(t, err)
	return disk
}

// overStream puts the byte encoding between a guest and its host.
func overStream(t *testing.T, call port.Call) port.Call {
	near, far := net.Pipe()
	served := make(chan error)
	go func() { served <- port.Serve(far, call) }()
	t.Cleanup(func() { must(t, errors.Join(near.Close(), <-served)) })
	return port.Dial(near)
}

func TestConformance(t *testing.T) {
	for _, stream := range []bool{false, true} {
		newDisk := func(t *testing.T) fsx.Disk {
			call := host.NewUnguarded(fsx.NewMem(), host.Options{}).Call
			if stream {
				call = overStream(t, call)
			}
			return diskOf(t, call)
		}
		t.Run(fmt.Sprint("stream=", stream), func(t *testing.T) {
			fsxtest.Disk(t, newDisk)
			fsxtest.Dir(t, newDisk)
		})
	}
}

// stalledDisk has files whose syncs wait to be released.
type stalledDisk struct {
	fsx.Disk
	fsx.File
	entered, release chan struct{}
	closed           bool
}

func (d *stalledDisk) Open(name string, mode fsx.Mode) (_ fsx.File, err error) {
	d.File, err = d.Disk.Open(name, mode)
	return d, err
}

func (d *stalledDisk) Close() error { d.closed = true; return d.File.Close() }

func (d *stalledDisk) Sync() error {
	close(d.entered)
	if <-d.release; d.closed {
		return fs.ErrClosed
	}
	return d.File.Sync()
}

func TestSyncHoldsUpOnlyItsClose(t *testing.T) {
	stalled := &stalledDisk{Disk: fsx.NewMem(), entered: make(chan struct{}), release: make(chan struct{})}
	f, err := diskOf(t, host.NewUnguarded(stalled, host.Options{}).Call).Open("file", fsx.Create)
	must(t, err)
	ended := make(chan error)
	go func() { ended <- f.Sync() }()
	<-stalled.entered
	_, err = f.WriteAt([]byte("during the sync"), 0)
	must(t, err)
	go func() { ended <- f.Close() }()
	time.AfterFunc(20*time.Millisecond, func() { close(stalled.release) }) // time for a close that does not wait
	must(t, errors.Join(<-ended, <-ended))
}

func TestLargeTransfersAreSplit(t *testing.T) {
	mem := fsx.NewMem()
	for i := range 700 {
		fsxtest.Put(t, mem, fmt.Sprintf("%0200d", i), "")
	}
	h := host.NewUnguarded(mem, host.Options{})
	calls := map[port.Op]int{}
	disk := diskOf(t, func(op port.Op, a, b int64, in, out []byte) int64 {
		calls[op]++
		return h.Call(op, a, b, in, out)
	})
	want, err := mem.ReadDir(".")
	must(t, err)
	if got, err := disk.ReadDir("."); err != nil || !slices.Equal(got, want) || calls[port.OpList] != 4 {
		t.Errorf("listed %d of %d names in %d messages: %v", len(got), len(want), calls[port.OpList], err)
	}
	content := strings.Repeat("abc", port.MaxData)
	fsxtest.Put(t, disk, "large", content)
	if fsxtest.Get(t, disk, "large") != content || calls[port.OpWrite] != 3 || calls[port.OpRead] != 3 {
		t.Errorf("the content differs, or took too many messages: %v", calls)
	}
}

func TestHandles(t *testing.T) {
	mem := fsx.NewMem()
	fsxtest.Put(t, mem, "f", "content")
	h := host.NewUnguarded(mem, host.Options{MaxHandles: 2})
	open := func(rights port.Rights) int64 {
		return h.Call(port.OpOpen, int64(rights), port.Existing, []byte("f"), nil)
	}
	uses := []struct {
		op      port.Op
		right   port.Rights
		in, out []byte
	}{
		{port.OpRead, port.RightRead, nil, make([]byte, 1)},
		{port.OpSize, port.RightRead, nil, nil},
		{port.OpWrite, port.RightWrite, []byte("x"), nil},
		{port.OpReserve, port.RightWrite, make([]byte, 8), nil},
		{port.OpTruncate, port.RightTruncate, nil, nil},
		{port.OpSync, port.RightSync, nil, nil},
	}
	lock := h.Call(port.OpLock, 0, 0, []byte("lock\x00"), nil)
	for rights := range port.AllRights + 1 {
		handle := open(rights)
		if got := port.Errno(open(rights)); got != port.ErrTooManyFiles {
			t.Fatalf("a third handle: %v", got)
		}
		for _, u := range uses {
			got := h.Call(u.op, handle, 0, u.in, u.out)
			if allowed := rights&u.right != 0; allowed && got < 0 || !allowed && port.Errno(got) != port.ErrRights {
				t.Errorf("%v with rights %04b: %d", u.op, rights, got)
			}
			if got := port.Errno(h.Call(u.op, lock, 0, u.in, u.out)); got != port.ErrRights {
				t.Errorf("%v on a lock: %v", u.op, got)
			}
			if got := port.Errno(h.Call(u.op, handle+1, 0, u.in, u.out)); got != port.ErrHandle {
				t.Errorf("%v on a handle that was not given out: %v", u.op, got)
			}
		}
		if h.Call(port.OpClose, handle, 0, nil, nil) != 0 || port.Errno(h.Call(port.OpClose, handle, 0, nil, nil)) != port.ErrHandle {
			t.Error("a handle must close exactly once")
		}
	}
	must(t, h.Close())
	if open(port.RightRead) >= 0 {
		t.Error("a closed host opened a file")
	}
	_, err := mem.Lock("lock", "")
	must(t, err)
}

func TestOversizedMessages(t *testing.T) {
	h := host.NewUnguarded(fsx.NewMem(), host.Options{})
	handle := h.Call(port.OpOpen, int64(port.AllRights), port.Create, []byte("f"), nil)
	large := bytes.Repeat([]byte("x"), port.MaxData+1)
	if h.Call(port.OpWrite, handle, 0, large, nil) != int64(port.ErrMessage) || h.Call(port.OpRead, handle, 0, nil, large) != int64(port.ErrMessage) {
		t.Error("a buffer over the limit was accepted")
	}
	if got := port.Errno(h.Call(port.OpRemove, 0, 0, large[:port.MaxName+1], nil)); !errors.Is(got, fs.ErrInvalid) {
		t.Errorf("a name over the limit: %v", got)
	}
}

func TestKindsOfDisks(t *testing.T) {
	mem := fsx.NewMem()
	disk := diskOf(t, host.New(fsxtest.WithoutLinks(mem), host.Options{}).Call)
	if _, err := disk.Lock("lock", ""); !errors.Is(err, fsx.ErrNoLinks) {
		t.Errorf("lock on a disk without hard links: %v", err)
	}
	if copies, _, err := disk.(fsx.CopyOnWriter).CopyOnWrite("."); copies || err != nil {
		t.Errorf("an ordinary disk: copy-on-write %t, %v", copies, err)
	}
	disk = diskOf(t, host.New(fsxtest.CopyOnWrite(mem), host.Options{}).Call)
	if copies, free, err := disk.(fsx.CopyOnWriter).CopyOnWrite("."); !copies || free != fsxtest.Plenty || err != nil {
		t.Errorf("a copy-on-write disk: %t, %d bytes free, %v", copies, free, err)
	}
}

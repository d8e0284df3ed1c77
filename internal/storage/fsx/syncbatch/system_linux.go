package syncbatch

import (
	"errors"
	"fmt"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Linux is the System of Linux. Its queues are contexts of io_setup(2), which take syncs
// since Linux 4.18.
type Linux struct{}

// StartWriteback implements System with sync_file_range(2). It passes none of the flags that
// wait, because those would consume a write error that the sync must report.
func (Linux) StartWriteback(fd int) error {
	err := unix.SyncFileRange(fd, 0, 0, unix.SYNC_FILE_RANGE_WRITE)
	if errors.Is(err, unix.EIO) || errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) {
		return err
	}
	return nil // the call may be unknown or filtered; the sync then writes the pages
}

// Sync implements System with fdatasync(2).
func (Linux) Sync(fd int) error {
	for {
		if err := unix.Fdatasync(fd); !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}

// NewQueue implements System.
func (Linux) NewQueue(capacity int) (Queue, error) {
	q := &aioQueue{requests: make([]iocb, capacity), pointers: make([]*iocb, capacity), events: make([]ioEvent, capacity)}
	if _, _, errno := unix.Syscall(unix.SYS_IO_SETUP, uintptr(capacity), uintptr(unsafe.Pointer(&q.context)), 0); errno != 0 {
		return nil, fmt.Errorf("io_setup: %w", errno)
	}
	return q, nil
}

// iocb is the structure of that name in io_submit(2). A sync requires the unnamed fields to be zero.
type iocb struct {
	data   uint64
	_      [2]uint32
	opcode uint16
	_      int16
	fd     uint32
	_      [5]uint64
}

// ioEvent is struct io_event of linux/aio_abi.h.
type ioEvent struct {
	data   uint64
	_      uint64
	result int64 // 0, or a negated errno
	_      int64
}

const (
	// cmdFdsync is IOCB_CMD_FDSYNC, the asynchronous form of fdatasync(2).
	cmdFdsync = 3
	// patience is how long a finished sync may wait for the rest of its batch. Waking for each
	// result would cost a context switch each, and waiting for all would let one slow file
	// delay the others.
	patience = 500 * time.Microsecond
)

type aioQueue struct {
	context  uintptr
	requests []iocb
	pointers []*iocb
	events   []ioEvent
}

func (q *aioQueue) Submit(fds []int) int {
	for i, fd := range fds {
		q.requests[i] = iocb{data: uint64(i), opcode: cmdFdsync, fd: uint32(fd)}
		q.pointers[i] = &q.requests[i]
	}
	n, _, errno := unix.Syscall(unix.SYS_IO_SUBMIT, q.context, uintptr(len(fds)), uintptr(unsafe.Pointer(&q.pointers[0])))
	if errno != 0 {
		return 0 // an error means that not even the first was queued
	}
	return int(n)
}

func (q *aioQueue) Wait(n int, done func(i int, err error)) error {
	timeout := unix.NsecToTimespec(patience.Nanoseconds())
	for atLeast, limit := n, &timeout; n > 0; {
		got, _, errno := unix.Syscall6(unix.SYS_IO_GETEVENTS, q.context, uintptr(atLeast), uintptr(n), uintptr(unsafe.Pointer(&q.events[0])), uintptr(unsafe.Pointer(limit)), 0)
		if errno == unix.EINTR {
			continue
		}
		if errno != 0 {
			return fmt.Errorf("io_getevents: %w", errno)
		}
		for _, e := range q.events[:got] {
			var err error
			if e.result != 0 {
				err = unix.Errno(-e.result)
			}
			done(int(e.data), err)
		}
		n -= int(got)
		atLeast, limit = n, &timeout
		if got == 0 { // a slow device: sleep until something ends
			atLeast, limit = 1, nil
		}
	}
	return nil
}

func (q *aioQueue) Close() error {
	if _, _, errno := unix.Syscall(unix.SYS_IO_DESTROY, q.context, 0, 0); errno != 0 {
		return fmt.Errorf("io_destroy: %w", errno)
	}
	return nil
}

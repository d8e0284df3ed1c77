//go:build linux || darwin || freebsd

package envelope

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"graven/internal/envelope/wire"
)

// maxPolling is how long after a reply the worker may poll for the next request instead of sleeping.
// Waking a thread on an idle core takes about as long as a quick caller does.
const maxPolling = 150 * time.Microsecond

// maxRoom is the largest batch whose memory is used again, in bytes.
const maxRoom = 1 << 20

// inbox is the worker's standard input, with a way to interrupt a wait for it. Only wake may be called concurrently.
type inbox struct {
	parent *bufio.Reader
	bell   [2]int // a pipe, whose ends do not block
	room   []byte // memory for the next batch

	lastReply time.Time
	quick     bool // the last request came within maxPolling of a reply
	spareCore bool // the parent can run while the worker polls
}

func newInbox(parent *bufio.Reader) (*inbox, error) {
	in := &inbox{parent: parent, spareCore: runtime.NumCPU() > 1}
	if err := unix.Pipe(in.bell[:]); err != nil {
		return nil, fmt.Errorf("creating a pipe: %w", err)
	}
	return in, errors.Join(unix.SetNonblock(in.bell[0], true), unix.SetNonblock(in.bell[1], true))
}

func (in *inbox) wake() { _, _ = unix.Write(in.bell[1], []byte{0}) } // a full pipe wakes too

func (in *inbox) replied() { in.lastReply = time.Now() }

// next returns all batches that have arrived, as one, or nothing if none arrives in time.
// The result is valid until the next call.
func (in *inbox) next(wait time.Duration) ([]byte, error) {
	if in.parent.Buffered() == 0 {
		if ready, err := in.await(wait); !ready {
			return nil, err
		}
	}
	in.quick = time.Since(in.lastReply) < maxPolling
	batch, err := appendParcel(in.room, in.parent)
	for err == nil && in.parent.Buffered() > 0 {
		batch, err = appendParcel(batch, in.parent)
	}
	if cap(batch) <= maxRoom {
		in.room = batch[:0]
	}
	return batch, err
}

// await waits for input on this thread, which is quicker than waking another goroutine.
func (in *inbox) await(wait time.Duration) (ready bool, err error) {
	ends := []unix.PollFd{{Fd: 0, Events: unix.POLLIN}, {Fd: int32(in.bell[0]), Events: unix.POLLIN}}
	events := 0
	for events == 0 && wait > 0 && in.quick && in.spareCore && time.Since(in.lastReply) < maxPolling {
		events, err = unix.Poll(ends, 0)
	}
	if events == 0 {
		_, err = unix.Poll(ends, int(min(wait, time.Minute).Milliseconds()))
	}
	if err != nil && !errors.Is(err, unix.EINTR) {
		return false, err
	}
	if ends[1].Revents != 0 {
		_, _ = unix.Read(in.bell[0], make([]byte, wire.MaxCalls)) // what is left ends the next wait
	}
	return ends[0].Revents != 0, nil
}

func appendParcel(to []byte, parent io.Reader) ([]byte, error) {
	var head [4]byte
	_, err := io.ReadFull(parent, head[:])
	if err == nil {
		had, length := len(to), int(binary.BigEndian.Uint32(head[:]))
		to = slices.Grow(to, length)[:had+length]
		_, err = io.ReadFull(parent, to[had:])
	}
	if err != nil {
		return nil, fmt.Errorf("reading from the parent process: %w", err)
	}
	return to, nil
}

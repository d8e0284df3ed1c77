//go:build sel4

package qemu

import (
	"encoding/binary"
	"io"
	"net/http"
	"testing"

	"graven/internal/envelope/port"
	"graven/internal/storage/fsx"
)

func TestMisbehavingEngine(t *testing.T) {
	m := newMachine(t, rogueImage, "512M")
	m.boot(t)
	s := m.serve(t)
	must(t, s.put("report", report))
	s.stop(t)
	t.Run("memory", func(t *testing.T) { checkMemory(t, m) })
	t.Run("drivers", func(t *testing.T) { checkDrivers(t, m) })
	t.Run("calls", func(t *testing.T) { checkCalls(t, m) })
	t.Run("console", func(t *testing.T) { checkConsoleNames(t, m) })
	t.Run("forks", func(t *testing.T) { checkForks(t, m) })
	t.Run("restarts", func(t *testing.T) { checkRestarts(t, m) })
	t.Run("sealed data", func(t *testing.T) { checkSealedData(t, m) })
	m.audit(t, m.serve(t))
}

func checkRestarts(t *testing.T, m *machine) {
	s := m.serve(t, "--timeout", "20s")
	for how, reason := range map[string]string{"crash": "the engine was stopped by an exception", "hang": "did not answer within 20s"} {
		must(t, s.put("before/"+how, how))
		refused(t, s.put("misbehave/"+how, ""), http.StatusGatewayTimeout, reason, "send the transaction again")
		s.Await(t, s.fetchCheckpoint)
		must(t, s.put("after/"+how, how))
		s.checkValues(t)
		mentions(t, s.Logged(), reason)
	}
	s.stop(t)
}

// The domains of lib/domain.h.
const (
	board = iota
	entropy
	storeDisk
	keyDisk
	serial
	supervisor
	signer
	storage
)

// The labels and sizes of lib/domain.h.
const (
	serviceOpen   = 1
	serviceSign   = 2
	serviceVerify = 3
	serviceFound  = 4
	diskSize      = 16
	diskRead      = 17
	streamDiscard = 34
	boardPrint    = 64
	portLabel     = 256

	windowBytes = 64 << 10
	callWords   = 4
)

// The actions of testdata/rogue.c.
const (
	actionCall = iota
	actionLoad
	actionStore
	actionRawCall
)

// order is struct order of testdata/rogue.c, after the frame's length.
type order struct {
	action, target, label, inLen, outLen uint32
	a, b                                 int64
}

// rogue is the engine's domain while it obeys a test.
type rogue struct {
	channel
	t *testing.T
}

// takeOver holds the channel until the test ends.
func (m *machine) takeOver(t *testing.T) rogue {
	t.Helper()
	r := rogue{m.openVault(t), t}
	send(t, r, make([]byte, 4))
	r.result()
	return r
}

func (r rogue) give(o order, in []byte) {
	length := binary.BigEndian.AppendUint32(nil, uint32(binary.Size(o)+len(in)))
	frame, err := binary.Append(length, binary.LittleEndian, o)
	must(r.t, err)
	send(r.t, r, append(frame, in...))
}

func (r rogue) result() (result int64) {
	r.t.Helper()
	must(r.t, binary.Read(r, binary.LittleEndian, &result))
	return result
}

func (r rogue) do(o order) int64 {
	r.t.Helper()
	r.give(o, nil)
	return r.result()
}

func (r rogue) call(target, label uint32, a, b int64, in, out []byte) int64 {
	r.t.Helper()
	r.give(order{actionCall, target, label, uint32(len(in)), uint32(len(out)), a, b}, in)
	result := r.result()
	_, err := io.ReadFull(r, out[:min(max(result, 0), int64(len(out)))])
	must(r.t, err)
	return result
}

// disk returns the store with all that an engine may do. It takes the lock, so that no change is refused for lack of it.
func (r rogue) disk() fsx.Disk {
	if result := r.call(storage, serviceOpen, 0, 0, nil, nil); result != 0 {
		r.t.Fatalf("opening the store returned %d", result)
	}
	disk, err := port.NewDisk(func(op port.Op, a, b int64, in, out []byte) int64 {
		return r.call(storage, portLabel+uint32(op), a, b, in, out)
	})
	must(r.t, err)
	_, err = disk.Lock("lock", "rogue")
	must(r.t, err)
	return fsx.Under(disk, "vaults/main")
}

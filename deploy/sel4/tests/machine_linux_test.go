package tests

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"math/rand/v2"
	"strconv"
	"testing"

	"graven/deploy/sel4/internal/services"
)

// The kinds of events of testdata/supervisor_main.c.
const (
	interrupt uint32 = iota
	fault
	callPending
	callRead
	callWrite
	callEnd
	callOther
)

var errIdle = errors.New("the appliance has nothing to send, and its engine is not runnable")

// machine is the real supervisor between a simulated serial driver and an engine that echoes its requests.
// Read and Write are the server's end of the channel. Only the seed decides how bytes are split and when the engine
// runs, and a Read that would block forever returns errIdle.
type machine struct {
	t       *testing.T
	random  *rand.Rand
	events  io.Writer
	effects io.Reader

	piece   int    // the most bytes that move at once
	sending []byte // what the driver has taken, and the server has not read
	lag     uint32 // how many writes of the next event the driver refuses, although all is read

	running  bool
	hung     bool // the engine makes no calls by itself
	asleep   bool // the engine waits for a notification
	restarts int
	replies  []byte // what the engine has read and not written
}

func boot(t *testing.T, program string, inboxBytes int, seed uint64) *machine {
	cmd := sanitized(t, program, strconv.Itoa(inboxBytes))
	in, err := cmd.StdinPipe()
	must(t, err)
	out, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() { must(t, errors.Join(in.Close(), cmd.Wait())) })
	return &machine{t: t, random: rand.New(rand.NewPCG(seed, 0)), events: in, effects: bufio.NewReader(out), piece: services.Window}
}

// event runs the supervisor once, and returns the result and the output of a call.
func (m *machine) event(kind uint32, in []byte, outLen int) (result int, out []byte) {
	refusals := m.lag
	m.lag = 0
	if len(m.sending) > 0 {
		refusals = math.MaxUint32
	}
	head, err := binary.Append(nil, binary.NativeEndian, []uint32{kind, uint32(len(in)), uint32(outLen), refusals})
	must(m.t, err)
	_, err = m.events.Write(append(head, in...))
	must(m.t, err)
	var e struct {
		Result, SentLen                         int32
		Running, Restarted, Notified, Discarded bool
	}
	must(m.t, binary.Read(m.effects, binary.NativeEndian, &e))
	if kind == callRead {
		out = m.output(e.Result)
	}
	if e.Discarded {
		m.sending = nil
	}
	m.sending = append(m.sending, m.output(e.SentLen)...)
	if e.Restarted {
		m.restarts++
		m.replies = nil
	}
	m.running, m.asleep = e.Running, m.asleep && !e.Notified && !e.Restarted
	return int(e.Result), out
}

func (m *machine) output(length int32) []byte {
	b := make([]byte, length)
	_, err := io.ReadFull(m.effects, b)
	must(m.t, err)
	return b
}

// part returns a prefix, which is empty only if b is.
func (m *machine) part(b []byte) []byte { return b[:min(len(b), 1+m.random.IntN(m.piece))] }

// step lets the engine make one call, and reports whether it could.
func (m *machine) step() bool {
	if !m.running || m.hung || m.asleep {
		return false
	}
	var moved int
	if len(m.replies) > 0 {
		moved, _ = m.event(callWrite, m.part(m.replies), 0)
		m.replies = m.replies[moved:]
	} else {
		limit := 1 + m.random.IntN(m.piece)
		moved, m.replies = m.event(callRead, nil, limit)
		if moved > limit {
			m.t.Fatalf("the engine asked for %d bytes, and got %d", limit, moved)
		}
	}
	m.asleep = moved == 0
	return true
}

func (m *machine) someSteps() {
	for range m.random.IntN(8) {
		m.step()
	}
}

func (m *machine) send(p []byte) {
	for len(p) > 0 {
		part := m.part(p)
		m.event(interrupt, part, 0)
		p = p[len(part):]
		m.someSteps()
	}
}

func (m *machine) Write(p []byte) (int, error) {
	m.send(p)
	return len(p), nil
}

func (m *machine) Read(p []byte) (int, error) {
	for len(m.sending) == 0 {
		if !m.step() {
			return 0, errIdle
		}
	}
	n := copy(p, m.part(m.sending))
	m.sending = m.sending[n:]
	finished := len(m.sending) == 0
	m.someSteps() // the engine may find the driver free before the interrupt arrives
	if finished {
		m.event(interrupt, nil, 0)
	}
	return n, nil
}

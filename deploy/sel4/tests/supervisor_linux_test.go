package tests

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"graven/deploy/sel4/internal/services"
	"graven/internal/envelope/link"
	"graven/internal/envelope/port"
	"graven/internal/envelope/wire"
	"graven/internal/testkit/tally"
)

// smallInbox is prime, so frames wrap around at every offset.
const smallInbox, largeInbox = 61, 1 << 20

func testSupervisor(t *testing.T, program string) {
	for _, c := range []struct {
		name  string
		inbox int
		run   func(*testing.T, *machine)
	}{
		{"vectors", largeInbox, vectors},
		{"any split", smallInbox, anySplit},
		{"whole frames", largeInbox, wholeFrames},
		{"slow channel", largeInbox, slowChannel},
		{"leftovers", largeInbox, leftovers},
		{"overflow", smallInbox, overflow},
		{"malformed input", smallInbox, malformedInput},
		{"full outbox", smallInbox, fullOutbox},
		{"driver finishes during a call", smallInbox, finishDuringCall},
		{"hostile engine", smallInbox, hostileEngine},
	} {
		for seed := range tally.Seeds(tally.RareCases(1, 2, 30, 300)) {
			t.Run(fmt.Sprintf("%s, seed %d", c.name, seed), func(t *testing.T) { c.run(t, boot(t, program, c.inbox, uint64(seed))) })
		}
	}
}

// noise returns bytes of which many have a meaning on the channel.
func (m *machine) noise(length int) []byte {
	words := []string{"\xfe", "\xfe", "\x00", "\n", "\xfestart x\n", "\xfeended x\n"}
	var b []byte
	for len(b) < length {
		if i := m.random.IntN(2 * len(words)); i < len(words) {
			b = append(b, words[i]...)
		} else {
			b = append(b, byte(m.random.Uint32()))
		}
	}
	return b[:length]
}

// frame returns a frame of so many bytes, including its length field.
func (m *machine) frame(size int) []byte { return append(lengthField(size), m.noise(size-4)...) }

func lengthField(size int) []byte { return binary.BigEndian.AppendUint32(nil, uint32(size-4)) }

func start(t *testing.T, m *machine) *link.Run {
	t.Helper()
	before := m.restarts
	run, err := link.Start(m, fmt.Sprint("nonce", before))
	must(t, err)
	if m.restarts != before+1 {
		t.Fatalf("the engine was restarted %d times, expected once", m.restarts-before)
	}
	return run
}

func write(t *testing.T, run *link.Run, b []byte) {
	t.Helper()
	_, err := run.Write(b)
	must(t, err)
}

// expectReplies reads all that the appliance sends, and returns the text of the error after it.
func expectReplies(t *testing.T, from io.Reader, expected []byte, end error) string {
	t.Helper()
	actual, err := io.ReadAll(from)
	if !bytes.Equal(actual, expected) || !errors.Is(err, end) {
		t.Fatalf("read %d bytes, %.80q: %v\nexpected %d bytes, %.80q: %v", len(actual), actual, err, len(expected), expected, end)
	}
	return err.Error()
}

func expectEcho(t *testing.T, run *link.Run, frames []byte) {
	t.Helper()
	write(t, run, frames)
	expectReplies(t, run, frames, errIdle)
}

// expectEnd checks that the run ends once, after the replies, and that the next run works.
func expectEnd(t *testing.T, m *machine, run *link.Run, replies []byte, reason string) {
	t.Helper()
	if m.running {
		t.Fatalf("the engine still runs, expected the end %q", reason)
	}
	if actual := expectReplies(t, run, replies, link.ErrEnded); !strings.Contains(actual, reason) {
		t.Fatalf("%s, expected %q", actual, reason)
	}
	m.send(append(make([]byte, 2*smallInbox), "\xfeunknown\n"...))
	expectReplies(t, m, nil, errIdle)
	m.hung = false
	expectEcho(t, start(t, m), m.frame(smallInbox))
}

func vectors(t *testing.T, m *machine) {
	var runs []map[string]string
	must(t, json.Unmarshal([]byte(source(t, "../../testdata/format/link/runs.json")), &runs))
	if len(runs) == 0 {
		t.Fatal("there are no vectors")
	}
	m.hung, m.piece = true, 16
	for _, run := range runs {
		field := func(name string) []byte {
			b, err := hex.DecodeString(run[name])
			must(t, err)
			return b
		}
		m.send(field("to_appliance"))
		if _, requests := m.event(callRead, nil, services.Window); !bytes.Equal(requests, field("requests")) {
			t.Fatalf("%s: the engine got %x, expected %s", run["name"], requests, run["requests"])
		}
		m.event(callWrite, field("replies"), 0)
		if run["reason"] != "" {
			m.event(callEnd, []byte(run["reason"]), 0)
		}
		expectReplies(t, m, field("to_server"), errIdle)
	}
}

func anySplit(t *testing.T, m *machine) {
	run := start(t, m)
	for i := range 60 {
		m.piece = 1 + i%20
		expectEcho(t, run, append(m.frame(4+m.random.IntN(27)), m.frame(4+m.random.IntN(28))...))
	}
}

func wholeFrames(t *testing.T, m *machine) {
	m.hung = true
	run, whole := start(t, m), 0
	for _, size := range []int{4, 5, 4 + 0xfe, 4, 4 + 0x100} {
		for i, c := range m.frame(size) {
			write(t, run, []byte{c})
			if i == size-1 {
				whole += size
			}
			if pending, _ := m.event(callPending, nil, 0); pending != whole {
				t.Fatalf("after byte %d of a frame of %d, %d bytes are pending, expected %d", i, size, pending, whole)
			}
		}
	}
	write(t, run, m.frame(9)[:8])
	if given, _ := m.event(callRead, nil, services.Window); given != whole {
		t.Fatalf("the engine got %d bytes, expected %d", given, whole)
	}
}

// The engine has no request left to be notified of, so only the space in the outbox can wake it.
func slowChannel(t *testing.T, m *machine) {
	run := start(t, m)
	expectEcho(t, run, append(m.frame(largeInbox/2), m.frame(largeInbox/4)...))
	replies := m.noise(10 * services.Window)
	m.replies, m.asleep = replies, false
	expectReplies(t, run, replies, errIdle)
}

func leftovers(t *testing.T, m *machine) {
	m.send([]byte("\x00\x00\x00\x01a\xfeunknown\n\xfe\xfe" + strings.Repeat("x", 3000)))
	if m.running || len(m.sending) > 0 {
		t.Fatalf("before a start, the engine runs (%t) or the appliance sends %q", m.running, m.sending)
	}
	const killedServer = "\xfestart old\n\x00\x00\x00\x03a\xfe\x00b\x00\x00\x00\x01c"
	for cut := range len(killedServer) + 1 {
		m.piece = 1 + m.random.IntN(50)
		m.send([]byte(killedServer[:cut]))
		expectEcho(t, start(t, m), m.frame(20))
		m.send(m.noise(m.random.IntN(100)))
		expectEcho(t, start(t, m), m.frame(20))
	}
}

func overflow(t *testing.T, m *machine) {
	run := start(t, m)
	expectEcho(t, run, m.frame(10))
	expectEcho(t, run, m.frame(smallInbox))
	m.hung = true
	write(t, run, append(m.frame(smallInbox), 0))
	expectEnd(t, m, run, nil, "more requests were sent ahead")
}

func malformedInput(t *testing.T, m *machine) {
	m.piece = 9
	for _, c := range [][2]string{
		{string(lengthField(wire.MaxFrame + 1)), "a frame announces"},
		{"\xff\xff\xff\xff", "a frame announces"},
		{"\xfestart\n", "unknown notice"},
		{"\xfe\n", "unknown notice"},
		{"\xfex\x00\n", "unknown notice"},
		{"\xfe\xfe", "unfinished notice"},
	} {
		run := start(t, m)
		m.send([]byte(c[0]))
		expectEnd(t, m, run, nil, c[1])
	}
	run := start(t, m)
	write(t, run, lengthField(wire.MaxFrame))
	expectReplies(t, run, nil, errIdle)
}

// fillOutbox writes replies until the supervisor takes no more, and returns them. Each escape takes two bytes.
func fillOutbox(m *machine, plainBytes int) (taken []byte) {
	replies := append(make([]byte, plainBytes), bytes.Repeat([]byte{0xfe}, services.Window-plainBytes)...)
	for range 10 {
		n, _ := m.event(callWrite, replies, 0)
		if n == 0 {
			return taken
		}
		taken = append(taken, replies[:n]...)
	}
	m.t.Fatalf("the supervisor took %d bytes that the server did not read", len(taken))
	return nil
}

func fullOutbox(t *testing.T, m *machine) {
	for plainBytes := range 2 {
		run := start(t, m)
		replies := fillOutbox(m, plainBytes)
		m.event(callEnd, bytes.Repeat([]byte("r"), services.Window), 0)
		expectEnd(t, m, run, replies, strings.Repeat("r", 511))
	}
	fillOutbox(m, 0)
	m.send([]byte("\xfestart next\n"))
	expectReplies(t, m, []byte("\xfestarted 1 next\n"), errIdle)
}

func finishDuringCall(t *testing.T, m *machine) {
	for lag := range uint32(3) {
		start(t, m)
		fillOutbox(m, 0)
		m.sending, m.lag = nil, lag
		m.replies, m.asleep = []byte("last"), false
		m.step()
		m.event(interrupt, nil, 0)
		if sent, err := io.ReadAll(m); !bytes.HasSuffix(sent, []byte("last")) {
			t.Fatalf("after %d refused writes, the last reply is missing: %v", lag, err)
		}
	}
}

func hostileEngine(t *testing.T, m *machine) {
	run := start(t, m)
	if result, _ := m.event(callOther, nil, 0); result != int(port.ErrMessage) {
		t.Errorf("a call that is meant for the driver returned %d", result)
	}
	m.event(callEnd, []byte("a\x00\n\xfestarted 1 x\n"), 0)
	expectEnd(t, m, run, nil, "a???started 1 x?")

	run = start(t, m)
	m.event(fault, nil, 0)
	expectEnd(t, m, run, nil, "stopped by a memory fault at 0xfedcba9876543210")
}

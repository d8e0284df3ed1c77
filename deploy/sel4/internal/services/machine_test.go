package services

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/envelope/guest"
	"graven/internal/envelope/image"
	"graven/internal/envelope/port"
	"graven/internal/envelope/wire"
	"graven/internal/format/proof"
	"graven/internal/testkit/simdevice"
)

const (
	origin     = "example.com/appliance"
	storeBytes = 16 << 20
	keyBytes   = 4 << 20
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func formatted(size int64) *simdevice.Device {
	d := simdevice.New(size)
	must(0, image.Format(d, true))
	return d
}

func clone(d *simdevice.Device) *simdevice.Device { return d.Cut(simdevice.KeepAll) }

// drive answers as deploy/sel4/domains/disk.c does. A nil device is a driver that has halted.
func drive(t *testing.T, d *simdevice.Device, m Message) int64 {
	var err error
	switch length := len(m.In) + len(m.Out); {
	case d == nil:
		err = port.ErrIO
	case m.Label == LabelDiskSize:
		return d.Size()
	case m.Label == LabelDiskFlush:
		err = d.Sync()
	case m.A%512 != 0, length%512 != 0, length == 0, length > Window:
		t.Errorf("the driver was asked for %d bytes at offset %d", length, m.A)
		return malformed
	case m.Label == LabelDiskRead:
		_, err = d.ReadAt(m.Out, m.A)
	case m.Label == LabelDiskWrite:
		_, err = d.WriteAt(m.In, m.A)
	default:
		t.Errorf("the driver got the label %d", m.Label)
	}
	if err != nil {
		return int64(port.ErrIO)
	}
	return int64(len(m.Out))
}

// machine is an appliance on simulated disks.
type machine struct {
	t           *testing.T
	store, keys *simdevice.Device
	observe     func(to Peer, m Message, result int64) // sees each call after its end; may be nil

	thread  sync.Mutex // held during a call of the engine
	signer  *Signer
	storage *Storage
	console []string
}

func newMachine(t *testing.T) *machine {
	return &machine{t: t, store: formatted(storeBytes), keys: formatted(keyBytes)}
}

func boot(t *testing.T, store, keys *simdevice.Device) *machine {
	return (&machine{t: t, store: store, keys: keys}).boot()
}

func (m *machine) boot() *machine {
	m.signer = BootSigner(m.domain(PeerSigner, "signer"), origin)
	m.storage = BootStorage(m.domain(PeerStorage, "storage"))
	return m
}

// afterCut boots another machine on what a power cut leaves of the disks.
func (m *machine) afterCut() *machine {
	return boot(m.t, m.store.Cut(simdevice.LoseAll), m.keys.Cut(simdevice.LoseAll))
}

func (m *machine) domain(self Peer, name string) Domain {
	return Domain{
		Now: time.Now, Rand: rand.Reader,
		Call: func(to Peer, message Message) int64 { return m.call(self, to, message) },
		Print: func(text string) {
			for line := range strings.SplitSeq(text, "\n") {
				m.console = append(m.console, name+": "+line)
			}
		},
	}
}

// call has only the channels of deploy/sel4/appliance.system.
func (m *machine) call(from, to Peer, message Message) (result int64) {
	switch [2]Peer{from, to} {
	case [2]Peer{PeerStorage, PeerStoreDisk}:
		result = drive(m.t, m.store, message)
	case [2]Peer{PeerSigner, PeerKeyDisk}:
		result = drive(m.t, m.keys, message)
	case [2]Peer{PeerEngine, PeerStorage}:
		result = m.storage.Serve(from, message)
	case [2]Peer{PeerEngine, PeerSigner}, [2]Peer{PeerStorage, PeerSigner}:
		result = m.signer.Serve(from, message)
	default:
		m.t.Errorf("domain %d has no channel to domain %d", from, to)
	}
	if m.observe != nil {
		m.observe(to, message, result)
	}
	return result
}

// vkey returns the key that the console shows, or "".
func (m *machine) vkey() (vkey string) {
	for _, line := range m.console {
		if printed, ok := strings.CutPrefix(line, "signer: verifier key "); ok {
			if vkey != "" && printed != vkey {
				m.t.Errorf("the console shows the keys %s and %s", vkey, printed)
			}
			vkey = printed
		}
	}
	return vkey
}

// engine is one run of the real guest, connected as deploy/sel4/domains/engine.c connects it.
type engine struct {
	m                 *machine
	requests, replies chan []byte
	killed            atomic.Bool
	stop              func() error
}

func (e *engine) call(to Peer, m Message) int64 {
	e.m.thread.Lock()
	defer e.m.thread.Unlock()
	if e.killed.Load() {
		return int64(port.ErrIO)
	}
	return e.m.call(PeerEngine, to, m)
}

func (e *engine) port(op port.Op, a, b int64, in, out []byte) int64 {
	return e.call(PeerStorage, Message{LabelPort + Label(op), a, b, in, out})
}

func (e *engine) ask(to Peer, m Message) (frame []byte) {
	m.Out = make([]byte, wire.MaxSignReply)
	return m.Out[:max(e.call(to, m), 0)]
}

func decode(frame []byte) (wire.Message, error) {
	_, m, _, err := wire.Cut(frame)
	if failure, ok := m.(*wire.Failure); ok {
		return nil, failure
	}
	return m, err
}

// start runs the engine until it has opened the vault. The error is what the server would get.
func (m *machine) start() (*engine, error) {
	e := &engine{m: m, requests: make(chan []byte), replies: make(chan []byte)}
	frame := e.ask(PeerStorage, Message{Label: LabelOpen})
	if len(frame) == 0 {
		frame = e.ask(PeerSigner, Message{Label: LabelOpen, A: 64 << 20})
	}
	first, err := decode(frame)
	if err != nil {
		return nil, err
	}
	go e.serve()
	e.stop = sync.OnceValue(func() error {
		_, err := e.do(&wire.Stop{})
		<-e.replies
		return err
	})
	m.t.Cleanup(e.kill)
	_, err = e.do(first)
	return e, err
}

func (e *engine) serve() {
	defer close(e.replies)
	owed := false
	must(0, guest.Serve(guest.Host{
		Disk: must(port.NewDisk(e.port)), Now: time.Now, Rand: rand.Reader, Busy: func() bool { return false }, Limit: func(int64) {},
		Sign: func(request []byte) []byte { return e.ask(PeerSigner, Message{Label: LabelSign, In: request}) },
		Receive: func(time.Duration) []byte {
			if owed {
				return nil
			}
			owed = true
			return <-e.requests
		},
		Send: func(reply []byte) {
			owed = false
			e.replies <- bytes.Clone(reply)
		},
	}))
}

// run is start for a vault that must open.
func (m *machine) run() *engine {
	m.t.Helper()
	e, err := m.start()
	if err != nil {
		m.t.Fatalf("the vault did not open: %v\nconsole: %q", err, m.console)
	}
	return e
}

// kill ends the run, and the services see nothing of that.
func (e *engine) kill() {
	e.killed.Store(true)
	_ = e.stop() // it cannot reach the disk
}

func (e *engine) do(request wire.Message) (wire.Message, error) {
	e.requests <- wire.Append(nil, 1, request)
	return decode(<-e.replies)
}

func (e *engine) put(op wire.Op) error {
	_, err := e.do(&wire.Commit{Actor: "test", Ops: []wire.Op{op}})
	return err
}

// write commits a new key with a value of each size.
func (e *engine) write(sizes ...int) (written []wire.Op) {
	e.m.t.Helper()
	for _, size := range sizes {
		op := newPut(size)
		if err := e.put(op); err != nil {
			e.m.t.Fatalf("put %s: %v\nconsole: %q", op.Key, err, e.m.console)
		}
		written = append(written, op)
	}
	return written
}

func newPut(size int) wire.Op {
	op := wire.Op{Key: fmt.Appendf(nil, "%d/%s", size, rand.Text()), Value: make([]byte, size)}
	must(rand.Read(op.Value))
	return op
}

// expect reads each value, and verifies its proof with the key from the console.
func (e *engine) expect(written []wire.Op) {
	t := e.m.t
	t.Helper()
	verifier := must(proof.NewVerifier(e.m.vkey()))
	for _, op := range written {
		value, err := e.do(&wire.Get{Key: op.Key, At: wire.Newest, Length: wire.MaxPiece})
		if err != nil || !bytes.Equal(value.(*wire.Value).Bytes, op.Value) {
			t.Fatalf("%s has lost its value: %v", op.Key, err)
		}
		file := must(e.do(&wire.Prove{Key: op.Key, At: wire.Newest}))
		result, err := verifier.Verify(file.(*wire.Data).Bytes)
		if err == nil {
			err = result.CheckValue(bytes.NewReader(op.Value))
		}
		if err != nil {
			t.Fatalf("the proof of %s: %v", op.Key, err)
		}
	}
}

// session runs the engine, writes, and stops it cleanly.
func (m *machine) session(sizes ...int) []wire.Op {
	m.t.Helper()
	e := m.run()
	written := e.write(sizes...)
	must(0, e.stop())
	return written
}

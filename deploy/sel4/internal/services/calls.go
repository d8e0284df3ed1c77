// Package services is the trusted Go code of the seL4 appliance: the storage domain and the signer's domain.
// Each connects packages of the hosted envelope to a disk driver. Package services/wasm makes them a module.
//
//	engine ─┬─▶ Storage ─▶ the store's disk    packages host and image
//	        │      │ at the first boot
//	        └─▶ Signer ──▶ the key disk        packages logsigner and image
//
// At the first boot, both disks are empty images. Storage then asks Signer to found the vault, and copies its public
// files. Signer keeps them with the keys, so the copy can be repeated after a power cut.
//
// Invariants:
//   - No disk is formatted, and a key is made only if both disks are empty.
//   - The engine can call nothing but the port, a signature, a verification and open.
//   - A domain has one thread, so no type here is safe for concurrent use.
package services

import (
	"io"
	"strings"
	"time"

	"graven/internal/envelope/port"
	"graven/internal/envelope/wire"
)

// Peer is a protection domain. The numbers are those of deploy/sel4/lib/domain.h.
type Peer uint32

// The domains that the services call or serve.
const (
	PeerStoreDisk Peer = 2
	PeerKeyDisk   Peer = 3
	PeerSigner    Peer = 6
	PeerStorage   Peer = 7
	PeerEngine    Peer = 8
)

// Label says what a call asks for. deploy/sel4/lib/domain.h has the numbers and the arguments.
type Label uint32

// The labels that the services send or answer.
const (
	LabelOpen      Label = 1
	LabelSign      Label = 2
	LabelVerify    Label = 3
	LabelFound     Label = 4
	LabelDiskSize  Label = 16
	LabelDiskRead  Label = 17
	LabelDiskWrite Label = 18
	LabelDiskFlush Label = 19
	LabelPort      Label = 256 * port.Version // plus a [port.Op]
)

// Window bounds the input and the output of a call, in bytes.
const Window = 64 << 10

// Message is one call. Its result is a value, the number of bytes in Out, or a negative [port.Errno].
type Message struct {
	Label   Label
	A, B    int64
	In, Out []byte
}

// Domain is all that a service can reach.
type Domain struct {
	Call  func(to Peer, m Message) int64
	Print func(line string) // to the console
	Now   func() time.Time
	Rand  io.Reader
}

const malformed = int64(port.ErrMessage)

// report prints an error. It may repeat the engine's text, which must not start a line under this domain's name.
func (d Domain) report(err error) {
	d.Print("error: " + strings.ReplaceAll(err.Error(), "\n", "; "))
}

// isPort reports whether the message belongs to the storage port.
func (m Message) isPort() bool { return m.Label>>8 == port.Version }

func (m Message) forward(to port.Call) int64 { return to(port.Op(m.Label), m.A, m.B, m.In, m.Out) }

func (m Message) reply(frame []byte) int64 {
	if len(frame) > len(m.Out) {
		return malformed
	}
	return int64(copy(m.Out, frame))
}

// outcome replies with nothing, or with the frame of a failure.
func (m Message) outcome(err error) int64 {
	if err == nil {
		return 0
	}
	return m.reply(wire.Append(nil, 0, wire.Fail(err)))
}

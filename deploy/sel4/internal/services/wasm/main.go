//go:build wasip1

// Command wasm is package services as a WebAssembly library, which deploy/sel4/domains/service.c calls. The storage domain
// and the signer's domain each have a copy, so that it is translated only once.
package main

import (
	"crypto/rand"
	"runtime"
	"runtime/debug"
	"time"
	"unsafe"

	"graven/deploy/sel4/internal/services"
)

//go:wasmimport graven call
func hostCall(to services.Peer, label services.Label, a, b int64, in *byte, inLen uint32, out *byte, outLen uint32) int64

// The exports have no other place for their state.
var (
	buffers struct{ in, out [services.Window]byte }
	service func(services.Peer, services.Message) int64
)

func main() {}

//lint:ignore U1000 the host calls it
//go:wasmexport buffer
func buffer() unsafe.Pointer { return unsafe.Pointer(&buffers) }

//lint:ignore U1000 the host calls it
//go:wasmexport boot
func boot(role services.Peer, memory int64, originLen uint32) {
	debug.SetGCPercent(400)
	debug.SetMemoryLimit(memory / 2)
	domain := services.Domain{Call: call, Print: func(line string) { println(line) }, Now: time.Now, Rand: rand.Reader}
	if role == services.PeerSigner {
		service = services.BootSigner(domain, string(buffers.in[:originLen])).Serve
	} else {
		service = services.BootStorage(domain).Serve
	}
}

//lint:ignore U1000 the host calls it
//go:wasmexport serve
func serve(from services.Peer, label services.Label, a, b int64, inLen, outLen uint32) int64 {
	runtime.Gosched() // the garbage collector's goroutines run only during a call
	return service(from, services.Message{Label: label, A: a, B: b, In: buffers.in[:inLen:inLen], Out: buffers.out[:outLen:outLen]})
}

func call(to services.Peer, m services.Message) int64 {
	return hostCall(to, m.Label, m.A, m.B, unsafe.SliceData(m.In), uint32(len(m.In)), unsafe.SliceData(m.Out), uint32(len(m.Out)))
}

// Package hashpair advances several SHA-256 hashes at once.
//
// Storage often hashes the same bytes twice: a chunk and the value that it belongs to, or an artifact and its block.
// Each SHA-256 instruction depends on the one before, so one hash leaves most of the processor's SHA unit idle, and a
// second one costs little if their instructions alternate.
//
// The hashes of [Write] remain those of [crypto/sha256], which buffers and pads them. This package only applies the
// compression function of FIPS 180-4, section 6.2.2, to whole blocks of their marshaled state. [Sums] pads short messages
// itself. Both pair the hashes on amd64 processors with the SHA extensions, and with AVX-512, Sums computes 16 at once.
// Neither does so in FIPS 140 mode or with the build tag purego. Where Write does not pair the hashes, it writes to each
// by itself, and for a large write in two goroutines.
package hashpair

import (
	"crypto/sha256"
	"encoding"
	"encoding/binary"
	"hash"
	"sync"
)

const (
	// minSize is the size below which marshaling costs more than pairing saves.
	minSize = 4 << 10
	// minShared is the size from which a second goroutine saves time without the SHA extensions.
	minShared = 128 << 10
	// maxStep bounds one call of the assembly, which the scheduler cannot preempt.
	maxStep = 64 << 10
)

// Write writes p to both hashes, which must be different objects. They may have any length so far.
func Write(a, b hash.Hash, p []byte) {
	if !accelerated && len(p) >= minShared {
		var other sync.WaitGroup
		other.Go(func() { a.Write(p) })
		b.Write(p)
		other.Wait()
		return
	}
	var x, y state
	if !accelerated || len(p) < minSize || !x.load(a) || !y.load(b) {
		a.Write(p)
		b.Write(p)
		return
	}
	forA, forB := x.align(a, p), y.align(b, p)
	for left := min(len(forA), len(forB)) &^ (sha256.BlockSize - 1); left > 0; {
		n := min(left, maxStep)
		compress(&x.words, &y.words, &forA[0], &forB[0], n/sha256.BlockSize)
		x.length, y.length = x.length+uint64(n), y.length+uint64(n)
		forA, forB, left = forA[n:], forB[n:], left-n
	}
	x.store(a)
	y.store(b)
	a.Write(forA)
	b.Write(forB)
}

// Both is an [io.Writer] that calls [Write].
type Both [2]hash.Hash

// Write never fails.
func (h Both) Write(p []byte) (int, error) {
	Write(h[0], h[1], p)
	return len(p), nil
}

// state is a hash without the bytes that it has buffered.
type state struct {
	words  [8]uint32
	length uint64 // in bytes
}

// A marshaled SHA-256 has a magic string, the eight words, a buffer of one block and the length. The documentation of
// package hash promises that later releases of Go read this form.
const (
	magic         = "sha\x03"
	marshaledSize = len(magic) + sha256.Size + sha256.BlockSize + 8
)

// load reads the state of h. It reports whether h is a SHA-256 in the known form.
func (s *state) load(h hash.Hash) bool {
	m, ok := h.(interface {
		encoding.BinaryMarshaler
		encoding.BinaryUnmarshaler
	})
	if !ok {
		return false
	}
	b, err := m.MarshalBinary()
	if err != nil || len(b) != marshaledSize || string(b[:len(magic)]) != magic {
		return false
	}
	for i := range s.words {
		s.words[i] = binary.BigEndian.Uint32(b[len(magic)+4*i:])
	}
	s.length = binary.BigEndian.Uint64(b[marshaledSize-8:])
	return true
}

// align writes as much of p to h as completes its current block, and returns the rest.
func (s *state) align(h hash.Hash, p []byte) []byte {
	n := -s.length % sha256.BlockSize
	if n > 0 {
		h.Write(p[:n])
		s.load(h)
	}
	return p[n:]
}

// store sets h, which load has accepted, to a state whose length is a whole number of blocks.
func (s *state) store(h hash.Hash) {
	b := make([]byte, marshaledSize)
	copy(b, magic)
	for i, w := range s.words {
		binary.BigEndian.PutUint32(b[len(magic)+4*i:], w)
	}
	binary.BigEndian.PutUint64(b[marshaledSize-8:], s.length)
	if err := h.(encoding.BinaryUnmarshaler).UnmarshalBinary(b); err != nil {
		panic("hashpair: SHA-256 refuses the form that it marshals: " + err.Error())
	}
}

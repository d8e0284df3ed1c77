package verify

import (
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"math/bits"

	"graven/internal/format/record"
)

// A tally compares two multisets in constant memory. It adds the hashes of one modulo 2^256, and subtracts those of the
// other (MSet-Add-Hash; Clarke and others, 2003). Whoever knew the seed in advance could search for two multisets with
// one sum. The seed is the hash of SHA256SUMS, so it depends on every element.
type tally struct {
	seed           record.ID
	sum            [4]uint64
	added, removed uint64
}

// element returns a hash to which the bytes of an element are to be written.
func (t *tally) element() hash.Hash {
	h := sha256.New()
	h.Write(t.seed[:])
	return h
}

func (t *tally) add(digest []byte) {
	t.added++
	t.apply(digest, bits.Add64)
}

func (t *tally) remove(digest []byte) {
	t.removed++
	t.apply(digest, bits.Sub64)
}

func (t *tally) apply(digest []byte, op func(x, y, carry uint64) (uint64, uint64)) {
	carry := uint64(0)
	for i := range t.sum {
		t.sum[i], carry = op(t.sum[i], binary.LittleEndian.Uint64(digest[8*i:]), carry)
	}
}

// merge adds what a task has tallied.
func (t *tally) merge(other tally) {
	t.added, t.removed = t.added+other.added, t.removed+other.removed
	carry := uint64(0)
	for i := range t.sum {
		t.sum[i], carry = bits.Add64(t.sum[i], other.sum[i], carry)
	}
}

func (t *tally) balanced() bool { return t.sum == [4]uint64{} && t.added == t.removed }

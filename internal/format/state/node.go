package state

import (
	"crypto/sha256"
	"encoding/binary"

	"graven/internal/format/merkle"
)

// MaxHeight is the greatest height of a tree. A balanced tree of height h has
// at least Fibonacci(h+2) leaves, where Fibonacci(1) = Fibonacci(2) = 1. With
// h = 92 that is more than 2^64, and counts have 64 bits.
const MaxHeight = 91

// maxLive is the greatest live count.
const maxLive = 1<<50 - 1

// side is one child as its parent's hash sees it.
type side struct {
	hash   merkle.Hash
	live   uint64
	height uint8
}

// An inner node's bytes, integers big-endian:
//
//	0      1       33       41       42      74       82       83         85
//	┌──────┬───────┬────────┬────────┬───────┬────────┬────────┬──────────┬───────┐
//	│ 0x11 │ left  │ left   │ left   │ right │ right  │ right  │ r: length│ route │
//	│  (1) │ hash  │ live   │ height │ hash  │ live   │ height │ of route │ (r)   │
//	│      │ (32)  │ (8)    │ (1)    │ (32)  │ (8)    │ (1)    │ (2)      │       │
//	└──────┴───────┴────────┴────────┴───────┴────────┴────────┴──────────┴───────┘
const innerTag = 0x11

func hashInner[K string | []byte](left, right *side, route K) merkle.Hash {
	var buf [hashBuffer]byte
	return sha256.Sum256(appendInner(buf[:0], left, right, route))
}

func appendInner[K string | []byte](b []byte, left, right *side, route K) []byte {
	b = right.append(left.append(append(b, innerTag)))
	return append(binary.BigEndian.AppendUint16(b, uint16(len(route))), route...)
}

func (s *side) append(b []byte) []byte {
	b = append(b, s.hash[:]...)
	b = binary.BigEndian.AppendUint64(b, s.live)
	return append(b, s.height)
}

// separator returns the shortest prefix of hi that is greater than lo, for
// lo < hi. That is the routing key between them. No later update can falsify
// it: a key that comes to stand between those two either is less than the
// routing key, or has it as a prefix.
func separator(lo, hi []byte) []byte { return hi[:common(lo, hi)+1] }

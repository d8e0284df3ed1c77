package index

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math/bits"
	"slices"
)

// ranked is the number of an element, with the first bytes of its key.
type ranked struct {
	head uint64
	at   int
}

// headOf returns the first 8 bytes of a key as a number, which orders as the keys do.
func headOf(key []byte) uint64 {
	if len(key) >= 8 {
		return binary.BigEndian.Uint64(key)
	}
	var head [8]byte
	copy(head[:], key)
	return binary.BigEndian.Uint64(head[:])
}

// ranking is the stable order of some elements, divided into buckets by the first bits of their heads.
type ranking struct {
	order  []ranked
	starts []uint32 // of each bucket in order, followed by len(order)
	shift  int
}

// rank sorts n elements by their heads, and those with equal heads by compare. Most keys are
// hashes, so the buckets leave only a few elements to sort at a time.
func rank(n int, head func(int) uint64, compare func(i, j int) int) ranking {
	width := bits.Len(uint(n / 2))
	r := ranking{order: make([]ranked, n), starts: make([]uint32, 1<<width+1), shift: 64 - width}
	for i := range n {
		r.starts[head(i)>>r.shift]++
	}
	for b := 1; b < len(r.starts); b++ {
		r.starts[b] += r.starts[b-1]
	}
	for i := n - 1; i >= 0; i-- {
		h := head(i)
		start := &r.starts[h>>r.shift]
		*start--
		r.order[*start] = ranked{h, i}
	}
	byKey := func(a, b ranked) int {
		if a.head != b.head {
			return cmp.Compare(a.head, b.head)
		}
		return cmp.Or(compare(a.at, b.at), cmp.Compare(a.at, b.at))
	}
	for b, from := range r.starts[:len(r.starts)-1] {
		if to := r.starts[b+1]; to-from > 1 {
			slices.SortFunc(r.order[from:to], byKey)
		}
	}
	return r
}

// bucket returns a part of the order that has all elements with a head.
func (r *ranking) bucket(head uint64) []ranked {
	b := head >> r.shift
	return r.order[r.starts[b]:r.starts[b+1]]
}

// rankKeys returns the byte order of n keys, of which there is at least one. The heads are
// taken after the prefix that all keys share.
func rankKeys(n int, key func(int) []byte) []ranked {
	prefix := key(0)
	for i := 1; i < n; i++ {
		for k := key(i); !bytes.HasPrefix(k, prefix); {
			prefix = prefix[:len(prefix)-1]
		}
	}
	head := func(i int) uint64 { return headOf(key(i)[len(prefix):]) }
	return rank(n, head, func(i, j int) int { return bytes.Compare(key(i), key(j)) }).order
}

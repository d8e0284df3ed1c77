package segment

import (
	"bytes"
	"encoding/binary"
	"iter"
)

// Merge returns the rows of files in order. Where two have the same key and seq,
// that of the file that comes first counts. It reads past the cache, a page of
// each file at a time.
func Merge(files []*Reader) Rows {
	return func() iter.Seq2[Row, error] {
		return func(yield func(Row, error) bool) {
			var h merging
			for i, r := range files {
				it := &Iter{r: r, direct: true}
				if it.First() {
					h = append(h, sourceAt(it, i))
				} else if it.Err() != nil {
					yield(Row{}, it.Err())
					return
				}
			}
			for i := len(h)/2 - 1; i >= 0; i-- {
				h.sink(i)
			}
			h.run(yield)
		}
	}
}

// source is a file that is being merged.
type source struct {
	head uint64 // the first 8 bytes of its row's key, which decide most comparisons
	it   *Iter
	rank int
}

func sourceAt(it *Iter, rank int) source {
	var head [8]byte
	copy(head[:], it.Row().Key)
	return source{binary.BigEndian.Uint64(head[:]), it, rank}
}

func (s *source) less(other *source) bool {
	if s.head != other.head {
		return s.head < other.head
	}
	a, b := s.it.Row(), other.it.Row()
	c := compare(a.Key, a.Seq, b.Key, b.Seq)
	return c < 0 || c == 0 && s.rank < other.rank
}

// merging is a heap: the source with the least row is the first.
type merging []source

// sink moves source i down to its place in the heap.
func (h merging) sink(i int) {
	for child := 2*i + 1; child < len(h); i, child = child, 2*child+1 {
		if child+1 < len(h) && h[child+1].less(&h[child]) {
			child++
		}
		if !h[child].less(&h[i]) {
			return
		}
		h[i], h[child] = h[child], h[i]
	}
}

func (h merging) run(yield func(Row, error) bool) {
	var last []byte
	var seq uint64
	for ; len(h) > 0; h.sink(0) {
		it := h[0].it
		if row := it.Row(); last == nil || row.Seq != seq || !bytes.Equal(row.Key, last) {
			if !yield(row, nil) {
				return
			}
			last, seq = append(last[:0], row.Key...), row.Seq
		}
		switch {
		case it.Next():
			h[0] = sourceAt(it, h[0].rank)
		case it.Err() != nil:
			yield(Row{}, it.Err())
			return
		default:
			h[0], h = h[len(h)-1], h[:len(h)-1]
		}
	}
}

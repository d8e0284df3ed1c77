package segment

import (
	"bytes"
	"slices"
)

// slot locates a row of a page in memory. Its low 16 bits are the row's offset. Its high 16 bits are
// the row's head: the two bytes of the key after the page's prefix, padded with zeros.
//
// Heads never decrease from row to row. A search among them therefore finds the few rows that it
// must read, and reading rows is what misses the processor's cache.
type slot uint32

func (s slot) head() slot { return s &^ 0xffff }

// headOf returns the head of a key from which the page's prefix was removed.
func headOf(suffix []byte) slot {
	switch len(suffix) {
	case 0:
		return 0
	case 1:
		return slot(suffix[0]) << 24
	}
	return slot(suffix[0])<<24 | slot(suffix[1])<<16
}

// offset returns where row i begins.
func (p *page) offset(i int) int { return int(p.slots[i] & 0xffff) }

// setHeads completes a checked page whose slots hold only offsets. last is the key of its last row.
func (p *page) setHeads(last []byte) {
	_, first, _, _, _ := p.row(p.offset(0))
	p.prefix = first[:common(first, last)]
	head := slot(0)
	for i := range p.slots {
		shared, off := uvarint(p.data, p.offset(i))
		n, off := uvarint(p.data, off)
		rest := p.data[off : off+int(n)]
		switch own := len(p.prefix) - int(shared); {
		case own >= 0:
			head = headOf(rest[own:])
		case own == -1: // the head's first byte is that of the previous row
			head = head&0xff000000 | headOf(rest)>>24<<16
		}
		p.slots[i] |= head
	}
}

// hit is where a search ended.
type hit struct {
	i     int  // the first row at or after what was searched; the number of rows if there is none
	same  bool // row i has the key that was searched
	exact bool // and the seq
}

// search finds the first row at or after (key, seq).
func (p *page) search(key []byte, seq uint64) hit {
	suffix, ok := bytes.CutPrefix(key, p.prefix)
	if !ok {
		if bytes.Compare(key, p.prefix) < 0 {
			return hit{}
		}
		return hit{i: p.rows}
	}
	// The rows [lo, hi) have the key's head. No row is at offset 0 or 0xffff.
	head := headOf(suffix)
	lo, _ := slices.BinarySearch(p.slots, head)
	if lo == p.rows || p.slots[lo].head() != head {
		return hit{i: lo}
	}
	hi := lo + 1
	if hi < p.rows && p.slots[hi].head() == head {
		n, _ := slices.BinarySearch(p.slots[hi:], head|0xffff)
		hi += n
	}
	// If there are many, start at the last one that has its whole key and is not after (key, seq).
	start := lo
	for a, b := lo/markEvery+1, (hi-1)/markEvery+1; a < b; {
		mid := (a + b) / 2
		if _, k, code, _, _ := p.row(p.offset(mid * markEvery)); compare(k, p.seqOf(code), key, seq) <= 0 {
			start, a = mid*markEvery, mid+1
		} else {
			b = mid
		}
	}
	return p.walk(start, hi, key, seq)
}

// walk is search from row i on. Row i either has its whole key or is the first with the key's head,
// so the bytes that it shares with the previous row are also the key's. The rows from hi on have greater
// keys, and the next row with a whole key is after (key, seq).
//
// No key is put together: it is enough to know how far each row agrees with the key.
func (p *page) walk(i, hi int, key []byte, seq uint64) hit {
	first, _ := uvarint(p.data, p.offset(i))
	agree := int(first)
	for end := min((i/markEvery+1)*markEvery, hi); i < end; i++ {
		shared, rest, code, _, _ := p.row(p.offset(i))
		switch {
		case shared < agree: // where the previous row had the key's byte, this one has a greater one
			return hit{i: i}
		case shared == agree:
			n := len(rest)
			if !bytes.HasPrefix(key[agree:], rest) {
				n = common(rest, key[agree:])
			}
			agree += n
			switch {
			case n < len(rest) && (agree == len(key) || rest[n] > key[agree]):
				return hit{i: i}
			case n == len(rest) && agree == len(key) && p.seqOf(code) <= seq:
				return hit{i: i, same: true, exact: p.seqOf(code) == seq}
			}
		} // shared > agree: before the key, as the previous row was
	}
	if i == hi {
		return hit{i: i}
	}
	_, whole, _, _, _ := p.row(p.offset(i))
	return hit{i: i, same: bytes.Equal(whole, key)}
}

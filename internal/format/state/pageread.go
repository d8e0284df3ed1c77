package state

import (
	"bytes"

	"graven/internal/format/merkle"
)

// pageInners is the most inner nodes that a page holds: those of a full tree of the height of a band.
const pageInners = 1<<bandHeights - 1

// parse reads a page, all of data and nothing behind it. It leaves the hashes of
// the inner nodes zero. The page is part of a scratch, unless that is nil. The error wraps [ErrSyntax] or [ErrLeaf].
func (b *builder) parse(data []byte, in *scratch) (*page, error) {
	r := pageReader{pathReader: pathReader{what: "page", rest: data, size: len(data)}, to: b}
	if len(data) > MaxPage {
		r.fail("a page of %d bytes, expected at most %d", len(data), MaxPage)
	}
	if v := r.byte("the version", 255); r.err == nil && v != pageVersion {
		r.fail("version %d is unknown, expected %d", v, pageVersion)
	}
	height := r.byte("the height", MaxHeight)
	r.floor = floorOf(height)
	r.leans = r.rest
	words := r.count(height, 0)
	r.inners = 0
	if r.floor > 0 {
		words--
	}
	if r.readWords(words); r.err != nil {
		return nil, r.err
	}
	m := b.mark()
	r.node(height)
	if len(r.rest) > 0 {
		r.fail("%d unexpected bytes after the page", len(r.rest))
	}
	if p := in.take(b, m); r.err == nil {
		return p, nil
	}
	return nil, r.err
}

// pageReader finds the nodes of a page.
type pageReader struct {
	pathReader
	to     *builder
	floor  uint8
	leans  []byte
	prefix []byte
	words  [pageInners][]byte
	next   int // the word of the next leaf
	// firstRight has, for each inner node of height 2 or more in preorder, the first part on its right.
	firstRight [pageInners]uint8
	inners     int
}

// first takes the first element of a slice away from it.
func first[T any](s *[]T) *T {
	t := &(*s)[0]
	*s = (*s)[1:]
	return t
}

// byte returns the next byte, of at most limit.
func (r *pageReader) byte(what string, limit uint8) uint8 {
	b := r.take(what, 1)
	if b == nil {
		return 0
	}
	if b[0] > limit {
		r.fail("%s is %d, expected at most %d", what, b[0], limit)
	}
	return b[0]
}

// children returns the heights of the children of a node.
func children(height, lean uint8) (left, right uint8) {
	switch lean {
	case leanRight:
		return height - 2, height - 1
	case leanLeft:
		return height - 1, height - 2
	}
	return height - 1, height - 1
}

// count reads the leans from a node of that height down, at most pageInners,
// since each is one lower than the one above it. It is given the number of the
// node's first part, and returns that of the part after its last.
func (r *pageReader) count(height uint8, part int) int {
	if height < r.floor || height == 0 {
		return part + 1
	}
	if height == 1 {
		return part + 2
	}
	lean := r.byte("the balance of a node", leanLeft)
	if r.err != nil {
		return 0
	}
	left, right := children(height, lean)
	own := r.inners
	r.inners++
	part = r.count(left, part)
	r.firstRight[own] = uint8(part)
	return r.count(right, part)
}

// readWords reads what all words begin with, and n words, at least one.
func (r *pageReader) readWords(n int) {
	r.prefix = r.take("the common key prefix", int(r.varint("common prefix length", MaxKey)))
	if r.err == nil && len(r.prefix) == 0 {
		r.fail("the keys belong to more than one space")
	}
	var last []byte
	for i := range n {
		word := r.take("a key", int(r.varint("suffix length", uint64(MaxKey-len(r.prefix)))))
		switch size := len(r.prefix) + len(word); {
		case r.err != nil:
			return
		case size < MinKey:
			r.fail("a key of %d bytes, expected %d to %d", size, MinKey, MaxKey)
		case i > 0 && bytes.Compare(last, word) >= 0:
			r.fail("key …%x after …%x, expected ascending order", word, last)
		}
		r.words[i], last = word, word
	}
	if common(r.words[0], last) > 0 {
		r.fail("common prefix length %d is not the longest possible", len(r.prefix))
	}
}

// node reads the node of that height, with all below it in the page, and returns its live count.
func (r *pageReader) node(height uint8) (live uint64) {
	if height < r.floor {
		return r.below(height)
	}
	if height == 0 {
		return r.leaf()
	}
	var left, right uint8
	gap := r.next + 1
	if height > 1 {
		left, right = children(height, r.leans[r.inners])
		gap = int(r.firstRight[r.inners])
		r.inners++
	}
	m, word := r.to.begin(new(merkle.Hash)), len(r.prefix)
	if before := r.words[gap-1]; r.floor == 0 {
		word += len(separator(before, r.words[gap])) + implied
	} else {
		r.to.data, word = append(append(r.to.data, r.prefix...), before...), word+len(before)
	}
	if live = r.node(left) + r.node(right); live > maxLive {
		r.fail("%d live keys below a node, expected at most %d", live, uint64(maxLive))
	}
	r.to.end(m, kindInner, live, height, word)
	return live
}

// below reads a child of that height which is the root of another page.
func (r *pageReader) below(height uint8) (live uint64) {
	s, at := side{height: height}, Place{}
	copy(s.hash[:], r.take("a hash", merkle.HashSize))
	s.live = r.varint("live count", min(maxLive, uint64(1)<<min(height, 63)))
	at.File = uint32(r.varint("file", NoFile-1))
	at.Off = r.varint("offset", 1<<63-1)
	at.Len = uint32(r.varint("length", MaxPage))
	at.Oldest = at.File - uint32(r.varint("age of the oldest page", uint64(at.File)))
	at.Bytes = r.varint("bytes of pages", 1<<63-1)
	r.to.addFiled(s, at)
	return s.live
}

// leaf reads a leaf, whose key is the next word.
func (r *pageReader) leaf() (live uint64) {
	l := Leaf{Key: r.words[r.next]}
	r.next++
	copy(l.Digest[:], r.take("a digest", merkle.HashSize))
	l.Seq = r.varint("seq", MaxInt)
	n := r.varint("version number", MaxInt<<1|1)
	if l.N, l.Live, l.Created = n>>1, n&1 == 1, l.Seq; l.N > 1 {
		l.Created -= r.varint("age of version 1", l.Seq)
	}
	if err := checkVersion(l.Seq, l.N, l.Created); err != nil && r.err == nil {
		r.err = err
	}
	r.to.addLeaf(r.prefix, &l)
	return n & 1
}

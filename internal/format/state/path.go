package state

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"graven/internal/format/merkle"
)

// The encoding of a path, from the root of the subject's space down to the leaf
// at which the search ends. `│` separates, varints are LEB128 in shortest form.
//
//	only if the leaf has the subject's key (its other fields stand in the op):
//	    seq (varint) │ created (varint)
//	one step a node:
//	    sibling hash (32) │ sibling live (varint) │ sibling height (1) │
//	    c (varint) │ s (varint) │ s bytes
//
// The routing key is the first c bytes of the subject's stored key and the s
// bytes; c is the length of the longest common prefix of the two.

// AppendPath appends the path of the proof for key to dst. A proof of a space
// without keys has no path, and nothing is appended; nor is anything for a
// space of one leaf with another key, but that one has an empty path.
func (p Proof) AppendPath(dst, key []byte) []byte {
	if p.Leaf == nil {
		return dst
	}
	if bytes.Equal(p.Leaf.Key, key) {
		dst = binary.AppendUvarint(dst, p.Leaf.Seq)
		dst = binary.AppendUvarint(dst, p.Leaf.Created)
	}
	for i := range p.Steps {
		s := &p.Steps[i]
		dst = appendCut(appendClosed(dst, side{s.Hash, s.Live, s.Height}), s.Route, key)
	}
	return dst
}

// appendClosed appends what stands for a closed node.
func appendClosed(dst []byte, s side) []byte {
	dst = append(dst, s.hash[:]...)
	dst = binary.AppendUvarint(dst, s.live)
	return append(dst, s.height)
}

// appendCut appends a word, of which what it has in common with a key is not repeated.
func appendCut(dst, word, key []byte) []byte {
	c := common(word, key)
	dst = binary.AppendUvarint(dst, uint64(c))
	dst = binary.AppendUvarint(dst, uint64(len(word)-c))
	return append(dst, word[c:]...)
}

// common returns the length of the longest common prefix.
func common(a, b []byte) int {
	n := min(len(a), len(b))
	for i := range n {
		if a[i] != b[i] {
			return i
		}
	}
	return n
}

// minStep is the least length of a step in a path, in bytes.
const minStep = merkle.HashSize + 4

// ParsePath reads the path of a proof for key, all of path and nothing behind
// it. leaf is the leaf at which the search ends, as the reader knows it from
// elsewhere: of another key, all of it; of the key itself, digest, n and live
// of its op, and the path adds seq and created. The proof comes without the
// other spaces, and keeps no reference to path or key. It is not verified.
// The error wraps [ErrSyntax] and names offset or step.
func ParsePath(path, key []byte, leaf Leaf) (Proof, error) {
	if len(key) < MinKey || len(key) > MaxKey {
		return Proof{}, fmt.Errorf("%w path: stored key of %d bytes, expected %d to %d", ErrSyntax, len(key), MinKey, MaxKey)
	}
	r := pathReader{what: "path", rest: path, size: len(path)}
	if bytes.Equal(leaf.Key, key) {
		leaf.Seq = r.varint("seq", MaxInt)
		leaf.Created = r.varint("created", MaxInt)
	}
	var steps []Step
	var routes []byte // all routing keys share a few allocations
	if n := min(len(r.rest)/minStep, MaxHeight); n > 0 {
		steps, routes = make([]Step, 0, n), make([]byte, 0, 4*len(key))
	}
	for len(r.rest) > 0 && r.err == nil {
		if len(steps) == MaxHeight {
			return Proof{}, fmt.Errorf("%w path: more than %d steps", ErrSyntax, MaxHeight)
		}
		sibling := r.side()
		c, more := r.cutRoute(key)
		start := len(routes)
		routes = append(append(routes, key[:c]...), more...)
		steps = append(steps, Step{Hash: sibling.hash, Live: sibling.live, Height: sibling.height, Route: slices.Clip(routes[start:])})
	}
	if r.err != nil {
		return Proof{}, r.err
	}
	return Proof{Leaf: &leaf, Steps: steps}, nil
}

// pathReader reads from the front of rest and keeps the first error. After an
// error it returns zeros.
type pathReader struct {
	what string // is read: a path, a tree
	rest []byte
	size int // of the whole, for offsets
	err  error
}

func (r *pathReader) fail(format string, args ...any) {
	if r.err == nil {
		r.err = fmt.Errorf("%w %s: offset %d: %s", ErrSyntax, r.what, r.size-len(r.rest), fmt.Sprintf(format, args...))
		r.rest = nil
	}
}

// take returns the next n bytes.
func (r *pathReader) take(what string, n int) []byte {
	if len(r.rest) < n {
		r.fail("%d bytes are left, expected %d for %s", len(r.rest), n, what)
		return nil
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

// varint returns the next varint, of at most limit and in shortest form.
func (r *pathReader) varint(what string, limit uint64) uint64 {
	if r.err != nil {
		return 0
	}
	v, n := binary.Uvarint(r.rest)
	switch {
	case n <= 0:
		r.fail("no valid 64-bit varint for %s", what)
		return 0
	case n > 1 && r.rest[n-1] == 0:
		r.fail("%s: varint of %d bytes is not the shortest encoding", what, n)
		return 0
	case v > limit:
		r.fail("%s %d, expected at most %d", what, v, limit)
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

// side returns what stands for a closed node.
func (r *pathReader) side() (s side) {
	copy(s.hash[:], r.take("a sibling's hash", merkle.HashSize))
	s.live = r.varint("live count", 1<<64-1)
	if b := r.take("a sibling's height", 1); b != nil {
		s.height = b[0]
	}
	return s
}

// route returns the next routing key, of which a part may be taken from a key.
func (r *pathReader) route(key []byte) []byte {
	c, more := r.cutRoute(key)
	if r.err != nil {
		return nil
	}
	return slices.Concat(key[:c], more)
}

// cutRoute returns the next routing key in two pieces: how many bytes of a key it begins
// with, and what follows them.
func (r *pathReader) cutRoute(key []byte) (c int, more []byte) {
	c = int(r.varint("common prefix length", uint64(len(key))))
	more = r.take("a routing key", int(r.varint("suffix length", uint64(MaxKey-c))))
	if n := c + len(more); r.err == nil && n < MinKey {
		r.fail("routing key of %d bytes, expected %d to %d", n, MinKey, MaxKey)
	}
	if len(more) > 0 && c < len(key) && more[0] == key[c] {
		r.fail("common prefix length %d is not the longest possible", c)
	}
	return c, more
}

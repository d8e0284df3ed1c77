package evidence

import (
	"bytes"
	"crypto"
	"crypto/sha256"
	"slices"

	"golang.org/x/crypto/cryptobyte"
)

// Sum hashes the concatenation of parts.
func Sum(h crypto.Hash, parts ...[]byte) []byte {
	state := h.New()
	for _, part := range parts {
		state.Write(part)
	}
	return state.Sum(nil)
}

// Node returns the hash that stands for a list of hashes: the hash of their concatenation in ascending order. A list of
// one stands for itself.
func Node(h crypto.Hash, list [][]byte) []byte {
	if len(list) == 1 {
		return list[0]
	}
	return Sum(h, slices.SortedFunc(slices.Values(list), bytes.Compare)...)
}

// Tree is a binary hash tree as in RFC 4998 section 4.2. Each level pairs neighbours from the left, and an odd last
// node moves up unchanged. Unlike in RFC 6962, a node hashes its children in sorted order and without a prefix.
type Tree struct {
	size   int      // of a hash
	levels [][]byte // concatenated hashes, from the leaves to the root
}

// NewTree builds the tree over concatenated hashes, of which there must be at least one. It keeps leaves.
func NewTree(h crypto.Hash, leaves []byte) *Tree {
	t, state := &Tree{size: h.Size(), levels: [][]byte{leaves}}, h.New()
	for level := leaves; len(level) > t.size; {
		next := make([]byte, 0, len(level)/2+t.size)
		for ; len(level) >= 2*t.size; level = level[2*t.size:] {
			a, b := level[:t.size], level[t.size:2*t.size]
			if bytes.Compare(a, b) > 0 {
				a, b = b, a
			}
			if h == crypto.SHA256 { // the common case, without the interface's overhead
				var pair [2 * sha256.Size]byte
				copy(pair[copy(pair[:], a):], b)
				sum := sha256.Sum256(pair[:])
				next = append(next, sum[:]...)
				continue
			}
			state.Reset()
			state.Write(a)
			state.Write(b)
			next = state.Sum(next)
		}
		level = append(next, level...)
		t.levels = append(t.levels, level)
	}
	return t
}

// Root returns the hash that a token stamps.
func (t *Tree) Root() []byte { return t.levels[len(t.levels)-1] }

// Len returns the number of leaves.
func (t *Tree) Len() int { return len(t.levels[0]) / t.size }

// Leaf returns a leaf, counted from 0.
func (t *Tree) Leaf(i int) []byte { return t.levels[0][i*t.size : (i+1)*t.size] }

// AppendPath appends the siblings on the way from a leaf to the root.
func (t *Tree) AppendPath(path [][]byte, leaf int) [][]byte {
	for _, level := range t.levels {
		if at := (leaf ^ 1) * t.size; at < len(level) {
			path = append(path, level[at:at+t.size])
		}
		leaf /= 2
	}
	return path
}

// Reduce returns the reduced hash tree for a leaf that is the [Node] of group, and has the siblings in path.
//
// Implementations disagree on whether a first list with one hash is hashed again. Reduce never writes such a list.
func Reduce(group, path [][]byte) (lists [][][]byte) {
	if len(group) == 1 && len(path) == 0 {
		return nil
	}
	first := slices.Clone(group)
	if len(group) == 1 {
		first, path = append(first, path[0]), path[1:]
	}
	slices.SortFunc(first, bytes.Compare)
	lists = append(make([][][]byte, 0, 1+len(path)), first)
	for i := range path {
		lists = append(lists, path[i:i+1])
	}
	return lists
}

// RenewalGroup returns the hashes that a time-stamp renewal of the chain covers. RFC 4998 section 5.2 requires only the
// last token. Bouncy Castle requires all of them, and they form a valid data object group.
func (c Chain) RenewalGroup() (group [][]byte) {
	for _, s := range c {
		group = append(group, Sum(c[0].Hash, s.Token))
	}
	return group
}

// Rehash returns the leaf with which a hash renewal covers data and its chains. digest is the new hash of the data.
// It comes first, unsorted, as other implementations expect.
func Rehash(h crypto.Hash, digest []byte, chains []Chain) []byte {
	return Sum(h, digest, chainsDigest(h, chains))
}

// chainsDigest hashes the DER of an ArchiveTimeStampSequence.
func chainsDigest(h crypto.Hash, chains []Chain) []byte {
	b := cryptobyte.NewBuilder(make([]byte, 0, (&Record{Chains: chains}).room()))
	addChains(b, chains)
	return Sum(h, b.BytesOrPanic())
}

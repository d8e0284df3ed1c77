package state

import (
	"bytes"
	"slices"

	"graven/internal/format/merkle"
)

// Proof shows which leaf the search for a key ends at, under a state root. If
// that leaf has the key, it is the key's newest version. If it has another, the
// key never had one. A Proof is a plain value: it owns its slices, and it is
// worth nothing before [Proof.Verify].
type Proof struct {
	Spaces []SpaceLine // the other spaces that have keys, in order
	Leaf   *Leaf       // where the search ends; nil: the key's space has no keys
	Steps  []Step      // from the space's root down; empty: the leaf is the root
}

// Step is one inner node on the way: its routing key and the child that the
// search does not take. Which side that is follows from key and routing key.
type Step struct {
	Hash   merkle.Hash // of the sibling
	Live   uint64      // live keys below the sibling
	Height uint8       // of the sibling
	Route  []byte      // routing key of the node
}

// Prove returns the proof for a stored key of MinKey to MaxKey bytes. One for
// any other length does not verify. The caller owns the proof. An error says
// that a page could not be read.
func (m Map) Prove(key []byte) (Proof, error) {
	if len(key) == 0 {
		return Proof{}, nil
	}
	p := Proof{Spaces: spaceLines(m.roots(), int(key[0]))}
	root := find(m.roots(), key[0])
	if root == nil {
		return p, nil
	}
	p.Steps = make([]Step, 0, root.height)
	text := make([]byte, 0, 4*len(key)) // routing keys so far: a few pieces of memory for all of them
	for next := *root; ; {
		n, err := m.pages().follow(&next)
		if err != nil {
			return Proof{}, err
		}
		if n.height == 0 {
			p.Leaf = new(n.export())
			return p, nil
		}
		taken, other, route := n.split()
		if bytes.Compare(key, route) >= 0 {
			taken, other = other, taken
		}
		next, text = taken, append(text, route...)
		s := other.side()
		p.Steps = append(p.Steps, Step{s.hash, s.live, s.height, slices.Clip(text[len(text)-len(route):])})
	}
}

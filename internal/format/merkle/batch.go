package merkle

import "graven/internal/util/hashpair"

// A large transaction spends much of its time on the short hashes of its op lines, so they are computed several at a time.

// minBatch is the number of hashes below which that saves nothing.
const minBatch = 8

// LeafHashes returns the [LeafHash] of each line.
func LeafHashes(lines [][]byte) []Hash {
	leaves := make([]Hash, len(lines))
	if len(lines) >= minBatch {
		hashpair.Sums(leaves, []byte{0x00}, func(i int) []byte { return lines[i] })
		return leaves
	}
	for i, line := range lines {
		leaves[i] = LeafHash(line)
	}
	return leaves
}

// RootOf returns the root over leaf hashes that are all at hand. It hashes the tree level by level, and the last node of
// an odd level moves up unchanged.
func RootOf(leaves []Hash) Hash {
	var spare []Hash
	for len(leaves) >= 2*minBatch {
		pairs := len(leaves) / 2
		if spare == nil {
			spare = make([]Hash, pairs+1)
		}
		var children [2 * HashSize]byte
		hashpair.Sums(spare[:pairs], []byte{0x01}, func(i int) []byte {
			copy(children[:], leaves[2*i][:])
			copy(children[HashSize:], leaves[2*i+1][:])
			return children[:]
		})
		leaves = append(spare[:pairs], leaves[2*pairs:]...)
	}
	var t Tree
	for _, leaf := range leaves {
		t.Append(leaf)
	}
	return t.Root()
}

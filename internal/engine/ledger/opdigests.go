package ledger

import (
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/util/hashpair"
)

// A large transaction spends much of its time on the short hashes of its op lines, so it computes them in pairs.

// DigestsOf are the RFC 6962 leaf hashes of op lines, as [record.OpDigest] gives them.
func DigestsOf(lines [][]byte) []merkle.Hash {
	digests := make([]merkle.Hash, len(lines))
	if len(lines) >= MinBulk {
		hashpair.Sums(digests, []byte{0x00}, func(i int) []byte { return lines[i] })
		return digests
	}
	for i, line := range lines {
		digests[i] = record.OpDigest(line)
	}
	return digests
}

// RootOfDigests is [merkle.RootOf]. It hashes the tree level by level, and the last node of an odd level moves up unchanged.
func RootOfDigests(digests []merkle.Hash) merkle.Hash {
	var children [2 * merkle.HashSize]byte
	level, spare := digests, make([]merkle.Hash, (len(digests)+1)/2)
	for len(level) >= MinBulk {
		pairs := len(level) / 2
		hashpair.Sums(spare[:pairs], []byte{0x01}, func(i int) []byte {
			copy(children[:], level[2*i][:])
			copy(children[merkle.HashSize:], level[2*i+1][:])
			return children[:]
		})
		level = append(spare[:pairs], level[2*pairs:]...)
	}
	return merkle.RootOf(level)
}

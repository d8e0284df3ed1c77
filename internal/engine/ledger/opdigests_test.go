package ledger

import (
	"bytes"
	"testing"

	"graven/internal/format/merkle"
)

func TestDigestsAndTheirRootEqualThoseOfPackageMerkle(t *testing.T) {
	var lines [][]byte
	var want []merkle.Hash
	for n := range 300 {
		digests := DigestsOf(lines)
		if got := RootOfDigests(digests); got != merkle.RootOf(want) || got != merkle.RootOf(digests) {
			t.Fatalf("%d lines have the root %v, want %v", n, got, merkle.RootOf(want))
		}
		line := bytes.Repeat([]byte{byte(n)}, 100+n*n%500)
		lines, want = append(lines, line), append(want, merkle.LeafHash(line))
	}
}

package merkle

import (
	"bytes"
	"testing"
)

func TestBatchesGiveTheRootOfSingleHashes(t *testing.T) {
	var lines [][]byte
	var want Tree
	for n := range 300 {
		leaves := LeafHashes(lines)
		if got, again := RootOf(leaves), RootOf(leaves); got != want.Root() || again != got {
			t.Fatalf("%d lines have the root %v and then %v, want %v", n, got, again, want.Root())
		}
		line := bytes.Repeat([]byte{byte(n)}, 100+n*n%500)
		lines = append(lines, line)
		want.Append(LeafHash(line))
	}
}

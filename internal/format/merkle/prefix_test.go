package merkle

import (
	"slices"
	"testing"
)

func TestMultiPrefixRootsOfEverySelection(t *testing.T) {
	t.Parallel()
	var all []Hash
	for size := uint64(1); size <= 9; size++ {
		all = append(all, LeafHash([]byte{byte(size)}))
		for set := 1; set < 1<<size; set++ {
			var indices []uint64
			var leaves, path, want []Hash
			for i := range size {
				if set>>i&1 == 1 {
					indices, leaves, want = append(indices, i), append(leaves, all[i]), append(want, RootOf(all[:i]))
				}
			}
			var spans []span
			multiSpans(indices, 0, size, &spans)
			for _, s := range spans {
				path = append(path, RootOf(all[s.lo:s.hi]))
			}
			if got, err := MultiPrefixRoots(indices, size, leaves, path); err != nil || !slices.Equal(got, want) {
				t.Fatalf("leaves %d of %d: %v, %v", indices, size, got, err)
			}
		}
	}
}

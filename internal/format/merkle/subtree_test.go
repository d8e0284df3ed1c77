package merkle

import (
	"errors"
	"slices"
	"testing"

	"filippo.io/torchwood"
	"golang.org/x/mod/sumdb/tlog"

	"graven/internal/testkit/tally"
)

// TestEverySubtreeUpTo64 makes the proofs of all subtrees of small trees with this package and with
// torchwood, which must agree; each takes the other's, and neither a forgery.
func TestEverySubtreeUpTo64(t *testing.T) {
	tally.FromCI(t)
	const limit = 64
	leaves := testLeaves(limit)
	proofs, refused := 0, 0
	for size := uint64(1); size <= limit; size++ {
		r := &naiveReader{t: t, leaves: leaves[:size]}
		root := RootOf(leaves[:size])
		for start := range size + 1 {
			for end := range size + 2 {
				if !torchwood.ValidSubtree(int64(start), int64(end)) || end > size {
					if _, err := SubtreeProof(start, end, size, r); !errors.Is(err, ErrRange) {
						t.Fatalf("[%d, %d) of %d: %v, wanted ErrRange", start, end, size, err)
					}
					if err := VerifySubtree(start, end, size, root, root, nil); !errors.Is(err, ErrRange) {
						t.Fatalf("[%d, %d) of %d: %v, wanted ErrRange", start, end, size, err)
					}
					continue
				}
				sub := RootOf(leaves[start:end])
				path, err := SubtreeProof(start, end, size, r)
				if err != nil {
					t.Fatal(err)
				}
				theirs, err := torchwood.ProveSubtree(int64(size), int64(start), int64(end), tlogReader(r))
				if err != nil || !slices.Equal(toTlog(path), theirs) {
					t.Fatalf("[%d, %d) of %d: ours %v, theirs %v, %v", start, end, size, path, theirs, err)
				}
				proofs++
				both := func(start, end uint64, sub, root Hash, path []Hash) bool {
					ours := VerifySubtree(start, end, size, sub, root, path)
					theirs := torchwood.CheckSubtree(toTlog(path), int64(size), tlog.Hash(root), int64(start), int64(end), tlog.Hash(sub))
					if (ours == nil) != (theirs == nil) {
						t.Fatalf("[%d, %d) of %d: ours %v, theirs %v", start, end, size, ours, theirs)
					}
					return ours == nil
				}
				if !both(start, end, sub, root, path) {
					t.Fatalf("[%d, %d) of %d is refused", start, end, size)
				}
				flipped := func(h Hash) Hash { h[end%HashSize] ^= 1; return h }
				forged := both(start, end, flipped(sub), root, path) || both(start, end, sub, flipped(root), path) ||
					both(start, end, sub, root, append(slices.Clone(path), sub))
				for i := range path {
					other := slices.Clone(path)
					other[i] = flipped(other[i])
					forged = forged || both(start, end, sub, root, other) || both(start, end, sub, root, slices.Delete(other, i, i+1))
				}
				if step := end - start; end+step <= size && torchwood.ValidSubtree(int64(start+step), int64(end+step)) {
					forged = forged || both(start+step, end+step, sub, root, path) // its neighbour
				}
				if forged {
					t.Fatalf("[%d, %d) of %d: a forgery is taken", start, end, size)
				}
				refused += 3 + 2*len(path)
			}
		}
	}
	if proofs < 5000 {
		t.Errorf("%d proofs only", proofs)
	}
	t.Logf("%d proofs, %d forgeries", proofs, refused)
}

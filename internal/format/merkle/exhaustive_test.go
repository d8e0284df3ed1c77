package merkle

import (
	"os"
	"slices"
	"testing"

	"github.com/transparency-dev/merkle/proof"
	"github.com/transparency-dev/merkle/rfc6962"
	"golang.org/x/mod/sumdb/tlog"

	"graven/internal/testkit/tally"
)

// Three verifiers that know nothing of each other judge every proof of every small
// tree, and what a forger could make of it.

// claim is all that a verifier is given: that the leaf at m, or the tree of the first m
// leaves, is in the tree of n.
type claim struct {
	consistency bool
	m, n        uint64
	part, root  Hash // the leaf or the older root, and the root of n
	path        []Hash
}

// verdicts are those of this package, of transparency-dev/merkle and of tlog.
func (c *claim) verdicts() (ours, theirs, tlogs bool) {
	const most = 1 << 62 // tlog finds no power of two behind it, and does not end
	small := c.m <= most && c.n <= most
	if c.consistency {
		ours = VerifyConsistency(c.m, c.n, c.part, c.root, c.path) == nil
		theirs = proof.VerifyConsistency(rfc6962.DefaultHasher, c.m, c.n, toBytes(c.path), c.part[:], c.root[:]) == nil
		tlogs = small && tlog.CheckTree(toTlog(c.path), int64(c.n), tlog.Hash(c.root), int64(c.m), tlog.Hash(c.part)) == nil
	} else {
		ours = VerifyInclusion(c.m, c.n, c.part, c.root, c.path) == nil
		theirs = proof.VerifyInclusion(rfc6962.DefaultHasher, c.m, c.n, c.part[:], toBytes(c.path), c.root[:]) == nil
		tlogs = small && tlog.CheckRecord(toTlog(c.path), int64(c.n), tlog.Hash(c.root), int64(c.m), tlog.Hash(c.part)) == nil
	}
	return ours, theirs, tlogs || !small && theirs
}

// forgeries makes every small change to a claim, and says what it is. None is true: in
// a tree of a given size each position has one hash, and the way to it one form.
func (c *claim) forgeries(try func(what string, f claim)) {
	with := func(what string, change func(f *claim)) {
		f := *c
		change(&f)
		try(what, f)
	}
	for i := range c.path {
		with("a bit of the path", func(f *claim) {
			f.path = slices.Clone(c.path)
			f.path[i][i%HashSize] ^= 1 << (i % 8)
		})
		with("a hash less", func(f *claim) { f.path = slices.Delete(slices.Clone(c.path), i, i+1) })
		with("a hash twice", func(f *claim) { f.path = slices.Insert(slices.Clone(c.path), i, c.path[i]) })
		with("the part itself in the path", func(f *claim) {
			f.path = slices.Clone(c.path)
			f.path[i] = c.part
		})
		if i > 0 && c.path[i] != c.path[i-1] {
			with("two hashes swapped", func(f *claim) {
				f.path = slices.Clone(c.path)
				f.path[i], f.path[i-1] = f.path[i-1], f.path[i]
			})
		}
	}
	with("a surplus hash", func(f *claim) { f.path = append(slices.Clone(c.path), EmptyRoot()) })
	with("a bit of the part", func(f *claim) { f.part[c.m%HashSize] ^= 1 })
	with("a bit of the root", func(f *claim) { f.root[c.n%HashSize] ^= 1 })
	if c.part != c.root {
		with("part and root swapped", func(f *claim) { f.part, f.root = f.root, f.part })
	}
	for _, m := range []uint64{0, 1, c.m - 1, c.m + 1, c.n - 1, c.n, c.n + 1, 1 << 63} {
		// Every tree goes on from the empty one: that claim is about nothing.
		if m != c.m && (m > 0 || !c.consistency) {
			with("another position", func(f *claim) { f.m = m })
		}
	}
	if len(c.path) > 0 && !c.consistency {
		for _, node := range []Hash{NodeHash(c.part, c.path[0]), NodeHash(c.path[0], c.part)} {
			with("a node as a leaf", func(f *claim) { f.m, f.part, f.path = c.m/2, node, c.path[1:] })
		}
	}
}

// judge fails the test unless all accept the claim and nobody a forgery of it. It
// returns how many there were.
func (c *claim) judge(t *testing.T) (refused int) {
	t.Helper()
	if ours, theirs, tlogs := c.verdicts(); !ours || !theirs || !tlogs {
		t.Fatalf("%+v: ours says %t, transparency-dev %t, tlog %t", c, ours, theirs, tlogs)
	}
	c.forgeries(func(what string, f claim) {
		if ours, theirs, tlogs := f.verdicts(); ours || theirs || tlogs {
			t.Fatalf("%s: %+v: ours says %t, transparency-dev %t, tlog %t", what, f, ours, theirs, tlogs)
		}
		refused++
	})
	// The size comes from a signature. Of a wrong one no proof tells for sure, since a
	// leaf can stand alike in two trees; but all must say the same.
	for _, n := range []uint64{0, c.n - 1, c.n + 1, 2 * c.n} {
		f := *c
		f.n = n
		ours, theirs, tlogs := f.verdicts()
		if ours != theirs || ours != tlogs {
			t.Fatalf("size %d: %+v: ours says %t, transparency-dev %t, tlog %t", n, f, ours, theirs, tlogs)
		}
		if !ours {
			refused++
		}
	}
	return refused
}

// TestEveryProofUpTo256 makes all proofs of trees of up to 256 leaves with three
// programs, which must agree, and has each of them checked by all three.
func TestEveryProofUpTo256(t *testing.T) {
	tally.FromCI(t)
	const limit = 256
	forged := func(n uint64) bool { return n <= 48 || n&(n-1) == 0 || n&(n+1) == 0 || (n-1)&(n-2) == 0 }
	if os.Getenv("GRAVEN_DEEP") != "" {
		forged = func(uint64) bool { return true }
	} else if testing.Short() {
		forged = func(n uint64) bool { return n <= 20 }
	}
	leaves := testLeaves(limit)
	nodes, roots := nodeMap{}, []Hash{EmptyRoot()}
	var tree Tree
	for _, leaf := range leaves {
		tree.AppendNodes(leaf, func(id NodeID, h Hash) { nodes[id] = h })
		roots = append(roots, tree.Root())
	}
	// made is a proof as transparency-dev makes it.
	made := func(t *testing.T, n proof.Nodes, err error) []Hash {
		if err != nil {
			t.Fatal(err)
		}
		hashes := make([][]byte, len(n.IDs))
		for i, id := range n.IDs {
			h := nodes[NodeID{uint8(id.Level), id.Index}]
			hashes[i] = h[:]
		}
		if hashes, err = n.Rehash(hashes, rfc6962.DefaultHasher.HashChildren); err != nil {
			t.Fatal(err)
		}
		path := make([]Hash, len(hashes))
		for i, h := range hashes {
			path[i] = Hash(h)
		}
		return path
	}
	for _, consistency := range []bool{false, true} {
		name := "inclusion"
		if consistency {
			name = "consistency"
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			proofs, refused := 0, 0
			for n := uint64(1); n <= limit; n++ {
				for i := range n {
					c := claim{consistency: consistency, m: i, n: n, part: leaves[i], root: roots[n]}
					var tlogs []tlog.Hash
					var theirs []Hash
					var err1, err2 error
					if consistency {
						c.m, c.part = i+1, roots[i+1]
						c.path, err1 = ConsistencyProof(c.m, n, nodes)
						tlogs, err2 = tlog.ProveTree(int64(n), int64(c.m), tlogReader(nodes))
						n, err := proof.Consistency(c.m, n)
						theirs = made(t, n, err)
					} else {
						c.path, err1 = InclusionProof(i, n, nodes)
						tlogs, err2 = tlog.ProveRecord(int64(n), int64(i), tlogReader(nodes))
						n, err := proof.Inclusion(i, n)
						theirs = made(t, n, err)
					}
					if err1 != nil || err2 != nil || !slices.Equal(c.path, theirs) || !slices.Equal(toTlog(c.path), tlogs) {
						t.Fatalf("%d in %d: ours %v, %v; transparency-dev's %v; tlog's %v, %v", c.m, n, c.path, err1, theirs, tlogs, err2)
					}
					proofs++
					if forged(n) {
						refused += c.judge(t)
					} else if ours, theirs, tlogs := c.verdicts(); !ours || !theirs || !tlogs {
						t.Fatalf("%+v: ours says %t, transparency-dev %t, tlog %t", c, ours, theirs, tlogs)
					}
				}
			}
			if proofs != limit*(limit+1)/2 || refused == 0 {
				t.Errorf("%d proofs and %d forgeries", proofs, refused)
			}
			tally.Add(t, tally.Forgeries, refused)
		})
	}
}

// TestForgeriesInSizesNobodyCanBuild has the same changes around the powers of two up to
// the end of numbers.
func TestForgeriesInSizesNobodyCanBuild(t *testing.T) {
	tally.FromCI(t)
	refused := 0
	for k, n := range edgeSizes() {
		if testing.Short() && k%4 > 0 {
			continue
		}
		for _, i := range edgeIndexes(n) {
			u := uniform{special: i, leaf: LeafHash(nil)}
			root, path := u.mustProve(t, i, n)
			refused += (&claim{m: i, n: n, part: u.leaf, root: root, path: path}).judge(t)
			old, err := RootFrom(i+1, u)
			if err != nil {
				t.Fatal(err)
			}
			if path, err = ConsistencyProof(i+1, n, u); err != nil {
				t.Fatal(err)
			}
			refused += (&claim{consistency: true, m: i + 1, n: n, part: old, root: root, path: path}).judge(t)
		}
	}
	tally.Add(t, tally.Forgeries, refused)
}

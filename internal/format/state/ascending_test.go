package state

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"graven/internal/testkit/tally"
)

// stretches returns leaves whose keys mostly ascend, with steps of all sizes.
func stretches(rng *rand.Rand, seq uint64) (leaves []Leaf) {
	for range 1 + rng.IntN(4) {
		space, at, step := "ak"[rng.IntN(2)], rng.IntN(20_000), 1<<rng.IntN(8)
		for range rng.IntN(200) {
			at += rng.IntN(step + 1)
			key := fmt.Appendf(nil, "%ca long common prefix %06d", space, at)
			leaves = append(leaves, Leaf{Key: key, Seq: seq, N: 1, Created: seq, Live: rng.IntN(5) > 0})
		}
	}
	return leaves
}

// PutAll gives the tree of the reference implementation, in memory and on pages, and leaves
// earlier maps as they were.
func TestPutAllAgainstPut(t *testing.T) {
	for seed := range tally.Seeds(uint64(tally.Cases(4, 40, 400))) {
		rng := rand.New(rand.NewPCG(seed, 1))
		var one, all Map
		files, cache := &shelf{}, NewCache(1<<16)
		for seq := uint64(1); seq <= 10; seq++ {
			leaves, before := stretches(rng, seq), all
			for _, l := range leaves {
				one = put(t, one, l) // a Map after each, so that no node is reused
			}
			e := all.Edit()
			if n, err := e.PutAll(leaves); n != len(leaves) || err != nil {
				t.Fatalf("seed %d: %d of %d leaves: %v", seed, n, len(leaves), err)
			}
			for _, l := range stretches(rng, seq) {
				got, want := sure(e.Next(l.Key)), sure(one.Next(l.Key))
				if _, there := sure2(one.Get(l.Key)); !bytes.Equal(got, want) || there != bytes.Equal(got, l.Key) {
					t.Fatalf("seed %d: next after %q is %q, expected %q", seed, l.Key, got, want)
				}
			}
			if all = e.Map(); all.Root() != one.Root() || all.Len() != one.Len() || all.Puts() != before.Puts()+len(leaves) {
				t.Fatalf("seed %d, seq %d: the trees differ", seed, seq)
			}
			checkMap(t, before)
			if rng.IntN(3) == 0 {
				all = files.write(t, all, 0, cache)
			}
		}
	}
}

func TestPutAllStopsAtAnError(t *testing.T) {
	leaves := leavesOf([][]byte{[]byte("ka"), []byte("kb"), []byte("kc"), []byte("kd")}, 0, 4)
	leaves[2].N = 0
	e := Map{}.Edit()
	if n, err := e.PutAll(leaves); n != 2 || !errors.Is(err, ErrLeaf) || e.Map().Root() != put(t, Map{}, leaves[:2]...).Root() {
		t.Errorf("%d leaves were put: %v", n, err)
	}
}

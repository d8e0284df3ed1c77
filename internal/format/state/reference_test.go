package state

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"graven/internal/format/merkle"
	"graven/internal/testkit/tally"
)

// snapshot is a Map, and what the reference had at that time.
type snapshot struct {
	Map
	root   merkle.Hash
	leaves []Leaf
}

// TestAgainstTheReference compares trees of three bands with the text of the format. The pages are written, moved and
// reopened through caches of one page, puts fail at unreadable pages, and every earlier version is asked again at the end.
func TestAgainstTheReference(t *testing.T) {
	for seed := range tally.Seeds(uint64(tally.Cases(4, 40, 400))) {
		r := rand.New(rand.NewPCG(seed, 9))
		keys := keysOf([]string{"random", "shuffled", "sorted"}[seed%3], 400)
		files, truth, naive := &shelf{}, model{}, naiveMap{}
		var m, ground Map
		var moves *Moves
		var snapshots []snapshot
		for seq := uint64(1); seq < 600; {
			e, some := m.Edit(), make([][]byte, 1+r.IntN([]int{3, 2 * MinFetch}[r.IntN(2)]))
			for i := range some {
				some[i] = keys[min(int(seq)+i, r.IntN(4*len(keys)))%len(keys)]
			}
			e.Fetch(some)
			for _, key := range some {
				l := truth.write(key, seq, r.IntN(4) > 0)
				naive.put(l)
				seq++
				putDespiteAFault(t, e, l, files, r.IntN(5))
				if next := sure(e.Next(key)); !bytes.Equal(next, key) {
					t.Fatalf("seed %d: the next key from %x is %x", seed, key, next)
				}
			}
			m = e.Map()
			if moves != nil {
				m, moves = moves.Rebase(m, ground), nil
			} else if r.IntN(3) > 0 {
				ground, moves = files.ground(t, m, Again{Below: uint32(r.IntN(len(files.files) + 1)), From: NoFile}, NewCache(1))
			}
			s := snapshot{Map: m, root: merkle.Hash(naive.root())}
			for _, key := range truth.keys() {
				s.leaves = append(s.leaves, truth[key])
			}
			snapshots = append(snapshots, s)
		}
		for _, s := range snapshots {
			s.check(t, keys[r.IntN(len(keys))])
		}
	}
}

// putDespiteAFault first tries a put with a disk that fails after some reads.
func putDespiteAFault(t *testing.T, e *Edit, l Leaf, files *shelf, reads int) {
	if sound := e.pages; sound != nil {
		e.pages = &pages{&failsLater{files, make(chan struct{}, reads)}, sound.cache}
		err := e.Put(l)
		if e.pages = sound; err == nil {
			return
		} else if !errors.Is(err, errNoMoreReads) {
			t.Fatal(err)
		}
	}
	if err := e.Put(l); err != nil {
		t.Fatal(err)
	}
}

func (s snapshot) check(t *testing.T, key []byte) {
	checkMap(t, s.Map)
	if s.Root() != s.root || s.Weight() != heldInAll(s.Map) || !slices.EqualFunc(slices.Collect(leavesIn(t, s.Map)), s.leaves, equal) {
		t.Fatalf("the map of %d keys has another root, weight or list than the reference", len(s.leaves))
	}
	i, there := slices.BinarySearchFunc(s.leaves, key, func(l Leaf, key []byte) int { return bytes.Compare(l.Key, key) })
	if got, err := sure(s.Prove(key)).Verify(key, s.root); err != nil || (got.Leaf != nil) != there || there && !equal(*got.Leaf, s.leaves[i]) {
		t.Fatalf("the proof of %x gives %+v, %v", key, got, err)
	}
	from := Range{From: key}
	if got, err := sure(s.ProveRange(from, All)).Verify(from, All, s.root); err != nil || !slices.EqualFunc(got.Leaves, s.leaves[i:], equal) {
		t.Fatalf("the list from %x has %d leaves, expected %d: %v", key, len(got.Leaves), len(s.leaves[i:]), err)
	}
}

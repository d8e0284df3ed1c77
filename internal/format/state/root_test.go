package state

import (
	"errors"
	"math/rand/v2"
	"runtime"
	"testing"
)

// TestRootWithAnyWorkers compares an Edit that is asked for roots with one that gives a Map after every group. The Maps
// that it gives in between must never change.
func TestRootWithAnyWorkers(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	for seed := range uint64(6) {
		runtime.GOMAXPROCS([]int{1, 2, 16}[seed%3])
		keys, r := keysOf([]string{"sorted", "random"}[seed%2], 3000), rand.New(rand.NewPCG(seed, 1))
		plain, inPlace, files, truth := Map{}.Edit(), Map{}.Edit(), &shelf{}, model{}
		var versions [][2]Map
		seq := uint64(0)
		for group := range 30 {
			some := make([][]byte, r.IntN([]int{3, 40, 200, 1200}[r.IntN(4)]))
			for i := range some {
				some[i] = keys[r.IntN(100*(group+1))]
			}
			for i, unwritten := range inPlace.Fetch(some) {
				if _, there := sure2(plain.Get(some[i])); there && unwritten {
					t.Fatalf("seed %d, group %d: key %x has a version", seed, group, some[i])
				}
			}
			for _, key := range some {
				seq++
				l := truth.write(key, seq, seq%5 > 0)
				if err := errors.Join(plain.Put(l), inPlace.Put(l)); err != nil {
					t.Fatal(err)
				}
			}
			want := plain.Map()
			if r.IntN(4) > 0 && inPlace.Root() != want.Root() {
				t.Fatalf("seed %d, group %d: the roots differ", seed, group)
			}
			if r.IntN(4) == 0 {
				versions = append(versions, [2]Map{want, inPlace.Map()})
			}
			if group == 15 || group == 24 {
				inPlace = files.write(t, inPlace.Map(), 0, nil).Edit()
			}
		}
		for _, v := range versions {
			verify(t, v[1])
			sameAnswers(t, v[0], v[1], keys[r.IntN(len(keys))], keys[r.IntN(len(keys))])
		}
	}
}

package seqset

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestSetYieldsWhatWasAdded(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var set Set
	want := []uint64{pageSize - 1, pageSize, pageSize + 1}
	set.AddRange(pageSize-1, pageSize+1)
	for range 2000 {
		seq := random.Uint64N(1 << random.UintN(40))
		set.Add(seq)
		want = append(want, seq)
	}
	slices.Sort(want)
	want = slices.Compact(want)
	if got := slices.Collect(set.All()); !slices.Equal(got, want) || set.Len() != len(want) {
		t.Errorf("the set yields %d records and counts %d, expected %d", len(got), set.Len(), len(want))
	}
}

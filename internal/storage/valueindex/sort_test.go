package valueindex

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestSortRows(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for _, n := range []int{0, 1, 2, 7, 3000} {
		rows := make([]row, n)
		for i := range rows {
			keys := []key{idKind, idKind | (1<<keyBits - 1), idKind | key(rng.Uint64N(1<<keyBits)), encSizeKey(rng.Uint64())}
			rows[i] = row{keys[rng.IntN(len(keys))], rng.Uint64N(50)}
		}
		got := sortRows(rows)
		slices.SortFunc(rows, func(a, b row) int { return cmp.Or(cmp.Compare(a.key, b.key), cmp.Compare(b.seq, a.seq)) })
		if !slices.Equal(got, rows) {
			t.Errorf("%d rows are not in order", n)
		}
	}
}

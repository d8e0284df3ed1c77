package index

import (
	"math/rand/v2"
	"slices"
	"testing"

	"graven/internal/format/record"
	"graven/internal/storage/segment"
)

func textOfRows(t *testing.T, r rows) (list []string) {
	for row, err := range r.each() {
		must(t, err)
		list = append(list, string(row.Key)+"="+string(row.Value))
	}
	return list
}

// The ids repeat and share their first bytes, and one class is a prefix of another.
func TestPlaces(t *testing.T) {
	rng := rand.New(rand.NewPCG(4, 4))
	someID := func() record.ID {
		return record.ID{0: byte(rng.IntN(16) * 17), 7: byte(rng.IntN(4)), 31: byte(rng.IntN(8))}
	}
	for _, n := range []int{0, 1, 5, 6 * batch} {
		const bits = 1
		var list []Place
		var shards [1 << bits][]segment.Row
		first := map[record.ID]Place{}
		for i := range n {
			a := Place{ID: someID(), Class: []string{"a", "ab", "b"}[rng.IntN(3)], Chunk: rng.IntN(3) == 0, Offset: int64(i)}
			shard := &shards[shardOf(a.ID, bits)]
			list, *shard = append(list, a), append(*shard, segment.Row{Key: a.appendKey(nil), Value: a.appendValue(nil)})
			if old, known := first[a.ID]; !a.Chunk && (!known || a.Class < old.Class) {
				first[a.ID] = a
			}
		}
		p := sortPlaces(list)
		for shard, unsorted := range shards {
			got, want := p.shardRows(shard, bits), sortedRows(unsorted, shardTable(shard))
			if got.keys != want.keys || !slices.Equal(textOfRows(t, got), textOfRows(t, want)) {
				t.Errorf("%d artifacts: the rows of shard %d differ", n, shard)
			}
		}
		items := make([]Item, 2*batch+1)
		for i := range items {
			items[i].Version.Value = someID()
		}
		for i, got := range p.findAll(nil, items) {
			id := items[i].Version.Value
			if want, known := first[id]; known != (got != nil) || known && *got != want || got != p.find(&id) {
				t.Fatalf("%d artifacts: %v is at %v, expected %v", n, id, got, want)
			}
		}
	}
}

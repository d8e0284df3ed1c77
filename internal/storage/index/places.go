package index

import (
	"bytes"
	"iter"
	"slices"
	"sort"

	"graven/internal/format/record"
	"graven/internal/storage/segment"
)

// places is the artifacts of a run in the order of their rows. It gives both the rows of the
// shards and the places in the rows of `keys`.
type places struct {
	list []Place
	ranking
}

func sortPlaces(list []Place) *places {
	head := func(i int) uint64 { return headOf(list[i].ID[:]) }
	var a, b []byte
	return &places{list, rank(len(list), head, func(i, j int) int {
		a, b = list[i].appendKey(a[:0]), list[j].appendKey(b[:0])
		return bytes.Compare(a, b)
	})}
}

// find returns where a value is stored in a numbered block, in the first of its classes. It
// returns nil if the run did not store it there.
func (p *places) find(id *record.ID) *Place {
	head := headOf(id[:])
	return p.among(withHead(p.bucket(head), head), id)
}

// findAll appends the result of find for the value of each item. It takes each step for
// many items in turn, so that their cache misses overlap.
func (p *places) findAll(found []*Place, items []Item) []*Place {
	var candidates [batch][]ranked
	for items := range slices.Chunk(items, batch) {
		for i := range items {
			candidates[i] = p.bucket(headOf(items[i].Version.Value[:]))
		}
		for i := range items {
			candidates[i] = withHead(candidates[i], headOf(items[i].Version.Value[:]))
		}
		for i := range items {
			found = append(found, p.among(candidates[i], &items[i].Version.Value))
		}
	}
	return found
}

// withHead returns the elements of a sorted list that have a head.
func withHead(list []ranked, head uint64) []ranked {
	from := sort.Search(len(list), func(i int) bool { return list[i].head >= head })
	to := from
	for to < len(list) && list[to].head == head {
		to++
	}
	return list[from:to]
}

func (p *places) among(candidates []ranked, id *record.ID) (first *Place) {
	for _, r := range candidates {
		if a := &p.list[r.at]; a.ID == *id && !a.Chunk && (first == nil || a.Class < first.Class) {
			first = a
		}
	}
	return first
}

// shardRows returns the rows of one of 1<<bits shards. Of artifacts with equal keys, the first counts.
func (p *places) shardRows(shard, bits int) rows {
	start := func(shard int) int {
		return sort.Search(len(p.order), func(i int) bool { return shardOf(p.list[p.order[i].at].ID, bits) >= shard })
	}
	order := p.order[start(shard):start(shard+1)]
	sameID := func(i int) bool {
		return i > 0 && order[i].head == order[i-1].head && p.list[order[i].at].ID == p.list[order[i-1].at].ID
	}
	ids := uint64(0)
	for i := range order {
		if !sameID(i) {
			ids++
		}
	}
	return rows{keys: ids, each: func() iter.Seq2[segment.Row, error] {
		return func(yield func(segment.Row, error) bool) {
			var key, value []byte
			ahead := make([]Place, min(len(order), batch)) // copied in one loop, so that the cache misses overlap
			for i := range order {
				if i%batch == 0 {
					for j, r := range order[i:min(i+batch, len(order))] {
						ahead[j] = p.list[r.at]
					}
				}
				a := &ahead[i%batch]
				if sameID(i) {
					if before := &p.list[order[i-1].at]; a.Class == before.Class && a.Chunk == before.Chunk {
						continue
					}
				}
				key, value = a.appendKey(key[:0]), a.appendValue(value[:0])
				if !yield(segment.Row{Key: key, Value: value}, nil) {
					return
				}
			}
		}
	}}
}

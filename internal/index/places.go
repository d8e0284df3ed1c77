package index

import (
	"bytes"
	"iter"
	"sort"

	"graven/internal/segment"
	"graven/record"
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
func (p *places) find(id *record.ID) (first *Place) {
	head := headOf(id[:])
	bucket := p.bucket(head)
	from := sort.Search(len(bucket), func(i int) bool { return bucket[i].head >= head })
	for _, r := range bucket[from:] {
		if r.head != head {
			break
		}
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
			for i, r := range order {
				a := &p.list[r.at]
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

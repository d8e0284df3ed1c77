package index

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/storage/segment"
	"graven/internal/testkit/tally"
)

// writeMany makes one record with versions of ascending keys, most of them new.
func (h *history) writeMany(rng *rand.Rand) (items []Item) {
	h.write(fmt.Sprintf("k%05d", rng.IntN(8000)), true) // also gives the record before it a version
	seq, at, step := h.next, rng.IntN(8000), 1<<rng.IntN(4)
	first := h.versions[len(h.versions)-1]
	items = append(items, Item{[]byte(first.key), first.v})
	for op := range uint32(rng.IntN(400)) {
		at += 1 + rng.IntN(step)
		key := fmt.Sprintf("k%05d", at)
		old := h.numbers[key]
		v := Version{Seq: seq, N: uint64(len(old) + 1), Op: op, Live: true, Size: 5, Value: idOf(fmt.Sprint("a", at%40)), Type: []string{"", "text/plain"}[seq/2%2]}
		if len(old) > 0 {
			v.Prev = old[len(old)-1].Seq
			if j := record.J(v.N); j > 0 {
				v.Skip = old[j-1].Seq
			}
		}
		h.versions, h.numbers[key] = append(h.versions, keyed{key, v}), append(old, v)
		items = append(items, Item{[]byte(key), v})
	}
	h.next++
	return items
}

// Versions in spans give the same answers, and the same segments, as versions in the tree.
func TestAddAllAgainstAdd(t *testing.T) {
	for seed := range tally.Seeds(uint64(tally.RareCases(2, 8, 20, 200))) {
		rng := rand.New(rand.NewPCG(seed, 2))
		h, disk, mostSpans := &history{opts: Options{Version: 1}}, fsx.NewMem(), 0 // version 1 has no places, as the model
		x := mustOpen(t, disk, h.opts)
		must(t, x.Begin(0))
		for run := range 3 {
			for range 6 {
				items := h.writeMany(rng)
				for try := range 1 + rng.IntN(2) {
					if try > 0 { // the group was refused
						for _, i := range rng.Perm(len(items)) {
							x.Cut(items[i].Key, items[0].Version.Seq)
						}
					}
					if n, err := x.AddAll(items); n != len(items) || err != nil {
						t.Fatalf("seed %d: %d of %d: %v", seed, n, len(items), err)
					}
				}
				mostSpans = max(mostSpans, len(x.memory.spans))
			}
			if h.endRun(); run > 0 { // while memory holds a later run
				_, err := x.Seal(h.runs[run-1])
				must(t, err)
			}
			must(t, h.asks(t, x, rng, 12))
		}
		_, err := x.Seal(h.runs[2])
		must(t, err)
		if mostSpans < 5 || len(x.memory.spans) > 0 {
			t.Errorf("seed %d: at most %d spans, and %d are left", seed, mostSpans, len(x.memory.spans))
		}
		plain := fsx.NewMem()
		h.sealed(t, plain)
		wantContents(t, disk, contents(t, plain))
	}
}

// AddAll refuses a second first version, wherever memory has the first one.
func TestAddAllRefuses(t *testing.T) {
	firsts := func(seq uint64, from, to int) (items []Item) {
		for i := from; i < to; i++ {
			items = append(items, Item{fmt.Appendf(nil, "k%03d", i), Version{Seq: seq, N: 1}})
		}
		return items
	}
	for _, known := range []int{1, 2 * minSpan} {
		x := New()
		_, err := x.AddAll(firsts(1, 100, 100+known))
		must(t, err)
		if n, err := x.AddAll(firsts(2, 0, 200)); n != 100 || err == nil || x.Versions() != uint64(100+known) {
			t.Errorf("after %d keys: %d were added: %v", known, n, err)
		}
	}
}

func TestOrderOf(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 3))
	for _, n := range []int{0, 1, 3, 4, 50, 3000} {
		list, want := make([]segment.Row, n), make([]int, n)
		for i := range list {
			key := bytes.Repeat([]byte{byte(rng.IntN(4) * 85)}, 1+rng.IntN(10))
			list[i], want[i] = segment.Row{Key: append(key, byte(rng.IntN(3))), Seq: rng.Uint64N(3)}, i
		}
		slices.SortStableFunc(want, func(a, b int) int {
			return cmp.Or(bytes.Compare(list[a].Key, list[b].Key), cmp.Compare(list[b].Seq, list[a].Seq))
		})
		if !slices.EqualFunc(orderOf(list), want, func(r ranked, at int) bool { return r.at == at }) {
			t.Errorf("%d rows are not in their stable order", n)
		}
	}
}

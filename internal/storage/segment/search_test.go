package segment

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
)

// A search by heads must agree with a comparison of whole keys. The keys are short and made of few
// different bytes, zero among them, so heads are often equal or padded, and keys are prefixes of each other.
func TestSearchByHeads(t *testing.T) {
	r := rand.New(rand.NewPCG(38, 1))
	order := func(a, b Row) int { return compare(a.Key, a.Seq, b.Key, b.Seq) }
	for range 400 {
		prefix, longest := bytes.Repeat([]byte{1}, r.IntN(24)), 1+r.IntN(5)
		random := func(prefix []byte) Row {
			key := slices.Clone(prefix)
			for range r.IntN(longest + 1) {
				key = append(key, "\x00\x01\xff"[r.IntN(3)])
			}
			return Row{Key: key, Seq: 1 + r.Uint64N(40)}
		}
		rows := []Row{{Key: append(slices.Clone(prefix), 1), Seq: 1}}
		for range r.IntN(1 << r.IntN(9)) {
			if row := random(prefix); len(row.Key) > 0 {
				rows = append(rows, row)
			}
		}
		slices.SortFunc(rows, order)
		rows = slices.CompactFunc(rows, func(a, b Row) bool { return order(a, b) == 0 })
		b := pageBuilder{from: 1}
		for _, row := range rows {
			b.add(row.Key, row.Seq, nil)
		}
		p, err := parsePage(b.appendTo(nil, 0), 0, 1, 100)
		if err != nil {
			t.Fatal(err)
		}
		asked := slices.Clone(rows)
		for range 100 {
			asked = append(asked, random(prefix), random(prefix[:r.IntN(len(prefix)+1)]))
		}
		for _, row := range asked {
			var want hit
			want.i, want.exact = slices.BinarySearchFunc(rows, row, order)
			want.same = want.i < len(rows) && bytes.Equal(rows[want.i].Key, row.Key)
			if got := p.search(row.Key, row.Seq); got != want {
				t.Fatalf("key %x at seq %d: got %+v, expected %+v in %v", row.Key, row.Seq, got, want, rows)
			}
		}
	}
}

package state

import (
	"iter"
	"math/rand/v2"
	"testing"
)

// linksIn yields the links of the pages that a map has in memory.
func linksIn(m Map) iter.Seq[child] {
	return func(yield func(child) bool) {
		var visit func(c child) bool
		visit = func(c child) bool {
			switch c.kind {
			case kindInner:
				left, right, _ := c.split()
				return visit(left) && visit(right)
			case kindHeld:
				return yield(c) && visit(c.heldPage().root())
			}
			return c.kind == kindLeaf || yield(c)
		}
		for _, r := range m.roots() {
			if !visit(r.tree) {
				return
			}
		}
	}
}

func heldPages(m Map) map[*page]bool {
	held := map[*page]bool{}
	for c := range linksIn(m) {
		if c.kind == kindHeld {
			held[c.heldPage()] = true
		}
	}
	return held
}

// heldInAll sums the memory of those pages.
func heldInAll(m Map) (held int64) {
	for p := range heldPages(m) {
		held += p.weight()
	}
	return held
}

// placesIn are the pages in files that they lead to.
func placesIn(m Map) map[Place]bool {
	places := map[Place]bool{}
	for c := range linksIn(m) {
		if c.kind == kindFiled {
			places[c.place()] = true
		}
	}
	return places
}

// TestWeight holds Weight against a sum over all nodes, after updates and
// inserts on pages.
func TestWeight(t *testing.T) {
	for _, kind := range []string{"sorted", "random"} {
		keys := keysOf(kind, 20_000)
		files := &shelf{}
		m := files.write(t, fill(t, keys[:15_000], 1000), 0, NewCache(1<<16))
		r := rand.New(rand.NewPCG(1, 1))
		for group := range 20 {
			e := m.Edit()
			for range 100 {
				if err := e.Put(version1(keys[r.IntN(15_000+group*250)], 30_000)); err != nil {
					t.Fatal(err)
				}
			}
			m = e.Map()
			held := heldInAll(m)
			if got := m.Weight(); got != held {
				t.Fatalf("%s, group %d: weight %d, the map holds %d bytes", kind, group, got, held)
			}
		}
		t.Logf("%s: weight %d after 2000 puts", kind, m.Weight())
	}
}

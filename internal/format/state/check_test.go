package state

import (
	"bytes"
	"strings"
	"testing"
)

// fatal is what *testing.T and *rapid.T have in common.
type fatal interface {
	Helper()
	Fatalf(format string, args ...any)
}

// checkMap recomputes every invariant of every node of m, those on pages too.
func checkMap(t fatal, m Map) {
	t.Helper()
	roots := m.roots()
	var leaves uint64
	var lines []SpaceLine
	for i, r := range roots {
		if i > 0 && roots[i-1].space >= r.space {
			t.Fatalf("space %02x stands after space %02x", r.space, roots[i-1].space)
		}
		seen := checkChild(t, m.pages(), r.tree, MaxHeight+1)
		leaves += uint64(len(seen))
		for j, l := range seen {
			if l.Key[0] != r.space {
				t.Fatalf("key %x stands in space %02x", l.Key, r.space)
			}
			if j > 0 && bytes.Compare(seen[j-1].Key, l.Key) >= 0 {
				t.Fatalf("key %x stands after key %x", l.Key, seen[j-1].Key)
			}
		}
		lines = append(lines, SpaceLine{r.space, *r.tree.hash(), r.tree.live, r.tree.height})
	}
	if leaves != m.Len() {
		t.Fatalf("Len is %d, the trees have %d leaves", m.Len(), leaves)
	}
	if got := StateRoot(lines); got != m.Root() {
		t.Fatalf("Root is %s, the lines give %s", m.Root(), got)
	}
}

// checkChild checks all from c down and returns its leaves. floor is that of the band of its parent.
func checkChild(t fatal, p *pages, c child, floor uint8) []Leaf {
	t.Helper()
	if c.changed || c.dirty || c.open != nil {
		t.Fatalf("a Map reaches a node of an Edit")
	}
	if c.isLink() != (c.height < floor) {
		t.Fatalf("a node of height %d and kind %d in the band from %d", c.height, c.kind, floor)
	}
	n, err := p.follow(&c)
	if err != nil || n.isLink() || n.side() != c.side() {
		t.Fatalf("a link leads to another node: %v", err)
	}
	if n.kind == kindLeaf {
		l := n.export()
		if err := l.Check(); err != nil || n.height != 0 || (n.live == 1) != l.Live || n.live > 1 {
			t.Fatalf("leaf %x: height %d, live %d, %v", l.Key, n.height, n.live, err)
		}
		return []Leaf{l}
	}
	left, right, route := n.split()
	before, after := checkChild(t, p, left, floorOf(n.height)), checkChild(t, p, right, floorOf(n.height))
	if d := int(left.height) - int(right.height); d < -1 || d > 1 || n.height != 1+max(left.height, right.height) {
		t.Fatalf("node %x: height %d over %d and %d", route, n.height, left.height, right.height)
	}
	if n.live != left.live+right.live {
		t.Fatalf("node %x: live count %d over %d and %d", route, n.live, left.live, right.live)
	}
	checkRoute(t, string(before[len(before)-1].Key), string(after[0].Key), string(route))
	if l, r := left.side(), right.side(); *n.hash() != hashInner(&l, &r, route) {
		t.Fatalf("node %x: wrong hash", route)
	}
	return append(before, after...)
}

// checkRoute checks the routing key between two neighbouring keys.
func checkRoute(t fatal, last, first, route string) {
	t.Helper()
	if !strings.HasPrefix(first, route) || route <= last {
		t.Fatalf("routing key %x does not separate %x from %x", route, last, first)
	}
	if short := route[:len(route)-1]; short > last {
		t.Fatalf("routing key %x is not the shortest between %x and %x", route, last, first)
	}
}

// same fails unless both maps hold the same nodes, not merely equal ones.
func same(t fatal, a, b Map) {
	t.Helper()
	if len(a.roots()) != len(b.roots()) || a.Len() != b.Len() || a.Root() != b.Root() {
		t.Fatalf("maps differ")
	}
	for i := range a.roots() {
		if a.roots()[i] != b.roots()[i] {
			t.Fatalf("trees of space %02x differ", a.roots()[i].space)
		}
	}
}

// put is one Edit of some leaves.
func put(t fatal, m Map, leaves ...Leaf) Map {
	t.Helper()
	e := m.Edit()
	for _, l := range leaves {
		if err := e.Put(l); err != nil {
			t.Fatalf("Put(%x): %v", l.Key, err)
		}
	}
	return e.Map()
}

// equal says whether two leaves are the same.
func equal(a, b Leaf) bool { return bytes.Equal(a.Bytes(), b.Bytes()) }

func TestCheckerSeesDamage(t *testing.T) {
	// A checker that never complains checks nothing.
	m := fill(t, keysOf("sorted", 50), 7)
	checkMap(t, m)
	link := m.v.roots[0].tree
	root := link.heldPage()
	left, _, _ := new(root.root()).split()
	for name, hurt := range map[string]func(data []byte){
		"height": func(data []byte) { data[left.at+4]++ },
		"live":   func(data []byte) { data[left.at+6]++ },
		"hash":   func(data []byte) { data[left.at+headBytes] ^= 1 },
		"route":  func(data []byte) { data[innerBytes+1]++ },
	} {
		var b builder
		damaged := &page{bytes.Clone(root.data), root.held}
		hurt(damaged.data)
		n := damaged.root()
		left, right, route := n.split()
		l, r := left.side(), right.side()
		*n.hash() = hashInner(&l, &r, route)
		b.addHeld(n.side(), damaged)
		if !complains(func(f fatal) { checkChild(f, nil, b.root(), MaxHeight+1) }) {
			t.Errorf("%s: not seen", name)
		}
	}
}

// complains says whether fn calls Fatalf.
func complains(fn func(fatal)) (yes bool) {
	defer func() {
		if r := recover(); r != nil && r != any(stop{}) {
			panic(r)
		} else if r != nil {
			yes = true
		}
	}()
	fn(stop{})
	return false
}

type stop struct{}

func (stop) Helper()               {}
func (stop) Fatalf(string, ...any) { panic(stop{}) }

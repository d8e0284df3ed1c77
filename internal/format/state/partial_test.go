package state

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"graven/internal/format/merkle"
	"graven/internal/testkit/tally"
)

// group draws leaves that may follow one upon another in a map, and their keys.
func group(rng *rand.Rand, m Map, seq uint64, n int) (leaves []Leaf, keys [][]byte) {
	e := m.Edit()
	for range n {
		key := shortKey(rng, "kkkmz"[rng.IntN(5)])
		old, _ := sure2(e.Get(key))
		l := Leaf{Key: key, Digest: merkle.LeafHash(key), Seq: seq, N: old.N + 1, Created: old.Created, Live: rng.IntN(3) > 0}
		if old.N == 0 {
			l.Created = seq
		}
		if err := e.Put(l); err != nil {
			panic(err)
		}
		seq++
		leaves, keys = append(leaves, l), append(keys, key)
	}
	return leaves, keys
}

// partialMap is a map with a group that was not put yet, and what that needs.
func partialMap(rng *rand.Rand, most, ops int) (m Map, leaves []Leaf, keys [][]byte, p Partial) {
	m, _ = filledMap(rng, rng.IntN(most))
	leaves, keys = group(rng, m, 1000, ops)
	return m, leaves, keys, sure(m.Partial(keys))
}

// TestPartial puts many groups into many maps, and into what a Partial holds of them: it says
// the same of every key, and comes to the same root. What it does not hold it refuses.
func TestPartial(t *testing.T) {
	tally.FromCI(t)
	rng := rand.New(rand.NewPCG(1, 1))
	groups, refused := 0, 0
	for i := range 4000 {
		m, leaves, keys, p := partialMap(rng, 200, rng.IntN(12))
		groups++
		if i%20 == 0 {
			paged := new(shelf).write(t, m, 0, nil)
			if again := sure(paged.Partial(keys)); !reflect.DeepEqual(again, p) {
				t.Fatalf("on pages the map gives another one")
			}
		}
		part, err := p.Open(keys, m.Root())
		if err != nil {
			t.Fatalf("map %d, keys %x: %v", i, keys, err)
		}
		whole, edit := m.Edit(), part.Edit()
		for _, l := range leaves {
			want, there := sure2(whole.Get(l.Key))
			got, ok, err := edit.Get(l.Key)
			if err != nil || ok != there || !reflect.DeepEqual(got, want) {
				t.Fatalf("map %d: key %x is %+v, %v, %v; want %+v, %v", i, l.Key, got, ok, err, want, there)
			}
			if err := errors.Join(whole.Put(l), edit.Put(l)); err != nil {
				t.Fatalf("map %d: %v", i, err)
			}
		}
		if got, want := edit.Map().Root(), whole.Map().Root(); got != want {
			t.Fatalf("map %d, keys %x: root %v, wanted %v", i, keys, got, want)
		}
		for range 5 {
			key := shortKey(rng, 'k')
			if wider := append(slices.Clone(keys), key); reflect.DeepEqual(sure(m.Partial(wider)), p) {
				continue // it ends where another one does
			}
			_, _, err := part.Get(key)
			put := part.Edit().Put(Leaf{Key: key, Seq: 2000, N: 1, Created: 2000})
			if err != nil && errors.Is(err, ErrProof) && errors.Is(put, ErrProof) {
				refused++
			} else if got, _ := sure2(m.Get(key)); err == nil {
				if have, _ := sure2(part.Get(key)); !reflect.DeepEqual(have, got) { // its way is there all the same
					t.Fatalf("map %d: key %x is %+v, wanted %+v", i, key, have, got)
				}
			} else {
				t.Fatalf("map %d: key %x: %v, %v", i, key, err, put)
			}
		}
	}
	if refused < groups {
		t.Errorf("%d other keys were refused by %d partial maps", refused, groups)
	}
}

// TestPartialIsTheOnlyOne changes every bit of a Partial, cuts it anywhere, adds to it, and
// opens it for other keys and another root.
func TestPartialIsTheOnlyOne(t *testing.T) {
	tally.FromCI(t)
	rng := rand.New(rand.NewPCG(2, 2))
	tried := 0
	for range 60 {
		m, _, keys, p := partialMap(rng, 60, 1+rng.IntN(5))
		refuse := func(what string, p Partial, keys [][]byte, root merkle.Hash) {
			t.Helper()
			tried++
			if _, err := p.Open(keys, root); !errors.Is(err, ErrProof) && !errors.Is(err, ErrSyntax) && !errors.Is(err, ErrLeaf) {
				t.Errorf("%s: %v", what, err)
			}
		}
		refuse("another root", p, keys, merkle.Hash{})
		for i := range p.Tree {
			for bit := range 8 {
				q := Partial{p.Spaces, slices.Clone(p.Tree)}
				q.Tree[i] ^= 1 << bit
				refuse("a flipped bit", q, keys, m.Root())
			}
			refuse("a shorter tree", Partial{p.Spaces, p.Tree[:i]}, keys, m.Root())
			refuse("a byte less", Partial{p.Spaces, slices.Concat(p.Tree[:i], p.Tree[i+1:])}, keys, m.Root())
		}
		refuse("a byte more", Partial{p.Spaces, append(slices.Clone(p.Tree), 0)}, keys, m.Root())
		refuse("a tree more", Partial{p.Spaces, slices.Concat(p.Tree, p.Tree)}, keys, m.Root())
		for i := range p.Spaces {
			refuse("a space less", Partial{slices.Delete(slices.Clone(p.Spaces), i, i+1), p.Tree}, keys, m.Root())
			refuse("a space twice", Partial{slices.Insert(slices.Clone(p.Spaces), i, p.Spaces[i]), p.Tree}, keys, m.Root())
			for _, change := range []func(s *SpaceLine){
				func(s *SpaceLine) { s.Space++ }, func(s *SpaceLine) { s.Live++ }, func(s *SpaceLine) { s.Height++ }, func(s *SpaceLine) { s.Hash[7] ^= 1 },
			} {
				q := Partial{slices.Clone(p.Spaces), p.Tree}
				change(&q.Spaces[i])
				refuse("another line of a space", q, keys, m.Root())
			}
		}
		for _, s := range m.Spaces() {
			refuse("a line for all spaces", Partial{m.Spaces(), p.Tree}, append(slices.Clone(keys), []byte{s.Space, 1}), m.Root())
		}
		for range 20 {
			others := append(slices.Clone(keys[:rng.IntN(len(keys))]), shortKey(rng, 'k'))
			if !reflect.DeepEqual(sure(m.Partial(others)), p) {
				refuse("other keys", p, others, m.Root())
			}
		}
		refuse("a key that is too short", p, append(slices.Clone(keys), []byte("k")), m.Root())
		refuse("no key at all", p, append(slices.Clone(keys), nil), m.Root())
	}
	tally.Add(t, tally.Forgeries, tried)
}

// TestPartialOfLyingTrees are trees that no Edit makes, with roots that fit them: an Edit may
// rely on what it finds in a Partial.
func TestPartialOfLyingTrees(t *testing.T) {
	var s scratch
	leaf := func(key string) child { return s.leaf(&Leaf{Key: []byte(key), Seq: 3, N: 1, Created: 3, Live: true}) }
	node := func(left child, route string, right child) child {
		c, l, r := over(s.inner(left, right, []byte(route))), left.side(), right.side()
		c.open.hash, c.live = hashInner(&l, &r, route), l.live+r.live
		return c
	}
	hidden := func(live uint64, height uint8) child { return s.missing(side{live: live, height: height}) }
	for _, c := range []struct {
		name string
		tree child
		keys string
		ok   bool
	}{
		{"a tree as it should be", node(node(leaf("ka"), "kb", leaf("kb")), "kc", leaf("kc")), "ka kz", true},
		{"the same with what is beside the way", node(node(leaf("ka"), "kb", hidden(1, 0)), "kc", hidden(2, 1)), "ka", true},
		{"a leaf on the wrong side", node(leaf("kb"), "kb", leaf("kc")), "ka kz", false},
		{"a leaf of another space", node(leaf("ka"), "kb", leaf("mb")), "ka kz", false},
		{"a routing key outside of its interval", node(node(leaf("ka"), "kd", hidden(1, 0)), "kc", hidden(1, 0)), "ka", false},
		{"a routing key that is too long", node(leaf("ka"), "kbb", hidden(1, 0)), "ka", false},
		{"a routing key that its right side does not begin with", node(leaf("ka"), "kab", leaf("kb")), "ka kz", false},
		{"a routing key of another space", node(leaf("ka"), "mb", hidden(1, 0)), "ka", false},
		{"a tree out of balance", node(leaf("ka"), "kb", hidden(1, 2)), "ka", false},
		{"a tree that is too high", node(node(leaf("ka"), "kb", hidden(1, 0)), "kc", hidden(1, MaxHeight)), "ka", false},
		{"more keys than there is room for", node(leaf("ka"), "kb", hidden(2, 0)), "ka", false},
	} {
		m := Map{&version{roots: []spaceRoot{{'k', c.tree}}, root: StateRoot(spaceLines([]spaceRoot{{'k', c.tree}}, -1))}}
		keys := bytes.Fields([]byte(c.keys))
		part, err := sure(m.Partial(keys)).Open(keys, m.Root())
		if (err == nil) != c.ok || err != nil && !errors.Is(err, ErrProof) {
			t.Errorf("%s: %v", c.name, err)
		}
		if err == nil && part.Edit().Put(Leaf{Key: keys[0], Seq: 9, N: 2, Created: 3}) != nil {
			t.Errorf("%s: it cannot be changed", c.name)
		}
	}
}

// FuzzPartial: whatever opens is what the map gives, and an Edit of it does not fail.
func FuzzPartial(f *testing.F) {
	rng := rand.New(rand.NewPCG(3, 3))
	for range 10 {
		_, _, keys, p := partialMap(rng, 40, 2)
		f.Add(p.Tree, keys[0], keys[1])
	}
	f.Fuzz(func(t *testing.T, tree, a, b []byte) {
		keys := [][]byte{a, b}
		p := Partial{Tree: tree}
		_, err := p.Open(keys, merkle.Hash{})
		root, ok := wantedRoot(p, keys)
		if !ok {
			return
		}
		m, again := p.Open(keys, root)
		if again != nil {
			t.Fatalf("%v, then %v", err, again)
		}
		if got, err := m.Partial(keys); err != nil || !reflect.DeepEqual(got.Tree, p.Tree) {
			t.Fatalf("%x opens and is %x, %v", p.Tree, got.Tree, err)
		}
		e := m.Edit()
		for i, key := range append(keys, a) {
			if err := e.Put(Leaf{Key: key, Seq: MaxInt, N: 2 + uint64(i), Created: 1, Live: true}); err != nil && !errors.Is(err, ErrLeaf) {
				t.Fatal(err)
			}
		}
		e.Map()
	})
}

// wantedRoot is the root to which a Partial leads, if it is one of any map.
func wantedRoot(p Partial, keys [][]byte) (merkle.Hash, bool) {
	_, err := p.Open(keys, merkle.Hash{})
	var hash merkle.Hash
	_, text, ok := strings.Cut(err.Error(), "it leads to state root ")
	if !ok {
		return hash, false
	}
	text, _, _ = strings.Cut(text, ",")
	return sure(merkle.ParseHash(text)), true
}

package state

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"graven/internal/testkit/tally"
)

// TestFetchedEditsAgainstPlain compares a map that fetches, packs, is written and is rebased
// with one that stays in memory. Some keys are fetched and never put, as in a refused transaction.
func TestFetchedEditsAgainstPlain(t *testing.T) {
	tally.FromCI(t)
	for _, kind := range []string{"sorted", "random"} {
		keys := keysOf(kind, 6000)
		r := rand.New(rand.NewPCG(5, 6))
		files, cache, truth := &shelf{}, NewCache(1<<16), model{}
		var plain, paged, ground Map
		var moves *Moves
		var older []Map
		seq, packed := uint64(0), 0
		for group := range 30 {
			e, f := plain.Edit(), paged.Edit()
			for tx := range 3 {
				some := make([][]byte, MinFetch+r.IntN(100))
				for i := range some {
					some[i] = keys[r.IntN(200*(group+1))]
				}
				for i, unwritten := range f.Fetch(some) {
					if _, there := sure2(e.Get(some[i])); there && unwritten {
						t.Fatalf("%s, group %d: Fetch says that key %x has no version", kind, group, some[i])
					}
				}
				if tx == 1 {
					continue
				}
				for _, key := range some {
					want, there := sure2(e.Get(key))
					if got, ok := sure2(f.Get(key)); ok != there || ok && !equal(got, want) {
						t.Fatalf("%s, group %d: Get gives %+v, %v; want %+v, %v", kind, group, got, ok, want, there)
					}
					seq++
					l := truth.write(key, seq, seq%5 > 0)
					if err := errors.Join(e.Put(l), f.Put(l)); err != nil {
						t.Fatal(err)
					}
				}
			}
			if plain, paged = e.Map(), f.Map(); plain.Root() != paged.Root() {
				t.Fatalf("%s, group %d: the roots differ", kind, group)
			}
			if got, holds := paged.Weight(), heldInAll(paged); got != holds {
				t.Fatalf("%s, group %d: weight %d, the map holds %d bytes", kind, group, got, holds)
			}
			older, packed = append(older, paged), packed+len(heldPages(paged))
			sameAnswers(t, plain, paged, keys[r.IntN(len(keys))], keys[r.IntN(len(keys))])
			switch group % 4 {
			case 0:
				ground, moves = files.ground(t, paged, Again{Below: uint32(group / 8), From: NoFile}, cache)
			case 1:
				paged = moves.Rebase(paged, ground)
			}
		}
		if packed == 0 {
			t.Errorf("%s: no page was ever held", kind)
		}
		for _, m := range older { // the pages of later Edits were parsed into the same memory
			verify(t, m)
		}
		a, b := (&shelf{}).fresh(), (&shelf{}).fresh()
		all := Again{Below: NoFile, From: NoFile}
		_, _, err1 := plain.Write(a, all)
		_, _, err2 := paged.Write(b, all)
		if err := errors.Join(err1, err2); err != nil || !bytes.Equal(a.files[len(a.files)-1], b.files[len(b.files)-1]) {
			t.Errorf("%s: held pages are written as other bytes than nodes are: %v", kind, err)
		}
	}
}

// TestHeldPagesAreNotReadAgain: a page of leaves is read once for any number of groups and the Write after them.
func TestHeldPagesAreNotReadAgain(t *testing.T) {
	keys := keysOf("random", 2000)
	files := &shelf{}
	m := files.write(t, fill(t, keys, 1000), 0, NewCache(1))
	for round := range 3 {
		e := m.Edit()
		e.Fetch(keys)
		for i, key := range keys {
			if err := e.Put(version1(key, uint64(5000+round*len(keys)+i))); err != nil {
				t.Fatal(err)
			}
		}
		m, files.fail = e.Map(), errors.New("the disk is gone")
	}
	if _, _, err := m.Write(files.fresh(), Again{From: NoFile}); err != nil {
		t.Fatal(err)
	}
	if perKey := m.Weight() / int64(len(keys)); perKey > 150 {
		t.Errorf("%d bytes a key", perKey)
	}
}

// TestFetchOfUnreadablePages: Fetch leaves the error to the put, and the Edit unharmed.
func TestFetchOfUnreadablePages(t *testing.T) {
	keys := keysOf("random", 2000)
	files := &shelf{}
	m := files.write(t, fill(t, keys, 1000), 0, NewCache(1))
	for _, reads := range []int{0, 1, 5, 40} {
		src := &failsLater{Source: files, left: make(chan struct{}, reads)}
		e := Map{&version{m.v.roots, m.v.size, m.v.root, &pages{src, NewCache(1)}, load{}}}.Edit()
		e.Fetch(keys[:500])
		if !slices.ContainsFunc(keys[:500], func(key []byte) bool { _, _, err := e.Get(key); return errors.Is(err, errNoMoreReads) }) {
			t.Errorf("after %d reads: no error", reads)
		}
		if got := e.Map().Root(); got != m.Root() {
			t.Errorf("after %d reads: root %v, want %v", reads, got, m.Root())
		}
	}
}

var errNoMoreReads = errors.New("no more reads")

// failsLater is a Source that serves as many reads as left has room.
type failsLater struct {
	Source
	left chan struct{}
}

func (f *failsLater) ReadPage(r Ref, buf []byte) ([]byte, error) {
	select {
	case f.left <- struct{}{}:
		return f.Source.ReadPage(r, buf)
	default:
		return nil, fmt.Errorf("%v: %w", r, errNoMoreReads)
	}
}

// TestLongEditBoundsItsScratch: an Edit that opens more nodes than it may keep packs them on the way, and comes to the
// same root.
func TestLongEditBoundsItsScratch(t *testing.T) {
	tally.FromCI(t)
	keys := keysOf("random", maxScratch/openBytes)
	e, most, packs := Map{}.Edit(), int64(0), 0
	for i, key := range keys {
		before := e.scratch.bytes
		if err := e.Put(version1(key, uint64(i+1))); err != nil {
			t.Fatal(err)
		}
		if most = max(most, e.scratch.bytes); e.scratch.bytes < before {
			packs++
		}
	}
	if packs == 0 || most < maxScratch || most > maxScratch+MaxHeight*openBytes || e.Map().Root() != fill(t, keys, 10_000).Root() {
		t.Errorf("it packed %d times, at %d bytes or less; or the roots differ", packs, most)
	}
}

// TestFetchRefusesAChangedPage: no put builds on a page of leaves that parses, but has another
// hash than its parent says.
func TestFetchRefusesAChangedPage(t *testing.T) {
	keys := keysOf("random", 500)
	files, plain := &shelf{}, fill(t, keys, 100)
	m := files.write(t, plain, 0, NewCache(0))
	l, _ := sure2(plain.Get(keys[0]))
	file := files.files[len(files.files)-1]
	file[bytes.Index(file, l.Digest[:])] ^= 1

	e := m.Edit()
	e.Fetch(keys)
	if err := e.Put(version1(keys[0], 9000)); !errors.Is(err, ErrPage) {
		t.Errorf("Put gives %v, want %v", err, ErrPage)
	}
	if got := e.Map().Root(); got != plain.Root() {
		t.Errorf("root %v, want %v", got, plain.Root())
	}
}

// TestFetchFindsUnwrittenKeys: the answers are in the order of the keys, whatever lies between them.
func TestFetchFindsUnwrittenKeys(t *testing.T) {
	keys := keysOf("random", 2000)
	e := (&shelf{}).write(t, fill(t, keys[:1000], 100), 0, NewCache(0)).Edit()
	var asked [][]byte
	var want []bool
	for i := range 200 {
		asked, want = append(asked, keys[i], nil, keys[1000+i]), append(want, false, false, true)
	}
	if got := e.Fetch(asked); !slices.Equal(got, want) {
		t.Errorf("got %v", got)
	}
	if err := e.Put(version1(keys[1000], 5000)); err != nil {
		t.Fatal(err)
	}
	if got := e.Fetch(asked); got[2] {
		t.Error("a key that the Edit has put counts as unwritten")
	}
}

// TestScratchIsNotShared: the nodes of small trees, and those that grow out of their page of
// leaves, outlive the Edit that made them, while later Edits reuse its memory.
func TestScratchIsNotShared(t *testing.T) {
	keys := keysOf("random", 300)
	files := &shelf{}
	var plain, paged []Map
	for n := 1; n < 40; n++ {
		start := fill(t, keys[:n], 10)
		e, f := start.Edit(), files.write(t, start, 0, NewCache(0)).Edit()
		for i, key := range keys[n-1 : n+n*n/8] { // the first one is an update
			l := version1(key, uint64(1000+i))
			if err := errors.Join(e.Put(l), f.Put(l)); err != nil {
				t.Fatal(err)
			}
		}
		plain, paged = append(plain, e.Map()), append(paged, f.Map())
	}
	for i := range plain {
		verify(t, paged[i])
		sameAnswers(t, plain[i], paged[i], keys[i], keys[i+1])
	}
}

// TestRouteOrder compares the shortcut by the first bytes with the order of strings.
func TestRouteOrder(t *testing.T) {
	r := rand.New(rand.NewPCG(7, 8))
	word := func() []byte {
		b := make([]byte, 1+r.IntN(18))
		for i := range b {
			b[i] = byte(r.IntN(12) / 10 * 255) // mostly zeros, like the padding
		}
		return b
	}
	for range 20_000 {
		key, route := word(), word()
		if n := (inner{word: wordOf(route), route: route}); (n.sideOf(wordOf(key), key) == 0) != (string(key) < string(route)) {
			t.Fatalf("key %x, routing key %x", key, route)
		}
	}
}

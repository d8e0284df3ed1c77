package state

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"math/rand/v2"
	"reflect"
	"slices"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"graven/internal/testkit/tally"
)

// shelf is files of pages in memory. It is a Source, and a PageWriter into its
// newest file.
type shelf struct {
	mu    sync.Mutex
	files [][]byte
	fail  error // of every read
	reads int
}

func (s *shelf) ReadPage(r Ref, buf []byte) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reads++
	if s.fail != nil {
		return nil, s.fail
	}
	if i := int(r.File) - 1; i >= 0 && i < len(s.files) && r.Off+uint64(r.Len) <= uint64(len(s.files[i])) {
		return append(buf[:0], s.files[i][r.Off:][:r.Len]...), nil
	}
	return nil, errors.New("no such page")
}

func (s *shelf) WritePage(payload []byte) (Ref, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	last := len(s.files) - 1
	ref := Ref{File: uint32(last) + 1, Off: uint64(len(s.files[last])), Len: uint32(len(payload))}
	s.files[last] = append(s.files[last], payload...)
	return ref, nil
}

// write writes m into a new file and opens it there.
func (s *shelf) write(t fatal, m Map, below uint32, cache *Cache) Map {
	t.Helper()
	return s.writeAgain(t, m, Again{Below: below, From: NoFile}, cache)
}

func (s *shelf) writeAgain(t fatal, m Map, again Again, cache *Cache) Map {
	t.Helper()
	next, _ := s.ground(t, m, again, cache)
	return next
}

// ground is writeAgain, and what takes other maps there.
func (s *shelf) ground(t fatal, m Map, again Again, cache *Cache) (Map, *Moves) {
	t.Helper()
	s.files = append(s.files, nil)
	root, moves, err := m.Write(s, again)
	if err != nil {
		t.Fatalf("Write: %v", err)
	}
	if got, ok := root.Oldest(); ok && got < min(again.Below, uint32(len(s.files))) {
		t.Fatalf("file %d is in use after all below %d were evacuated", got, again.Below)
	}
	next, err := Open(root, s, cache)
	if err != nil {
		t.Fatalf("Open: %v", err)
	}
	if next.Root() != m.Root() || next.Len() != m.Len() || next.Live() != m.Live() || next.Weight() != 0 {
		t.Fatalf("the map on pages is not the one that was written")
	}
	return next, moves
}

// verify fails if VerifyPages finds anything.
func verify(t fatal, m Map) {
	t.Helper()
	if err := m.VerifyPages(context.Background(), func(r Ref, err error) { t.Fatalf("%v: %v", r, err) }); err != nil {
		t.Fatalf("%v", err)
	}
}

// TestPagedMapAgainstModel holds a map that is written, opened and evacuated at
// any time against one that is never written.
func TestPagedMapAgainstModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var plain, paged, ground Map
		var moves *Moves // of a set that was written while others went on
		var of Again     // of that set
		var newest uint32
		files, cache, truth := &shelf{}, NewCache(1<<14), model{}
		seq := uint64(0)
		rebase := func() {
			if moves == nil {
				return
			}
			before := paged.Puts() - moves.puts
			paged = moves.Rebase(paged, ground)
			if paged.Puts() != before || paged.Weight() < 0 || (before == 0) != (paged.Weight() == 0) {
				t.Fatalf("%d puts that weigh %d, wanted %d", paged.Puts(), paged.Weight(), before)
			}
			if held := heldInAll(paged); held != paged.Weight() {
				t.Fatalf("the map holds %d bytes, its weight is %d", held, paged.Weight())
			}
			for s := range placesIn(paged) {
				if s.File < of.Below || s.File >= of.From && s.File < newest {
					t.Fatalf("the map stands on a page of file %d; files below %d and from %d on were evacuated to %d", s.File, of.Below, of.From, newest)
				}
			}
			moves = nil
		}
		for range rapid.IntRange(1, 12).Draw(t, "groups") {
			e, f := plain.Edit(), paged.Edit()
			for range rapid.IntRange(0, 40).Draw(t, "ops") {
				seq++
				l := truth.write(anyKey().Draw(t, "stored"), seq, rapid.IntRange(0, 3).Draw(t, "kind") > 0)
				if err := errors.Join(e.Put(l), f.Put(l)); err != nil {
					t.Fatalf("Put: %v", err)
				}
				if got, ok := sure2(f.Get(l.Key)); !ok || !equal(got, l) {
					t.Fatalf("Edit.Get: %v", got)
				}
			}
			plain, paged = e.Map(), f.Map()
			number := rapid.Uint32Range(0, uint32(len(files.files))+1)
			again := func() Again {
				return Again{Below: number.Draw(t, "below"), Along: number.Draw(t, "along"), From: number.Draw(t, "from")}
			}
			switch rapid.IntRange(0, 5).Draw(t, "then") {
			case 0:
				rebase()
				paged = files.writeAgain(t, paged, again(), cache)
			case 1:
				rebase()
				paged = files.write(t, paged, 0, cache)
			case 2:
				rebase()
				of = again()
				ground, moves = files.ground(t, paged, of, cache)
				newest = uint32(len(files.files))
			case 3:
				if moves != nil { // the first of two times
					sameAnswers(t, plain, moves.Rebase(paged, ground), anyKey().Draw(t, "key"), anyKey().Draw(t, "to"))
				}
			case 4:
				rebase()
			}
			sameAnswers(t, plain, paged, anyKey().Draw(t, "key"), anyKey().Draw(t, "to"))
			verify(t, paged)
		}
		checkMap(t, paged)
		compare(t, paged, truth)
	})
}

// sameAnswers compares all that two maps say.
func sameAnswers(t fatal, a, b Map, key, to []byte) {
	t.Helper()
	if a.Root() != b.Root() || a.Len() != b.Len() || !slices.Equal(a.Spaces(), b.Spaces()) {
		t.Fatalf("root %v of %d keys, wanted %v of %d", b.Root(), b.Len(), a.Root(), a.Len())
	}
	if p, q := sure(a.Prove(key)), sure(b.Prove(key)); !reflect.DeepEqual(p, q) {
		t.Fatalf("%x: proof %v, wanted %v", key, q, p)
	}
	for aim := All; aim <= Live; aim++ {
		r := Range{From: key, To: to}
		if p, q := sure(a.ProveRange(r, aim)), sure(b.ProveRange(r, aim)); !reflect.DeepEqual(p, q) {
			t.Fatalf("%x to %x: proof %v, wanted %v", key, to, q, p)
		}
	}
	if n, m := sure(a.LiveRange(key, to)), sure(b.LiveRange(key, to)); n != m {
		t.Fatalf("%x to %x: %d live keys, wanted %d", key, to, m, n)
	}
}

// TestManyPages does the same with trees of several bands, kept in few bytes.
func TestManyPages(t *testing.T) {
	tally.FromCI(t)
	for _, kind := range []string{"sorted", "shuffled", "random"} {
		t.Run(kind, func(t *testing.T) {
			const n = 4000
			keys := keysOf(kind, n)
			r := rand.New(rand.NewPCG(1, uint64(len(kind))))
			files, cache := &shelf{}, NewCache(1<<16)
			var plain, paged Map
			truth := model{}
			old := map[Map]Map{} // paged, plain
			for seq := uint64(1); seq <= 2*n; {
				e, f := plain.Edit(), paged.Edit()
				for range 1 + r.IntN(300) {
					key := keys[r.IntN(min(n, int(seq)))]
					if seq <= n {
						key = keys[seq-1]
					}
					l := truth.write(key, seq, r.IntN(5) > 0)
					if err := errors.Join(e.Put(l), f.Put(l)); err != nil {
						t.Fatal(err)
					}
					if seq++; seq > 2*n {
						break
					}
				}
				plain, paged = e.Map(), f.Map()
				if r.IntN(3) > 0 {
					some := func() uint32 { return uint32(r.IntN(len(files.files) + 1)) }
					paged = files.writeAgain(t, paged, Again{some(), some(), uint32(len(files.files)) + 2 - some()}, cache)
				}
				sameAnswers(t, plain, paged, keys[r.IntN(n)], keys[r.IntN(n)])
				old[paged] = plain
			}
			checkMap(t, paged)
			verify(t, paged)
			for paged, plain := range old {
				sameAnswers(t, plain, paged, keys[r.IntN(n)], keys[r.IntN(n)])
			}
			whole := files.write(t, paged, NoFile, cache)
			verify(t, whole)
			checkMap(t, whole)
			if got := uint64(len(files.files[len(files.files)-1])); whole.v.roots[0].tree.place().Bytes != got {
				t.Errorf("%d bytes of pages, wanted all %d of the file", whole.v.roots[0].tree.place().Bytes, got)
			}
		})
	}
}

// TestPagesFollowFromTheTree: whatever was written before, the pages of a tree
// have the same content; here, without references, the same number.
func TestPagesFollowFromTheTree(t *testing.T) {
	keys := keysOf("random", 3000)
	plain, files := fill(t, keys, 100), &shelf{}
	var paged Map
	for i := 0; i < len(keys); i += 100 {
		paged = put(t, paged, leavesOf(keys, i, i+100)...)
		paged = files.write(t, paged, 0, NewCache(0))
	}
	one, other := &shelf{}, &shelf{}
	one.write(t, plain, 0, NewCache(0))
	if _, _, err := paged.Write(other.fresh(), Again{Below: NoFile, From: NoFile}); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(one.files[0], other.files[0]) {
		t.Error("the pages of a tree depend on how it was written before")
	}
}

// fresh adds a file.
func (s *shelf) fresh() *shelf {
	s.files = append(s.files, nil)
	return s
}

// leavesOf are the leaves of version 1 that fill puts.
func leavesOf(keys [][]byte, from, to int) (leaves []Leaf) {
	for i := from; i < to; i++ {
		leaves = append(leaves, version1(keys[i], uint64(i)+1))
	}
	return leaves
}

// TestLeavesGoAlong: of the pages of leaves in old files, those go whose neighbours are
// written anyway, and no page above them is written for their sake.
func TestLeavesGoAlong(t *testing.T) {
	keys := keysOf("random", 20_000)
	files, cache := &shelf{}, NewCache(0)
	m := files.write(t, fill(t, keys, 1000), 0, cache)
	l := version1(keys[7], 30_000)
	l.N, l.Created = 2, 8
	written := func(again Again) (leaves, others int) {
		for _, p := range pagesWritten(t, put(t, m, l), again) {
			if p.root().height < bandHeights {
				leaves++
			} else {
				others++
			}
		}
		return leaves, others
	}
	leaves, others := written(Again{From: NoFile})
	if leaves != 1 || others < 2 {
		t.Fatalf("one put: %d pages of leaves and %d others, wanted 1 and some", leaves, others)
	}
	along, same := written(Again{Along: 2, From: NoFile})
	if along < 5 || along > 16 || same != others {
		t.Errorf("with all neighbours: %d pages of leaves and %d others, wanted 5 to 16 and %d", along, same, others)
	}
	if none, same := written(Again{Along: 1, From: NoFile}); none != 1 || same != others {
		t.Errorf("with those in files before the first: %d pages of leaves and %d others, wanted 1 and %d", none, same, others)
	}
}

// pagesWritten returns the pages that Write writes.
func pagesWritten(t *testing.T, m Map, again Again) (pages []*page) {
	t.Helper()
	off := uint64(0)
	_, _, err := m.Write(writerFunc(func(text []byte) (Ref, error) {
		p, err := parsePage(text)
		pages = append(pages, p)
		ref := Ref{File: 2, Off: off, Len: uint32(len(text))}
		off += uint64(len(text))
		return ref, err
	}), again)
	if err != nil {
		t.Fatal(err)
	}
	return pages
}

// TestWriteTouchesOnlyWhatChanged counts pages and reads.
func TestWriteTouchesOnlyWhatChanged(t *testing.T) {
	keys := keysOf("random", 20_000)
	files, cache := &shelf{}, NewCache(0)
	m := files.write(t, fill(t, keys, 1000), 0, cache)
	size := len(files.files[0])
	t.Logf("%d keys of 33 bytes: %.1f bytes a key, height %d", len(keys), float64(size)/float64(len(keys)), m.Spaces()[0].Height)
	if perKey := size / len(keys); perKey < 72 || perKey > 82 {
		t.Errorf("%d bytes a key", perKey)
	}
	if files.reads != 0 {
		t.Errorf("%d reads by Open and Write of a map in memory", files.reads)
	}
	m = files.write(t, m, 0, cache)
	if len(files.files[1]) != 0 || files.reads != 0 {
		t.Errorf("a map without changes: %d bytes written, %d reads", len(files.files[1]), files.reads)
	}
	// What lies in the newest file alone is written again alone.
	for i := range uint64(3) {
		l := version1(keys[7+i], 30_000+i)
		l.N, l.Created = 2, 8+i
		m = files.write(t, put(t, m, l), 0, cache)
	}
	one, three := len(files.files[4]), files.writeAgain(t, m, Again{From: 3}, cache)
	if n := len(files.files[5]); n <= one || n > 3*one {
		t.Errorf("three files of one update, %d bytes each, became one of %d", one, n)
	}
	verify(t, three)
	m, files.reads, cache = three, 0, NewCache(0)
	m.v.pages.cache = cache
	l := version1(keys[7], 40_000)
	l.N, l.Created = 3, 8
	m = put(t, m, l)
	if m.Weight() < 1000 || m.Weight() > 40_000 {
		t.Errorf("weight %d after one update", m.Weight())
	}
	reads := files.reads
	files.write(t, m, 0, cache)
	if n := len(files.files[6]); n == 0 || n > 6000 || files.reads != reads || reads > 5 {
		t.Errorf("one update: %d bytes written, %d reads, then %d", n, reads, files.reads-reads)
	}
}

func TestFailedReads(t *testing.T) {
	keys := keysOf("random", 3000)
	files := &shelf{}
	m := files.write(t, fill(t, keys, 100), 0, NewCache(1))
	broken := errors.New("the disk is gone")
	key := keys[5]
	var ended error
	for name, ask := range map[string]func() error{
		"Get":        func() error { _, _, err := m.Get(key); return err },
		"Prove":      func() error { _, err := m.Prove(key); return err },
		"ProveRange": func() error { _, err := m.ProveRange(Range{From: key}, All); return err },
		"LiveRange":  func() error { _, err := m.LiveRange(key, nil); return err },
		"LivePrefix": func() error { _, err := m.LivePrefix(key[:3]); return err },
		"Ascend": func() error {
			for _, err := range m.Ascend(key) {
				ended = err
			}
			return ended
		},
		"Descend": func() error {
			for _, err := range m.Descend(key) {
				ended = err
			}
			return ended
		},
		"Edit.Get": func() error { _, _, err := m.Edit().Get(key); return err },
		"Write":    func() error { _, _, err := m.Write(new(shelf).fresh(), Again{Below: 9, From: NoFile}); return err },
		"VerifyPages": func() (found error) {
			err := m.VerifyPages(context.Background(), func(_ Ref, err error) { found = err })
			return errors.Join(err, found)
		},
	} {
		m.v.pages.cache = NewCache(1)
		files.fail, ended = broken, nil
		if err := ask(); !errors.Is(err, broken) {
			t.Errorf("%s: %v", name, err)
		}
		files.fail, ended = nil, nil
		if err := ask(); err != nil {
			t.Errorf("%s of a sound disk: %v", name, err)
		}
	}
	for after := range 6 { // reads that succeed before
		e := m.Edit()
		files.reads = 0
		for i := range 20 {
			files.fail = nil
			l := version1(append([]byte("kzz"), byte(i)), uint64(i+1))
			if i == after {
				m.v.pages.cache = NewCache(1)
				e.pages = m.v.pages
				files.fail = broken
				if err := e.Put(version1(keys[i*7], 9999)); !errors.Is(err, broken) {
					t.Fatalf("Put: %v", err)
				}
				files.fail = nil
			}
			if err := e.Put(l); err != nil {
				t.Fatal(err)
			}
		}
		want := m.Edit()
		for i := range 20 {
			if err := want.Put(version1(append([]byte("kzz"), byte(i)), uint64(i+1))); err != nil {
				t.Fatal(err)
			}
		}
		if e.Map().Root() != want.Map().Root() || e.Map().Len() != want.Map().Len() {
			t.Errorf("a failed Put left a trace")
		}
	}
}

// TestFetch: what was fetched is answered without the disk, and a few keys are not worth it.
func TestFetch(t *testing.T) {
	keys := keysOf("random", 3000)
	files := &shelf{files: [][]byte{nil}}
	root, _, err := fill(t, keys, 100).Write(files, Again{From: NoFile})
	if err != nil {
		t.Fatal(err)
	}
	if got := root.Bytes(); got != uint64(len(files.files[0])) {
		t.Errorf("the root counts %d bytes of pages, there are %d", got, len(files.files[0]))
	}
	m, err := Open(root, files, NewCache(1<<24))
	if err != nil {
		t.Fatal(err)
	}
	for i, key := range keys[:100] { // the search for another key ends at a leaf of a page too
		absent := bytes.Clone(key)
		absent[1+i%32] ^= 1
		if l, ok, err := m.Get(absent); ok || err != nil {
			t.Fatalf("%x: %+v, %v", absent, l, err)
		}
	}
	if m, err = Open(root, files, NewCache(1<<24)); err != nil {
		t.Fatal(err)
	}
	e := m.Edit()
	before := files.reads
	if e.Fetch(keys[:20]); files.reads != before {
		t.Errorf("%d reads for a few keys", files.reads-before)
	}
	e.Fetch(keys[:500])
	if files.reads == before {
		t.Error("nothing was fetched")
	}
	files.fail = errors.New("the disk is gone")
	for i, key := range keys[:500] {
		if err := e.Put(version1(key, uint64(9000+i))); err != nil {
			t.Fatalf("key %d: %v", i, err)
		}
	}
	if got := e.Map(); e.Puts() != 500 || got.Puts() != 500 || e.Weight() != got.Weight() || e.Weight() == 0 {
		t.Errorf("%d puts and weight %d, of the map %d and %d", e.Puts(), e.Weight(), got.Puts(), got.Weight())
	}
}

type writerFunc func([]byte) (Ref, error)

func (w writerFunc) WritePage(p []byte) (Ref, error) { return w(p) }

// leavesIn yields the leaves of a map.
func leavesIn(t fatal, m Map) iter.Seq[Leaf] {
	return func(yield func(Leaf) bool) {
		for l, err := range m.Ascend(nil) {
			if err != nil {
				t.Fatalf("Ascend: %v", err)
			}
			if !yield(l) {
				return
			}
		}
	}
}

// TestWriteBesideEdits: the race detector sees what the roots cannot.
func TestWriteBesideEdits(t *testing.T) {
	keys := keysOf("shuffled", 3000)
	files, cache := &shelf{}, NewCache(1<<16)
	m := files.write(t, fill(t, keys[:1000], 100), 0, cache)
	m = put(t, m, leavesOf(keys, 1000, 1500)...)
	var wg sync.WaitGroup
	out := (&shelf{files: slices.Clone(files.files)}).fresh()
	var root Root
	wg.Go(func() {
		var err error
		if root, _, err = m.Write(out, Again{Below: 2, From: NoFile}); err != nil {
			t.Error(err)
		}
	})
	next := m
	for i := 1500; i < 3000; i += 100 {
		next = put(t, next, leavesOf(keys, i, i+100)...)
	}
	wg.Wait()
	moved, err := Open(root, out, NewCache(0))
	if err != nil {
		t.Fatal(err)
	}
	moved = put(t, moved, leavesOf(keys, 1500, 3000)...)
	if moved.Root() != next.Root() || next.Root() != fill(t, keys, 100).Root() {
		t.Error("the puts beside Write lead elsewhere on what it wrote")
	}
}

// TestOlderMoves writes nodes into two sets, in other places each, and lets a newer map go over to the
// first one afterwards: it stands on that, and on nothing of the second.
func TestOlderMoves(t *testing.T) {
	keys := keysOf("random", 4000)
	files, cache := &shelf{}, NewCache(1<<16)
	m := put(t, files.write(t, fill(t, keys[:3000], 100), 0, cache), leavesOf(keys, 3000, 3400)...)
	first, moves := files.ground(t, m, Again{Along: 2, From: NoFile}, cache)
	last := uint32(len(files.files))
	later := put(t, m, leavesOf(keys, 3400, 3450)...)
	second, others := files.ground(t, later, Again{From: NoFile}, cache)
	newer := put(t, later, leavesOf(keys, 3450, 4000)...)
	for _, c := range []struct {
		moves  *Moves
		ground Map
		last   uint32
		puts   int
	}{{moves, first, last, 600}, {others, second, last + 1, 550}} {
		got := c.moves.Rebase(newer, c.ground)
		if got.Root() != newer.Root() || got.Len() != newer.Len() || got.Puts() != c.puts {
			t.Fatalf("it is another map: %d keys, %d puts", got.Len(), got.Puts())
		}
		for s := range placesIn(got) {
			if s.File > c.last {
				t.Fatalf("it stands on file %d, the set on %d", s.File, c.last)
			}
		}
		verify(t, got)
		checkMap(t, put(t, got, version1([]byte("kafter"), 9000)))
		if held := heldInAll(got); held != got.Weight() {
			t.Errorf("it holds %d bytes, its weight is %d", held, got.Weight())
		}
	}
}

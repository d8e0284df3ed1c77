package state

import (
	"errors"
	"slices"
	"testing"
)

// countsUpper is a Source that counts the pages above the two lowest bands that are read.
type countsUpper struct {
	Source
	reads chan struct{}
}

func (c *countsUpper) ReadPage(r Ref, buf []byte) ([]byte, error) {
	page, err := c.Source.ReadPage(r, buf)
	if err == nil && page[1] >= 2*bandHeights {
		c.reads <- struct{}{}
	}
	return page, err
}

// TestUpperPagesStayInMemory: none of those pages is read back after a set, and the pages that are
// replaced leave the cache. The roots show that the kept pages have the right hashes.
func TestUpperPagesStayInMemory(t *testing.T) {
	keys := keysOf("random", 20_000)
	files, cache := &shelf{}, NewCache(0)
	src := &countsUpper{files, make(chan struct{}, 10_000)}
	plain, paged := Map{}, sure(Open(Root{Root: Map{}.Root()}, src, cache))
	for round, some := range slices.Collect(slices.Chunk(keys, 2000)) {
		e, f := plain.Edit(), paged.Edit()
		if round%2 == 0 {
			f.Fetch(some)
		} else {
			some = some[:1]
		}
		for i, key := range some {
			l := version1(key, uint64(1+round*2000+i))
			if err := errors.Join(e.Put(l), f.Put(l)); err != nil {
				t.Fatal(err)
			}
		}
		changed := f.Map()
		root, moves, err := changed.Write(files.fresh(), Again{From: NoFile})
		if err != nil {
			t.Fatal(err)
		}
		plain, paged = e.Map(), moves.Rebase(changed, sure(Open(root, src, cache)))
		if plain.Root() != paged.Root() || len(src.reads) > 0 {
			t.Fatalf("round %d: %d upper pages were read; or the roots differ", round, len(src.reads))
		}
	}
	kept := cache.pages.Len()
	if err := paged.VerifyPages(t.Context(), func(_ Ref, err error) { t.Error(err) }); err != nil {
		t.Fatal(err)
	}
	if upper := len(src.reads); kept < upper || kept > upper*5/4 { // single puts may leave an old page behind
		t.Errorf("the cache has %d pages, the map %d upper pages", kept, upper)
	}
	sameAnswers(t, plain, paged, keys[0], keys[1])
}

// A load goes on while its set is written, and replaces the upper pages before anyone could read them.
func TestReplacedPagesDoNotEnterTheCache(t *testing.T) {
	keys := keysOf("random", 20_000)
	written := fill(t, keys[:10_000], 1000)
	entries := func(newer Map) int {
		cache := NewCache(0)
		ground, moves := (&shelf{}).ground(t, written, Again{From: NoFile}, cache)
		if n := cache.pages.Len(); n > 0 {
			t.Errorf("a set that no map has moved to has %d pages in the cache", n)
		}
		rebased := moves.Rebase(newer, ground)
		n := cache.pages.Len()
		sameAnswers(t, newer, rebased, keys[0], keys[1])
		return n
	}
	idle, onePut, load := entries(written), entries(put(t, written, leavesOf(keys, 10_000, 10_001)...)), entries(put(t, written, leavesOf(keys, 10_000, 20_000)...))
	onPath := int(written.Spaces()[0].Height-keptHeight)/bandHeights + 1
	if idle < 10 || onePut != idle-onPath || load != 0 {
		t.Errorf("the cache has %d pages without puts, %d after one, and %d after a load", idle, onePut, load)
	}
}

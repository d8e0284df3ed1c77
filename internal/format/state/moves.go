package state

// Moves says where the pages of a Map lie since it was written, so that
// maps which were made from it meanwhile can go over to those pages. It is not safe
// for concurrent use.
type Moves struct {
	puts  int             // of the map that was written
	saved map[*page]Place // its pages that were in memory
	again Again
	moved map[Ref]Place // those that were written again
	newer map[*page]newerPage
	kept  map[*page]bool // of those saved, the ones that were put into the cache
	cache *Cache         // of the ground; nil until the first Rebase
	builder
}

// newerPage is what has taken the place of a page, and the weight of it and all below
// it that is in no file.
type newerPage struct {
	*page
	weight int64
}

// usualPage is about the weight of a page.
const usualPage = 768

func newMoves(m Map, again Again) *Moves {
	return &Moves{puts: m.Puts(), saved: make(map[*page]Place, m.Weight()/usualPage), again: again, moved: map[Ref]Place{}, newer: map[*page]newerPage{}, kept: map[*page]bool{}}
}

// Rebase returns the map m, which was made from the one that was written, standing on
// the written pages as ground does, which was opened on them. Of the pages in memory
// it has only those that were made since then. It reads no page and hashes nothing.
//
// The written upper pages that m still has enter the cache, so that the next puts neither read nor hash them. Under a
// load, most have been replaced by then, and would only take the room of others.
//
// What it has rebased once is found again: a second call, for a map that was made
// from m, costs as much as what was put between the two.
func (v *Moves) Rebase(m, ground Map) Map {
	if m.v == nil {
		return ground
	}
	r := *m.v
	v.cache = ground.pages().cache
	r.pages, r.load = ground.pages(), load{puts: m.Puts() - v.puts}
	r.roots = make([]spaceRoot, len(m.v.roots))
	for i, old := range m.v.roots {
		if same := find(ground.roots(), old.space); same != nil && same.side() == old.tree.side() {
			r.roots[i] = spaceRoot{old.space, *same}
			if old.tree.kind == kindHeld {
				v.keep(old.tree.heldPage())
			}
			continue
		}
		tree, weight := v.rebased(old.tree)
		r.roots[i] = spaceRoot{old.space, tree.root()}
		r.weight += weight
	}
	return Map{&r}
}

// rebased returns a page with c, whose links lead to the written pages, and the weight of the newer pages below it.
func (v *Moves) rebased(c child) (*page, int64) {
	m := v.mark()
	warmHeads(c.page.held)
	weight := v.add(c)
	return v.take(m), weight
}

func (v *Moves) add(c child) (weight int64) {
	switch c.kind {
	case kindInner: // of an upper page, so no child is a leaf
		left, right, route := c.split()
		m := v.begin(c.hash())
		v.data = append(v.data, route...)
		weight = v.add(left) + v.add(right)
		v.end(m, kindInner, c.live, c.height, len(route))
	case kindHeld:
		if at, written := v.saved[c.heldPage()]; written {
			v.addFiled(c.side(), at)
			if c.height >= keptHeight {
				v.keep(c.heldPage())
			}
			break
		}
		now := v.newerPage(c.heldPage(), c.height)
		v.addHeld(c.side(), now.page)
		weight = now.weight
	default:
		if old := c.place(); v.again.moves(old, c.height) {
			if at, moved := v.moved[old.Ref]; moved {
				v.addFiled(c.side(), at)
				break
			}
		}
		v.addCopy(&c)
	}
	return weight
}

// keptHeight is the least height of a written page that enters the cache. The band right above the leaves has nine
// tenths of all upper pages, and caching it does not speed up a load.
const keptHeight = 2 * bandHeights

// keep puts a written page into the cache, with the written pages below it.
func (v *Moves) keep(p *page) {
	at, written := v.saved[p]
	if root := p.root(); written && root.height >= keptHeight && !v.kept[p] {
		v.kept[p] = true
		filed, _ := v.rebased(root)
		v.cache.put(at.Ref, filed)
	}
}

func (v *Moves) newerPage(p *page, height uint8) newerPage {
	if height < bandHeights {
		return newerPage{p, p.weight()}
	}
	now, ok := v.newer[p]
	if !ok {
		now.page, now.weight = v.rebased(p.root())
		now.weight += now.page.weight()
		v.newer[p] = now
	}
	return now
}

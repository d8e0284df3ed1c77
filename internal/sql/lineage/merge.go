package lineage

import (
	"bytes"
	"cmp"
	"container/heap"
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/sql/tables"
)

// A listing reads the keys of a span in pages, so that the ledger never waits for whoever consumes them.
type listing struct {
	view   tables.View
	query  ledger.Query
	source int // the caller's number for it
	page   []ledger.Entry
	more   bool
}

func newListing(source int, w tables.View, s tables.Span, deleted bool) *listing {
	return &listing{view: w, source: source, query: ledger.Query{From: s.From, To: s.To, Deleted: deleted}, more: bytes.Compare(s.From, s.To) < 0}
}

// fill reads the next page if the current one is used up. Afterwards the page is empty only at the end.
func (l *listing) fill() error {
	if len(l.page) > 0 || !l.more {
		return nil
	}
	for e, err := range l.view.List(l.query) {
		if err != nil {
			return tables.LedgerError(err)
		}
		l.page = append(l.page, e)
	}
	if l.more = len(l.page) == l.query.Limit; l.more {
		l.query.From = append(slices.Clone(l.page[len(l.page)-1].Key), 0)
	}
	return nil
}

// listings is a heap, ordered by the next row id and then by source.
type listings []*listing

func (h listings) Len() int      { return len(h) }
func (h listings) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *listings) Push(x any)   { *h = append(*h, x.(*listing)) }

func (h listings) Less(i, j int) bool {
	return cmp.Or(bytes.Compare(RowID(h[i].page[0].Key), RowID(h[j].page[0].Key)), h[i].source-h[j].source) < 0
}

func (h *listings) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}

// A hit is the entry of a row in one listing.
type hit struct {
	source int
	entry  ledger.Entry
}

// merge calls do for each row id in any of the listings, with its entries in the order of their sources. do must not
// keep the slice.
func merge(all []*listing, do func([]hit) error) error {
	const largestPage, smallestPage, entriesInMemory = 256, 8, 16384
	var h listings
	for _, l := range all {
		l.query.Limit = min(largestPage, max(smallestPage, entriesInMemory/len(all)))
		if err := l.fill(); err != nil {
			return err
		}
		if len(l.page) > 0 {
			h = append(h, l)
		}
	}
	heap.Init(&h)
	var hits []hit
	for len(h) > 0 {
		hits = hits[:0]
		for id := RowID(h[0].page[0].Key); len(h) > 0 && bytes.Equal(RowID(h[0].page[0].Key), id); {
			l := h[0]
			hits, l.page = append(hits, hit{l.source, l.page[0]}), l.page[1:]
			if err := l.fill(); err != nil {
				return err
			}
			if len(l.page) == 0 {
				heap.Pop(&h)
			} else {
				heap.Fix(&h, 0)
			}
		}
		if err := do(hits); err != nil {
			return err
		}
	}
	return nil
}

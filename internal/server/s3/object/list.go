package object

import (
	"bytes"
	"iter"

	"graven/internal/engine/ledger"
	"graven/internal/format/record"
)

// Query selects one page of a listing.
type Query struct {
	Prefix, Delimiter string
	// After is the key or common prefix that the page follows.
	After string
	// Versions lists all versions and delete markers, instead of the current objects. If AfterVersion is not 0, the page
	// begins with the versions of After that are older than it.
	Versions     bool
	AfterVersion uint64
	Limit        int
}

// CommonPrefix returns the prefix into which a key is rolled up, or "" if it is listed by itself.
func (q *Query) CommonPrefix(key []byte) string {
	if q.Delimiter == "" {
		return ""
	}
	i := bytes.Index(key[len(q.Prefix):], []byte(q.Delimiter))
	if i < 0 {
		return ""
	}
	return string(key[:len(q.Prefix)+i+len(q.Delimiter)])
}

// Item is a version or a common prefix.
type Item struct {
	Name   string       // the key or the prefix
	Entry  ledger.Entry // zero for a prefix
	Latest bool         // it is the current version
}

// List returns a page in the order of names, with the versions of a key from the newest to the oldest. It also reports
// whether more follows.
func (b *Bucket) List(q Query) (page []Item, more bool, err error) {
	if q.Limit == 0 {
		return nil, false, nil
	}
	for item, err := range b.items(&q) {
		if err != nil {
			return nil, false, err
		}
		if len(page) == q.Limit {
			return page, true, nil
		}
		page = append(page, item)
	}
	return page, false, nil
}

// items yields the whole listing. After a common prefix it seeks, so the keys under the prefix cost nothing.
func (b *Bucket) items(q *Query) iter.Seq2[Item, error] {
	return func(yield func(Item, error) bool) {
		hidden, err := first(b.view.In(record.SpaceHidden).List(ledger.Query{Limit: 1}))
		if err != nil {
			yield(Item{}, err)
			return
		}
		hides := hidden.Seq != 0 // a deleted key has a current object only if its delete marker is hidden
		cursor := &hiddenCursor{bucket: b, prefix: []byte(q.Prefix)}
		defer cursor.close()
		for from := []byte(q.After); from != nil; {
			keys := b.view.List(ledger.Query{Prefix: []byte(q.Prefix), From: from, Deleted: q.Versions || hides})
			from = nil
			for e, err := range keys {
				var hidden bool
				if err == nil && hides {
					hidden, err = cursor.hides(e)
				}
				if hidden && e.N == 1 {
					continue
				} else if hidden {
					e, err = b.Current(e.Key)
				}
				if err != nil {
					yield(Item{}, err)
					return
				}
				if e.Seq == 0 || !e.Live && !q.Versions {
					continue
				}
				if common := q.CommonPrefix(e.Key); common != "" {
					if common <= q.After || yield(Item{Name: common}, nil) {
						from = prefixEnd(common)
					}
					break
				}
				if !b.yieldKey(q, e, yield) {
					return
				}
			}
		}
	}
}

// yieldKey yields what a listing shows of the key whose current version is given.
func (b *Bucket) yieldKey(q *Query, current ledger.Entry, yield func(Item, error) bool) bool {
	name, newest := string(current.Key), current.Seq
	switch {
	case name == q.After && q.AfterVersion == 0:
		return true
	case name == q.After:
		newest = q.AfterVersion - 1
	case !q.Versions || current.N == 1:
		return yield(Item{name, current, true}, nil)
	}
	for e, err := range b.versions(current.Key, newest) {
		if err == nil && e.Seq != current.Seq && b.isPruned(e) {
			continue
		}
		if !yield(Item{name, e, e.Seq == current.Seq}, err) || err != nil {
			return false
		}
	}
	return true
}

// prefixEnd returns the first key after all that have a prefix, or nil if there is none.
func prefixEnd(prefix string) []byte {
	for end := []byte(prefix); len(end) > 0; end = end[:len(end)-1] {
		if last := &end[len(end)-1]; *last < 0xff {
			*last++
			return end
		}
	}
	return nil
}

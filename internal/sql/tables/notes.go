package tables

import (
	"bytes"
	"iter"
	"slices"
	"sort"

	"graven/internal/format/record"
)

// notes are what a transaction has read: when it commits, none of that may have changed.
type notes struct {
	Points  map[string]uint64 // keys, and the records that they are of; 0: absent
	Ranges  []Span
	Users   []Span          // ranges of users' keys
	present map[string]bool // keys that must have a value, whichever

	// Exact is set below the serializable level: each condition keeps the position at which it was read. See exact.go.
	Exact bool
	dated []datedSpan
	noted []noted // what conditions were before, since the first mark
	logs  bool    // there is a mark

	tidy int // ranges: so many are left of those that were put together
}

// Span is all keys from one up to another one.
type Span struct{ From, To []byte }

func (s Span) has(key []byte) bool {
	return bytes.Compare(s.From, key) <= 0 && (len(s.To) == 0 || bytes.Compare(key, s.To) < 0)
}

// Read notes a range. Keys have a greatest length, so bounds that are longer say the same when they are cut.
func (n *notes) Read(from, to []byte) {
	from, to = KeyBound(from), KeyBound(to)
	n.Ranges = append(n.Ranges, Span{slices.Clone(from), slices.Clone(to)})
	if len(n.Ranges) > 2*n.tidy+64 { // the same may be read again and again
		n.Ranges = merged(n.Ranges)
		n.tidy = len(n.Ranges)
	}
}

// maxPoints is how many keys are conditions by themselves. Of more, those that lie side by side become ranges: a few
// more changes of others are in the way then, and the record stays small.
const maxPoints = 512

// Condensed is what was read and not written: ranges as merged gives them, and at most maxPoints keys, in order.
func (n *notes) Condensed(writes map[string]*Write) (ranges []Span, keys []string) {
	ranges = merged(n.Ranges)
	for key := range n.Points {
		if w := writes[key]; (w == nil || w.Deleted && w.fresh) && !covered(ranges, key) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	for each := (len(keys) + maxPoints - 1) / maxPoints; each > 1 && len(keys) > 0; {
		some := keys[:min(each, len(keys))]
		for !sameTable(some[0], some[len(some)-1]) {
			some = some[:len(some)/2]
		}
		end, _ := record.KeyBehind([]byte(some[len(some)-1]))
		ranges = append(ranges, Span{[]byte(some[0]), end})
		keys = keys[len(some):]
	}
	return merged(ranges), keys
}

// covered reports whether a key is in one of the ranges that merged gave.
func covered(ranges []Span, key string) bool {
	i := sort.Search(len(ranges), func(i int) bool { return string(ranges[i].From) > key }) // the one before it may have the key
	return i > 0 && ranges[i-1].has([]byte(key))
}

// ReadSet is the keys of SQL that a transaction has read, as its conditions name them. It does not change.
type ReadSet struct {
	ranges []Span
	points map[string]uint64
}

// ReadSet returns what the transaction has read so far.
func (r *Reader) ReadSet() ReadSet {
	ranges, _ := r.Condensed(r.Writes)
	return ReadSet{ranges, r.Points}
}

func (r ReadSet) Meets(writes iter.Seq[string]) bool {
	for key := range writes {
		if _, read := r.points[key]; read || covered(r.ranges, key) {
			return true
		}
	}
	return false
}

// require makes conditions of what was read at a position and not written.
func (n *notes) require(tx conditions, since uint64, writes map[string]*Write) {
	tx.In(record.SpaceSQL)
	ranges, keys := n.Condensed(writes)
	for _, s := range ranges {
		tx.RequireUnchanged(s.From, s.To, since)
	}
	for _, key := range keys {
		tx.Require([]byte(key), *condition(n.Points[key]))
	}
	n.requirePresent(tx, writes)
	tx.In(record.SpaceUser)
	for _, s := range merged(n.Users) {
		tx.RequireUnchanged(s.From, s.To, since)
	}
}

func (n *notes) requirePresent(tx conditions, writes map[string]*Write) {
	for key := range n.present {
		if _, read := n.Points[key]; !read && writes[key] == nil {
			tx.Require([]byte(key), record.Cond{Kind: record.Present})
		}
	}
}

// sameTable reports whether two keys are of rows, or of entries of one index, of one table: their first two parts are
// the same.
func sameTable(a, b string) bool {
	parts := 0
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			return false
		}
		if a[i] == ' ' {
			if parts++; parts == 2 {
				return true
			}
		}
	}
	return a == b
}

// merged puts ranges together that touch each other.
func merged(list []Span) (out []Span) {
	list = slices.Clone(list)
	slices.SortFunc(list, func(a, b Span) int { return bytes.Compare(a.From, b.From) })
	for _, s := range list {
		if n := len(out); n > 0 && (len(out[n-1].To) == 0 || bytes.Compare(s.From, out[n-1].To) <= 0) {
			if len(out[n-1].To) > 0 && (len(s.To) == 0 || bytes.Compare(s.To, out[n-1].To) > 0) {
				out[n-1].To = s.To
			}
			continue
		}
		out = append(out, s)
	}
	return out
}

// KeyBound shortens a bound of a range to the length of a key, as conditions and proofs require. The range keeps its keys.
func KeyBound(bound []byte) []byte {
	if len(bound) > record.MaxKey {
		bound, _ = record.KeyBehind(bound[:record.MaxKey]) // only a key of bytes 0xff has no next one
	}
	return bound
}

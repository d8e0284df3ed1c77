package export

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"math/bits"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/oversight/pack/batch"
	"graven/internal/oversight/pack/layout"
	"graven/internal/sql/proven"
)

// listKeys is how many keys a list proof has at most, deleted ones included.
const listKeys = 1000

// pages yields a range in pieces of at most listKeys keys, each with its newest versions. It yields at least one, and
// an error last.
func (w *writer) pages(view *ledger.View, r layout.Range) iter.Seq2[keyPage, error] {
	return func(yield func(keyPage, error) bool) {
		for from, expected := r.From, 0; ; expected = listKeys + 1 {
			p := keyPage{Range: layout.Range{Space: r.Space, From: from, To: r.To}}
			p.entries = make([]ledger.Entry, 0, expected)
			err := w.ctx.Err()
			for e, listErr := range view.In(r.Space).List(ledger.Query{From: from, To: r.To, Deleted: true, Limit: listKeys + 1}) {
				p.entries, err = append(p.entries, e), cmp.Or(err, listErr)
			}
			more := err == nil && len(p.entries) > listKeys
			if more {
				p.To, p.entries = p.entries[listKeys].Key, p.entries[:listKeys]
			}
			if !yield(p, err) || !more {
				return
			}
			from = p.To
		}
	}
}

type keyPage struct {
	layout.Range
	entries []ledger.Entry
}

// makePlan reads the holds, then all bindings, and the definitions that the selection may need.
func (w *writer) makePlan() (basis layout.Basis, err error) {
	s := w.report.Selection
	if s.Hold != "" {
		if basis, err = w.appendVersions(basis, layout.HoldRange(s.Hold)); err != nil {
			return nil, err
		}
	}
	if w.plan, err = layout.NewPlan(layout.Current, s, basis); err != nil {
		return nil, err
	}
	if s.Hold != "" && len(w.plan.Scopes) == 0 {
		return nil, noHolds(s.Hold, w.report.Position, basis)
	}
	for _, name := range s.Tables {
		for _, err := range w.then.In(record.SpaceSQL).History(proven.TableKey(name)) {
			if err != nil {
				return nil, noTable(name, w.report.Position, err)
			}
		}
	}
	ranges := layout.RuleRanges()
	if w.plan.HasTables && (!s.Narrowed() || len(s.Tables) > 0) {
		ranges = append(ranges, layout.AllDefinitions())
	}
	for _, r := range ranges {
		if basis, err = w.appendVersions(basis, r); err != nil {
			return nil, err
		}
	}
	if s.Events != nil {
		return w.planSearch(basis)
	}
	if basis, err = layout.WithoutOtherTables(s, basis); err != nil {
		return nil, err
	}
	w.plan, err = layout.NewPlan(layout.Current, s, basis)
	return basis, err
}

func noHolds(matter string, position uint64, earlier layout.Basis) error {
	if len(earlier) == 0 {
		return fmt.Errorf("matter %q: %w: it has had no hold up to record %d", matter, base.ErrNotFound, position)
	}
	released := earlier[len(earlier)-1].Seq
	return fmt.Errorf("matter %q: %w: record %d released its last hold; select the position %d or an earlier one (--at)", matter, base.ErrNotFound, released, released-1)
}

func noTable(name string, position uint64, err error) error {
	if errors.Is(err, base.ErrNotFound) {
		return fmt.Errorf("table %q: %w: no table has had that name up to record %d", name, base.ErrNotFound, position)
	}
	return err
}

// appendVersions adds all versions of the keys of a range, up to the position, and keeps the basis in order.
func (w *writer) appendVersions(basis layout.Basis, r layout.Range) (layout.Basis, error) {
	view := w.then.In(r.Space)
	for page, err := range w.pages(view, r) {
		if err != nil {
			return nil, err
		}
		for _, newest := range page.entries {
			for e, err := range view.History(newest.Key) {
				if err != nil {
					return nil, err
				}
				v, err := w.version(r.Space, e)
				if err != nil {
					return nil, err
				}
				basis = append(basis, v)
			}
		}
	}
	basis.Sort()
	return basis, nil
}

func (w *writer) version(space byte, e ledger.Entry) (v layout.Version, err error) {
	op, err := w.log.opOf(e.Seq, space, e.Key)
	if err != nil {
		return v, err
	}
	if v = (layout.Version{Seq: e.Seq, Op: op.Op, Line: op.Line}); v.HasValue() {
		v.Value, err = w.log.bytes(&op.Op)
	}
	return v, err
}

// seqSet is a set of record numbers, at one bit each in the stretches of the log that have any.
type seqSet struct {
	all       bool
	stretches map[uint64]*[stretch / 64]uint64
}

const stretch = 4096

func (s *seqSet) add(seq uint64) {
	if s.all {
		return
	}
	if s.stretches[seq/stretch] == nil {
		s.stretches[seq/stretch] = new([stretch / 64]uint64)
	}
	s.stretches[seq/stretch][seq%stretch/64] |= 1 << (seq % 64)
}

func (s *seqSet) clone() *seqSet {
	c := &seqSet{all: s.all, stretches: map[uint64]*[stretch / 64]uint64{}}
	for i, words := range s.stretches {
		c.stretches[i] = new(*words)
	}
	return c
}

// upTo yields the members up to last in ascending order, also those that are added ahead meanwhile.
func (s *seqSet) upTo(last uint64) iter.Seq[uint64] { return s.between(0, last+1) }

// between is upTo for the members from first to before end.
func (s *seqSet) between(first, end uint64) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for seq := first; seq < end; {
			skip := uint64(0)
			if words := s.stretches[seq/stretch]; words != nil {
				skip = min(uint64(bits.TrailingZeros64(words[seq%stretch/64]>>(seq%64))), 64-seq%64)
			} else if !s.all {
				skip = stretch - seq%stretch
			}
			if skip == 0 && !yield(seq) {
				return
			}
			seq += max(skip, 1)
		}
	}
}

// candidates returns the records in which a filter may select something. No index leads to the values of a class, or
// to a key that is named by its hash. The markers of a data subject's keys lead to its values (docs/format.md §26.3).
func (w *writer) candidates() (*seqSet, error) {
	unindexed := slices.ContainsFunc(w.plan.Filters, func(s retention.Scope) bool { return s.Kind != retention.OfPseudonym })
	wanted := &seqSet{all: w.plan.WholeLog || unindexed, stretches: map[uint64]*[stretch / 64]uint64{}}
	if wanted.all {
		return wanted, nil
	}
	facts := w.then.In(record.SpaceSystem)
	for _, scope := range w.plan.Filters {
		for listing, err := range facts.List(ledger.Query{Prefix: []byte(retain.SubjectPrefix + scope.Value + "/"), Deleted: true}) {
			if err != nil {
				return nil, err
			}
			binding, _, err := retain.ParseListing(string(listing.Key))
			if err != nil {
				return nil, fmt.Errorf("%w: the fact %q: %w", base.ErrDamaged, listing.Key, err)
			}
			for marker, err := range facts.History([]byte(binding.Marker())) {
				if err != nil {
					return nil, err
				}
				for i := range uint64(retain.Window) {
					wanted.add(marker.Seq + 1 + i)
				}
			}
		}
	}
	return wanted, nil
}

// addHistory adds the records that wrote a key.
func (s *seqSet) addHistory(view *ledger.View, key []byte) error {
	if s.all {
		return nil
	}
	for e, err := range view.History(key) {
		if err != nil {
			return err
		}
		s.add(e.Seq)
	}
	return nil
}

// addRanges adds the records that wrote the keys of the ranges.
func (w *writer) addRanges() error {
	view, err := w.view.At(w.report.Commit)
	if err != nil || w.wanted.all {
		return err
	}
	for _, r := range w.plan.Ranges {
		for page, err := range w.pages(view, r) {
			if err != nil {
				return err
			}
			w.effort.surveyed(0, w.report.Position)
			for _, e := range page.entries {
				if e.N == 1 {
					w.wanted.add(e.Seq)
				} else if err := w.wanted.addHistory(view.In(r.Space), e.Key); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// writeLists writes the list proofs.
func (w *writer) writeLists() error {
	view := w.state
	return batch.Run(w.ctx, writeMemory, func(q *queue) error {
		for _, r := range w.plan.Ranges {
			for page, err := range w.pages(view, r) {
				if err != nil {
					return err
				}
				if err := w.addList(q, view.In(r.Space), page, r.Borders(page.Range)); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

func (w *writer) addList(q *queue, view *ledger.View, page keyPage, atBorder bool) error {
	w.report.Lists++
	name, query := layout.ListFile(w.report.Lists), ledger.Query{From: page.From, To: page.To}
	size := entryBytes + len(view.Checkpoint())
	for i := range page.entries {
		size += entryBytes + 8*len(page.entries[i].Key) // in its leaf, its op line and the file
	}
	w.effort.spend(keyCost * uint64(len(page.entries)))
	return q.Add(int64(2*size), func(s *step) error {
		file, err := prove.List(view, query)
		if err != nil {
			return err
		}
		if atBorder {
			s.Then(func() error { return w.plan.DiscloseList(file) })
		}
		return w.putIn(s, w.sums, name, file, record.IDOf(file))
	})
}

package lineage

import (
	"errors"
	"iter"
	"slices"

	"graven"
	"graven/sql/internal/tables"
)

// errStopped ends a walk whose consumer has had enough.
var errStopped = errors.New("lineage: stopped")

// sequence turns a function that emits versions into an iterator.
func sequence(walk func(emit func(Version) error) error) iter.Seq2[*Version, error] {
	return func(yield func(*Version, error) bool) {
		err := walk(func(v Version) error {
			if !yield(&v, nil) {
				return errStopped
			}
			return nil
		})
		if err != nil && !errors.Is(err, errStopped) {
			yield(nil, err)
		}
	}
}

// History yields all versions of the rows in a span of [Lineage.Table], each row's from the first on. w is the view
// that the lineage was read at, or a later one with the same definitions. tick is called for each entry that is looked
// at, and its error ends the sequence.
func (l *Lineage) History(w tables.View, s tables.Span, tick func() error) iter.Seq2[*Version, error] {
	return sequence(func(emit func(Version) error) error {
		h := &walker{stages: l.stages, view: w, span: s, tick: tick, emit: emit}
		for h.first = 0; h.first < len(h.stages); h.first = h.last + 1 {
			for h.last = h.first; h.last+1 < len(h.stages) && sameKeys(h.stages[h.last].last(), h.stages[h.last+1].first()); {
				h.last++
			}
			if err := h.run(); err != nil {
				return err
			}
		}
		return nil
	})
}

// origin is how the current version of a row came about.
type origin struct {
	n, seq   uint64
	inserted bool
}

func (o origin) operation() Operation {
	if o.inserted {
		return Insert
	}
	return Update
}

// walker produces a history. It works on one run at a time: a sequence of stages in which a row keeps its id. From
// one run to the next, where the primary key changes, rows are recognised by their values.
type walker struct {
	stages []stage
	view   tables.View
	span   tables.Span
	tick   func() error
	emit   func(Version) error

	first, last        int          // the stages of the run
	incoming, outgoing *Bag[origin] // the rows that existed at the end of the previous run, and at the end of this one

	// The row that is being followed.
	origin
	live  bool
	stage int          // where entry is
	entry graven.Entry // of the current version
}

func (h *walker) run() error {
	var all []*listing
	for i := h.first; i <= h.last; i++ {
		all = append(all, newListing(i, h.view, Under(h.stages[i].first(), h.span), true))
	}
	h.incoming, h.outgoing = h.outgoing, &Bag[origin]{}
	if err := merge(all, h.follow); err != nil || h.incoming == nil || h.incoming.Len() == 0 {
		return err
	}
	// The rows that this run did not take over were deleted when it began.
	h.stage = h.first - 1
	s := &h.stages[h.stage]
	end := s.eras[len(s.eras)-1].end
	return merge([]*listing{newListing(0, end, Under(s.first(), h.span), false)}, func(hits []hit) error {
		h.entry = hits[0].entry
		v := h.current(s.until)
		f, err := v.fingerprint(h.stages[h.first].first())
		if err = errors.Join(err, h.tick()); err != nil {
			return err
		}
		if h.origin, h.live = h.incoming.Take(f); h.live {
			return h.delete(s.until)
		}
		return nil
	})
}

// follow emits the versions of one row id within the run.
func (h *walker) follow(hits []hit) error {
	h.origin, h.live = origin{}, false
	for _, found := range hits {
		if err := h.through(found.source, found.entry); err != nil {
			return err
		}
	}
	if !h.live {
		return nil
	}
	until := h.stages[h.stage].until
	v := h.current(until)
	switch {
	case h.stage < h.last:
		return h.delete(until)
	case h.last == len(h.stages)-1:
		v.Until = 0
		v.absent = func(_ *Version, c *tables.Column) (*string, error) { return c.Missing, nil } // the column is not committed yet
		return h.emit(v)
	}
	f, err := v.fingerprint(h.stages[h.last+1].first())
	if err != nil {
		return err
	}
	return h.outgoing.Add(f, h.origin)
}

// through follows the row through one stage. newest is its last entry under that stage's number.
func (h *walker) through(i int, newest graven.Entry) error {
	s := &h.stages[i]
	initial, later, err := h.entries(s, newest)
	if err == nil && h.live && (h.stage != i-1 || !initial.Live) {
		err = h.delete(h.stages[h.stage].until)
	}
	if err == nil && initial.Live {
		err = h.enter(i, initial)
	}
	for _, e := range later {
		switch {
		case err != nil:
			return err
		case e.Live:
			err = h.write(i, e, e.Seq)
		case h.live:
			err = h.delete(e.Seq)
		}
	}
	return err
}

// entries returns the state of a key when a stage was published, and its later versions in that stage, oldest first.
func (h *walker) entries(s *stage, newest graven.Entry) (initial graven.Entry, later []graven.Entry, err error) {
	if err := h.tick(); err != nil {
		return initial, nil, err
	}
	versions := func(yield func(graven.Entry, error) bool) { yield(newest, nil) }
	// A proven list does not say which record deleted a key, so its Seq is 0.
	if newest.Seq == 0 || newest.Seq > s.since && (newest.N > 1 || !newest.Live) {
		versions = func(yield func(graven.Entry, error) bool) {
			for e, err := range h.view.History(newest.Key) {
				if !yield(e, errors.Join(tables.LedgerError(err), h.tick())) {
					return
				}
			}
		}
	}
	for e, err := range versions {
		if err != nil {
			return initial, nil, err
		}
		if e.Seq <= s.since {
			initial = e
			break
		}
		if e.Seq < s.until {
			later = append(later, e)
		}
	}
	slices.Reverse(later)
	return initial, later, nil
}

// enter takes a row into stage i, which had it when it was published.
func (h *walker) enter(i int, e graven.Entry) error {
	s := &h.stages[i]
	now := Version{Entry: e, view: h.view, table: s.first()}
	carried := false
	switch {
	case h.live:
		was := h.current(s.since)
		if carried = was.Entry.Value == e.Value && sameLayout(was.table, now.table); carried {
			break
		}
		before, err1 := was.fingerprint(now.table)
		after, err2 := now.fingerprint(now.table)
		if err := errors.Join(err1, err2); err != nil {
			return err
		}
		carried = before == after
	case i == h.first && h.incoming != nil && h.incoming.Len() > 0:
		f, err := now.fingerprint(now.table)
		if err != nil {
			return err
		}
		h.origin, carried = h.incoming.Take(f)
	}
	if carried {
		h.live, h.stage, h.entry = true, i, e
		return nil
	}
	return h.write(i, e, s.since)
}

// current returns the current version of the row, as it was just before record end.
func (h *walker) current(end uint64) Version {
	return Version{Operation: h.operation(), N: h.n, Seq: h.seq, Until: end, Entry: h.entry, view: h.view, table: h.stages[h.stage].before(end)}
}

// write ends the current version, if there is one, and begins another at record seq.
func (h *walker) write(i int, e graven.Entry, seq uint64) (err error) {
	if h.live {
		err = h.emit(h.current(seq))
	}
	h.origin = origin{n: h.n + 1, seq: seq, inserted: !h.live}
	h.live, h.stage, h.entry = true, i, e
	return err
}

// delete ends the current version at record seq, and emits the delete.
func (h *walker) delete(seq uint64) error {
	v := h.current(seq)
	if err := h.emit(v); err != nil {
		return err
	}
	h.n, h.live = h.n+1, false
	v.Operation, v.N, v.Seq = Delete, h.n, seq
	return h.emit(v)
}

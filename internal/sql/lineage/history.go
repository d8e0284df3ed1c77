package lineage

import (
	"errors"
	"iter"
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/sql/tables"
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
		h := &walker{Lineage: l, view: w, span: s, tick: tick, emit: emit}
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
	// values is the row as it was stored when the version began. In a bag it is nil, unless a result can show a
	// column that the later copy lacks.
	values *storedRow
}

// A storedRow is an entry with the definition that it is read with.
type storedRow struct {
	entry ledger.Entry
	table *tables.Table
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
	*Lineage
	view tables.View
	span tables.Span
	tick func() error
	emit func(Version) error

	first, last        int          // the stages of the run
	incoming, outgoing *Bag[origin] // the rows that existed at the end of the previous run, and at the end of this one

	// The row that is being followed.
	origin
	live  bool
	stage int          // where entry is
	entry ledger.Entry // the newest copy of the current version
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
		v := h.under(s.last())
		f, err := v.fingerprint(h.stages[h.first].first())
		if err = errors.Join(err, h.tick()); err != nil {
			return err
		}
		if h.take(f, s.last()) {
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
	switch {
	case h.stage < h.last:
		return h.delete(until)
	case h.last == len(h.stages)-1:
		return h.emit(h.current(0))
	}
	f, err := h.under(h.stages[h.stage].last()).fingerprint(h.stages[h.last+1].first())
	if err != nil {
		return err
	}
	if len(h.reused) == 0 {
		h.values = nil
	}
	return h.outgoing.Add(f, h.origin)
}

// take continues a row of the previous run with this fingerprint, if one is left. t is the definition of h.entry.
func (h *walker) take(f Fingerprint, t *tables.Table) bool {
	if h.origin, h.live = h.incoming.Take(f); h.live && h.values == nil {
		h.values = &storedRow{h.entry, t}
	}
	return h.live
}

// through follows the row through one stage. newest is its last entry under that stage's number.
func (h *walker) through(i int, newest ledger.Entry) error {
	s := &h.stages[i]
	initial, later, err := h.entries(s, newest)
	if err == nil && h.live && (h.stage != i-1 || !initial.Live) {
		err = h.delete(h.stages[h.stage].until)
	}
	if err == nil && initial.Live {
		err = h.enter(i, initial)
	}
	for _, e := range later {
		if err == nil {
			err = h.reread(e.Seq)
		}
		switch {
		case err != nil:
			return err
		case e.Live:
			err = h.write(i, e, e.Seq)
		case h.live:
			err = h.delete(e.Seq)
		}
	}
	if err != nil {
		return err
	}
	return h.reread(s.until)
}

// reread begins a version at each definition before record end that gives the stored row other values.
func (h *walker) reread(end uint64) error {
	if !h.live {
		return nil
	}
	eras := h.stages[h.stage].eras
	for i := eraAt(eras, h.seq) + 1; i < len(eras) && eras[i].since < end; i++ {
		e := &eras[i]
		if !e.rereads {
			continue
		}
		differs, _, err := h.differs(new(h.current(e.since)), h.under(e.table))
		if err = errors.Join(err, h.tick()); err == nil && differs {
			err = h.write(h.stage, h.entry, e.since)
			if e.unnumbered {
				h.n--
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// entries returns the state of a key when a stage was published, and its later versions in that stage, oldest first.
func (h *walker) entries(s *stage, newest ledger.Entry) (initial ledger.Entry, later []ledger.Entry, err error) {
	if err := h.tick(); err != nil {
		return initial, nil, err
	}
	versions := func(yield func(ledger.Entry, error) bool) { yield(newest, nil) }
	// A proven list does not say which record deleted a key, so its Seq is 0.
	if newest.Seq == 0 || newest.Seq > s.since && (newest.N > 1 || !newest.Live) {
		versions = func(yield func(ledger.Entry, error) bool) {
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
func (h *walker) enter(i int, e ledger.Entry) error {
	s := &h.stages[i]
	same := h.live && h.entry.Value == e.Value
	h.stage, h.entry = i, e
	now := h.under(s.first())
	if !h.live && i == h.first && h.incoming != nil && h.incoming.Len() > 0 {
		f, err := now.fingerprint(now.table)
		if err != nil {
			return err
		}
		same = h.take(f, now.table)
	}
	if same && !s.eras[0].rereads {
		return nil
	}
	if h.live {
		differs, erased, err := h.differs(new(h.current(s.since)), now)
		if err != nil || !differs && (same || !erased) {
			return err
		}
	}
	return h.write(i, e, s.since)
}

// under returns the newest copy of the row, to be read with a definition.
func (h *walker) under(t *tables.Table) *Version {
	return &Version{Entry: h.entry, view: h.view, table: t}
}

// current returns the current version of the row, which record end ends. end is 0 if none does.
func (h *walker) current(end uint64) Version {
	return Version{
		Operation: h.operation(), N: h.n, Seq: h.seq, Until: end, Entry: h.values.entry,
		view: h.view, table: h.values.table, of: h.Lineage, began: h.seq, first: h.eras[eraAt(h.eras, h.seq)].table,
	}
}

// write ends the current version, if there is one, and begins another at record seq.
func (h *walker) write(i int, e ledger.Entry, seq uint64) (err error) {
	if h.live {
		err = h.emit(h.current(seq))
	}
	h.origin = origin{n: h.n + 1, seq: seq, inserted: !h.live, values: &storedRow{e, h.stages[i].before(seq + 1)}}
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

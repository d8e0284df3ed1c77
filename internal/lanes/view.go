package lanes

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
)

// View is a lane's copy of home with the lane's unmerged writes on top. The Seq of such a write has [Provisional] added.
type View struct {
	home, lane *ledger.View
	id         string
	merged     uint64 // the lane's records up to this one have receipts in home
	forked     bool
}

// View returns the newest position.
func (l *Lane) View() (*View, error) { return newView(l.ID(), l.Mirror.View(), l.Vault.View()) }

func newView(id string, home, lane *ledger.View) (*View, error) {
	w := &View{home: home, lane: lane, id: id}
	// Receipts for another history of this lane must not hide the writes of this one.
	for e, err := range home.List(ledger.Query{Prefix: receiptsOf(id), Reverse: true}) {
		if err != nil {
			return nil, err
		}
		c, err := parseCursor(e)
		if err != nil {
			return nil, err
		}
		if ours, err := c.in(lane); ours || err != nil {
			w.merged = c.seq
			return w, err
		}
		w.forked = true
	}
	return w, nil
}

// Home returns the copy of home alone.
func (w *View) Home() *ledger.View { return w.home }

// Forked returns an error if home has merged records of this lane that this copy of the lane does not have.
func (w *View) Forked() error {
	if !w.forked {
		return nil
	}
	return fmt.Errorf("%w: home has merged another copy of this lane, so this copy cannot be merged", base.ErrFork)
}

// Seq returns the provisional number of the lane's newest record.
func (w *View) Seq() uint64 { return Provisional + w.lane.Seq() }

// At returns what the device saw right after its record with a provisional number.
func (w *View) At(seq uint64) (*View, error) {
	lane, err := w.lane.At(seq - Provisional)
	if err != nil {
		return nil, err
	}
	system, home := Stored{lane.In(record.SpaceSystem)}, w.home
	e, err := lookUp(system, []byte(noteKey))
	if err == nil && e.Live {
		var n note
		if err = load(system, e, &n); err == nil {
			home, err = home.At(n.HomeSeq)
		}
	}
	if err != nil {
		return nil, err
	}
	return newView(w.id, home, lane)
}

// AtTime returns home and the lane as they were at a time, each by its own clock.
func (w *View) AtTime(t time.Time) (*View, error) {
	home, err := w.home.AtTime(t)
	if err != nil {
		return nil, err
	}
	lane, err := w.lane.AtTime(t)
	if errors.Is(err, base.ErrNotFound) {
		lane, err = w.lane.At(0)
	}
	if err != nil {
		return nil, err
	}
	return newView(w.id, home, lane)
}

// Source returns the log that has a record of this view, and the record's number there.
func (w *View) Source(seq uint64) (*ledger.View, uint64) {
	if seq >= Provisional {
		return w.lane, seq - Provisional
	}
	return w.home, seq
}

// Value opens the value of an entry.
func (w *View) Value(e ledger.Entry) (*ledger.Value, error) {
	log, seq := w.Source(e.Seq)
	e.Seq = seq
	return log.Value(e)
}

// History yields the unmerged versions of a key and then those of home, from the newest to the oldest.
func (w *View) History(key []byte) iter.Seq2[ledger.Entry, error] {
	return func(yield func(ledger.Entry, error) bool) {
		found := false
		for e, err := range w.lane.History(key) {
			if errors.Is(err, base.ErrNotFound) || err == nil && e.Seq <= w.merged {
				break
			}
			e.Seq, found = e.Seq+Provisional, true
			if !yield(e, err) || err != nil {
				return
			}
		}
		for e, err := range w.home.History(key) {
			if found && errors.Is(err, base.ErrNotFound) || !yield(e, err) {
				return
			}
		}
	}
}

// Get is as [ledger.View.Get].
func (w *View) Get(key []byte) (ledger.Entry, error) {
	e, err := newest(w.lane.History(key))
	switch {
	case err != nil:
		return e, err
	case e.Seq <= w.merged:
		return w.home.Get(key)
	case !e.Live:
		return ledger.Entry{}, fmt.Errorf("key %q: %w: record %d of the lane deletes it", key, base.ErrNotFound, e.Seq)
	}
	e.Seq += Provisional
	return e, nil
}

// List is as [ledger.View.List] for live keys.
func (w *View) List(q ledger.Query) iter.Seq2[ledger.Entry, error] {
	return func(yield func(ledger.Entry, error) bool) {
		all, count := q, 0
		all.Limit, all.Deleted = 0, true
		for e, err := range overlay(w.home.List(all), w.unmerged(all), q.Reverse) {
			if err == nil && !e.Live {
				continue
			}
			if count++; !yield(e, err) || count == q.Limit {
				return
			}
		}
	}
}

func (w *View) unmerged(q ledger.Query) iter.Seq2[ledger.Entry, error] {
	return func(yield func(ledger.Entry, error) bool) {
		for e, err := range w.lane.List(q) {
			if err == nil && e.Seq <= w.merged {
				continue
			}
			if e.Seq += Provisional; !yield(e, err) {
				return
			}
		}
	}
}

// overlay merges two sorted lists. Where both have a key, it yields the entry of upper.
func overlay(lower, upper iter.Seq2[ledger.Entry, error], reverse bool) iter.Seq2[ledger.Entry, error] {
	return func(yield func(ledger.Entry, error) bool) {
		next, stop := iter.Pull2(lower)
		defer stop()
		low, lowErr, more := next()
		for up, err := range upper {
			for ; err == nil && more; low, lowErr, more = next() {
				order := bytes.Compare(low.Key, up.Key)
				if lowErr == nil && order != 0 && order > 0 != reverse {
					break
				}
				if (lowErr != nil || order != 0) && (!yield(low, lowErr) || lowErr != nil) {
					return
				}
			}
			if !yield(up, err) || err != nil {
				return
			}
		}
		for more && yield(low, lowErr) {
			low, lowErr, more = next()
		}
	}
}

// Unmerged counts the lane's records that its copy of home has no receipt for.
func (w *View) Unmerged() (n int, err error) {
	for seq := max(w.merged, foundingSize); ; n++ {
		if seq, err = nextToMerge(w.lane, seq); seq == 0 || err != nil {
			return n, err
		}
	}
}

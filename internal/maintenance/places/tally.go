package places

import (
	"bytes"
	"errors"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/placecount"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// Counts is the result of a tally.
type Counts = placecount.List

// Tally counts values that are about to be destroyed. It is for one goroutine.
type Tally struct {
	view  *ledger.View
	names *Namer
	live  map[int64]bool // the numbers under which tables have their current rows; nil until a row is counted
	sum   Counts
}

// NewTally returns an empty tally. It reads the definitions of tables only when it meets a row.
func NewTally(w *ledger.View) *Tally {
	return &Tally{view: w, names: &Namer{places: map[Place]bool{}, named: map[string]int{}}}
}

// Add counts a value in [Tally.Counts].
func (t *Tally) Add(u retain.Use) error { return t.AddTo(&t.sum, u) }

// AddTo counts a value for one step of a plan, unless a disposal has erased it already. It reads a batch of events.
func (t *Tally) AddTo(step *Counts, u retain.Use) error { return t.add(step, u, true) }

// AddUnread is [Tally.AddTo] for a step that is known to be blocked. It leaves a batch uncounted, and so spares the read.
func (t *Tally) AddUnread(step *Counts, u retain.Use) error { return t.add(step, u, false) }

func (t *Tally) add(step *Counts, u retain.Use, read bool) error {
	if by, err := t.view.Disposed(u); err != nil || by != nil {
		return err
	}
	current, err := t.isCurrent(u)
	if err != nil {
		return err
	}
	at, count := t.names.Of(u.Op), retention.PlaceCount{Values: 1}
	if current {
		count.Current = 1
	}
	if stream := events.StreamOf(u.Op.Key); stream != "" && at.Kind == "prefix" {
		batch, err := events.ParseBatch(u.Op.Key, u.Op.Type)
		if err == nil || errors.Is(err, events.ErrVersion) {
			at, count.Uncounted = Place{"stream", stream}, 1
		}
		if op := u.Op; op.Type == events.PointerType && events.IsPointer(op.Key) {
			at = Place{"stream", stream}
		}
		if u.Share.Of > 0 {
			count.Events, count.Uncounted = uint64(u.Share.Lines), 0
		} else if err == nil && read {
			count.Events, count.Uncounted = t.countEvents(&batch, u)
		}
	}
	at = t.names.Bounded(at)
	count.Kind, count.Name = at.Kind, at.Name
	step.Add(count)
	return nil
}

func (t *Tally) isCurrent(u retain.Use) (bool, error) {
	number, isRow := retain.TableOf(u.Op)
	if !isRow {
		return retain.IsCurrent(t.view.Facts(), u)
	}
	if t.live == nil {
		if err := t.readTables(); err != nil {
			return false, err
		}
	}
	e, err := t.view.In(record.SpaceSQL).Get(u.Op.Key)
	if errors.Is(err, base.ErrNotFound) {
		return false, nil
	}
	return t.live[number] && e.Seq == u.Seq, err
}

func (t *Tally) readTables() (err error) {
	if t.names.tables, err = Tables(t.view); err != nil {
		return err
	}
	tables, err := LiveTables(t.view)
	t.live = map[int64]bool{}
	for _, d := range tables {
		t.live[d.Number] = true
	}
	return err
}

// countEvents returns the events of a batch, or one uncounted batch. What cannot be read can still be destroyed.
func (t *Tally) countEvents(batch *events.Batch, u retain.Use) (counted, uncounted uint64) {
	value, err := t.view.ValueAt(u.Seq, u.Op)
	if err != nil || u.Op.Size > events.MaxBatch+encryption.Overhead {
		return 0, 1
	}
	text, err := value.Bytes()
	if err == nil {
		text, err = batch.Lines(text)
	}
	if err != nil {
		return 0, 1
	}
	for line := range bytes.Lines(text) {
		if len(line) > 1 { // an empty one is erased already
			counted++
		}
	}
	return counted, 0
}

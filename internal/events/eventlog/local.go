package eventlog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/events/eventsearch"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
)

// local is a [eventsearch.Source] that has the vault's files. It trusts their index no more than a client trusts a server.
type local struct {
	view     *ledger.View
	verifier *proof.Verifier
}

// Local returns the source for the newest position of a view, which must not come from [ledger.View.At].
func Local(w *ledger.View) (eventsearch.Source, error) {
	verifier, err := proof.NewVerifier(w.LogKey())
	return &local{w, verifier}, err
}

func (l *local) Prove(_ context.Context, kind string, s record.RangeSubject) (proof.Claim, error) {
	return l.prove(kind + ":" + s.Format())
}

func (l *local) Declaration(_ context.Context, stream string) (proof.Claim, error) {
	return l.prove(eventsearch.DeclarationSubject(stream))
}

func (l *local) prove(subject string) (proof.Claim, error) {
	file, err := prove.Subject(l.view, subject)
	if err != nil {
		return nil, err
	}
	r, err := l.verifier.Verify(file)
	if err == nil {
		err = r.CheckSubject(subject)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", base.ErrDamaged, err)
	}
	return r.Claim(), nil
}

// errStopped ends a read whose consumer has left.
var errStopped = errors.New("the read was stopped")

func (l *local) Read(ctx context.Context, list []*proof.Present) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		entries, failure := l.entriesOf(list)
		done := 0
		deliver := func(_ int, value []byte) error {
			if err := ctx.Err(); err != nil {
				return err
			}
			done++
			if !yield(bytes.Clone(value), nil) {
				return errStopped
			}
			return nil
		}
		// An erased value ends a bulk read. The next read is short, because more may be erased.
		for size := len(entries); done < len(entries); size *= 2 {
			err := l.view.ReadValues(entries[done:min(done+size, len(entries))], deliver)
			if err == nil {
				continue
			}
			if errors.Is(err, errStopped) || !yield(nil, err) {
				return
			}
			done, size = done+1, 1
		}
		if failure != nil {
			yield(nil, failure)
		}
	}
}

// entriesOf returns the index entries of a list, up to the first that fails. One scan finds those that are neighbours.
func (l *local) entriesOf(list []*proof.Present) ([]ledger.Entry, error) {
	if len(list) == 0 {
		return nil, nil
	}
	entries := make([]ledger.Entry, 0, len(list))
	for e, err := range l.view.List(ledger.Query{From: list[0].Key, Limit: len(list)}) {
		p := list[len(entries)]
		if err != nil || !bytes.Equal(e.Key, p.Key) || e.Value != p.Value {
			break
		}
		entries = append(entries, e)
	}
	for _, p := range list[len(entries):] {
		e, err := l.view.Get(p.Key)
		if err != nil {
			return entries, err
		}
		if e.Value != p.Value {
			return entries, fmt.Errorf("%w: the index has another value than the state; run %w", base.ErrDamaged, notice.Run("graven rebuild"))
		}
		entries = append(entries, e)
	}
	return entries, nil
}

// Classify gives the errors of package events their kinds in package base.
func Classify(err error) error {
	switch {
	case errors.Is(err, events.ErrMisfiled):
		return fmt.Errorf("%w: %w", base.ErrDamaged, err)
	case errors.Is(err, events.ErrVersion):
		return fmt.Errorf("%w: %w", base.ErrUnsupported, err)
	case errors.Is(err, events.ErrUndecided), errors.Is(err, events.ErrCursor):
		return fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	return err
}

// CheckSubject is [events.Event.CheckSubject] for a line. Its error matches [base.ErrInvalid].
func CheckSubject(line []byte, field string) error {
	if err := (&events.Event{Line: line}).CheckSubject(field); err != nil {
		return fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	return nil
}

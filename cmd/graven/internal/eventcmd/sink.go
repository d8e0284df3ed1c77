package eventcmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/events/eventfiling"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/util/timex"
)

// A transaction takes events until it has so many bytes, or so many of them.
const txBytes, txEvents = 2 << 20, 10_000

// lot is the events of one transaction.
type lot struct {
	lines [][]byte
	size  int
}

func (l *lot) add(line []byte) { l.lines, l.size = append(l.lines, line), l.size+len(line) }

func (l *lot) full() bool { return l.size >= txBytes || len(l.lines) >= txEvents }

// sink commits events to a stream.
type sink struct {
	app    *cli.App
	ledger target.Ledger
	stream *events.Stream
	// patient makes it wait for the end of a temporary failure, because the input cannot be sent again.
	patient bool
	// live makes it warn when something first occurs, because the input may never end.
	live bool
	// lead is [eventfiling.Filer.Lead] after the last transaction of the present input, and empty at its start.
	lead string
	// origin is that of the present input, and survey is nil unless that is a file which was examined.
	origin eventfiling.Origin
	survey *eventfiling.Survey

	total  eventfiling.Counts
	seq    uint64         // of the last transaction
	warned map[string]int // how many events the last warning of each reason has counted
}

// firstPause is the wait after a first temporary failure.
const firstPause = 250 * time.Millisecond

// with opens the ledger and a stream, and runs fn. Before that, check gets the stream, in a store even before it is created.
func (s *sink) with(ctx context.Context, stream string, check func(*events.Stream) error, fn func() error) error {
	for pause := firstPause; ; {
		err := target.WithLedger(ctx, s.app, false, func(v target.Ledger) error {
			s.ledger = v
			peeked, err := target.PeekStream(v, stream)
			if err == nil && peeked != nil {
				err = check(peeked)
			}
			if err != nil {
				return err
			}
			if s.stream, err = target.OpenStream(ctx, s.app, v, stream, nil); err != nil {
				s.stream = nil
				return err
			}
			if peeked == nil {
				if err := check(s.stream); err != nil {
					return err
				}
			}
			return fn()
		})
		if err == nil || s.stream != nil || !target.Served(s.app) {
			return err
		}
		if err := s.await(ctx, err, &pause); err != nil {
			return err
		}
	}
}

// await waits before another attempt, or returns the failure if there must be none.
func (s *sink) await(ctx context.Context, failure error, pause *time.Duration) error {
	if !s.patient || !s.isTemporary(failure) || ctx.Err() != nil {
		return failure
	}
	s.app.Talk("warning: %s; trying again in %v", cli.OneLine(failure.Error()), *pause)
	if timex.Sleep(ctx, *pause) != nil {
		return errors.Join(failure, context.Cause(ctx))
	}
	*pause = min(2**pause, 16*time.Second)
	return nil
}

// commit makes events durable. A transaction with that idempotency id must have had the same events, and is not repeated.
func (s *sink) commit(ctx context.Context, l *lot, id string) error {
	if len(l.lines) == 0 {
		return nil
	}
	for pause, stale := firstPause, 0; ; {
		err := s.try(ctx, l, id, s.stream.Class)
		if errors.Is(err, base.ErrConflict) && stale < 3 || errors.Is(err, base.ErrDenied) && stale == 0 { // the settings or the class may have changed
			var now *events.Stream
			if now, _ = target.OpenStream(ctx, s.app, s.ledger, s.stream.Name, nil); now != nil && (*now != *s.stream || errors.Is(err, base.ErrConflict)) {
				s.stream, stale = now, stale+1
				continue
			}
		}
		if errors.Is(err, base.ErrDenied) && s.stream.Class != "" { // some hours may be bound to another class
			err = s.try(ctx, l, id, "")
		}
		if err == nil {
			return nil
		}
		if err := s.await(ctx, err, &pause); err != nil {
			return err
		}
	}
}

func (s *sink) isTemporary(err error) bool {
	if unconfirmed, is := errors.AsType[*client.UnconfirmedError](err); is {
		err = unconfirmed.Err // it always matches ErrUnknown, even if the receipt was false
	}
	if errors.Is(err, base.ErrFull) || errors.Is(err, base.ErrBusy) {
		return true
	}
	// Only a server's vault can be repaired or opened again while this command runs.
	return target.Served(s.app) && (errors.Is(err, base.ErrUnknown) || errors.Is(err, base.ErrPoisoned) || errors.Is(err, base.ErrReadOnly) ||
		errors.Is(err, retention.ErrClock) || errors.Is(err, retention.ErrNoKey))
}

// try commits once. A named class puts the batches into blocks that expire together.
func (s *sink) try(ctx context.Context, l *lot, id, class string) error {
	if err := eventfiling.CheckZone(s.stream.Zone); err != nil {
		return err
	}
	f := eventfiling.NewFiler(s.stream, time.Now())
	if f.Origin = s.origin; s.survey != nil {
		s.survey.Settle(f)
	}
	if err := f.Continue(s.lead); err != nil {
		return err
	}
	for _, line := range l.lines {
		f.Add(line)
	}
	filing := target.Filing{Class: class}
	tx, err := s.ledger.Begin(id, filing)
	if err != nil {
		return err
	}
	for _, b := range f.Finish() {
		content, err := s.ledger.StageKey(ctx, bytes.NewReader(b.Value), filing, b.Key)
		if err != nil {
			return err
		}
		defer content.Discard() // it does nothing once the transaction has taken the value
		if b.Subject != "" {
			content = s.ledger.Encrypted(content, target.Filing{DataSubject: b.Subject})
		}
		tx.Put(b.Key, content, vault.PutOptions{Type: b.Type})
	}
	receipt, err := s.ledger.Commit(ctx, tx)
	if used, is := errors.AsType[*base.ConflictError](err); is && used.ID == id { // its keys differ from those of the first attempt
		receipt, err = &vault.Receipt{Seq: used.Seq}, nil
	}
	if err != nil {
		return err
	}
	s.seq, s.lead = receipt.Seq, f.Lead()
	s.total.Add(f.Counts)
	if s.live {
		s.warn(false)
	}
	return nil
}

// warn prints the warnings that are new, and at the end also those whose count has grown.
func (s *sink) warn(atEnd bool) {
	if s.warned == nil {
		s.warned = map[string]int{}
	}
	for _, w := range s.total.ByReason(s.stream) {
		due := atEnd || s.warned[w.Reason] == 0
		if due && w.Events > s.warned[w.Reason] {
			s.warned[w.Reason] = w.Events
			s.app.Talk("warning: %s", w.Text.Map(cli.OneLine))
		}
	}
}

// unattributedError is the refusal of events whose binding requires a data subject.
type unattributedError struct {
	error
	stream string
}

func (e *unattributedError) Unwrap() error { return e.error }

// Advice replaces that for other writes, which have the flag --data-subject.
func (e *unattributedError) Advice() notice.Notice {
	return notice.Sprintf("Name the field that has the person with: %s", notice.Run("graven events set %s --subject-field FIELD", e.stream))
}

// report prints what was added, also before an error.
func (s *sink) report(failed error) error {
	s.warn(true)
	if failed != nil {
		if s.total.Events > 0 {
			s.app.Talk("note: stored the first %s, up to record %d", cli.CountOf(s.total.Events, "event"), s.seq)
		}
		if errors.Is(failed, base.ErrDenied) && errors.Is(failed, errreason.NeedsSubject) {
			refusal := &unattributedError{failed, s.stream.Name}
			return cli.WithHint(refusal, refusal.Advice()) // a server's refusal has a hint about grants
		}
		return failed
	}
	out := struct {
		eventfiling.Counts
		Seq uint64 `json:"seq,omitempty"`
	}{s.total, s.seq}
	return s.app.Print(out, func(w io.Writer) {
		switch {
		case !s.app.ForPerson():
			fmt.Fprintf(w, "events=%d seq=%d\n", s.total.Events, s.seq)
		case s.total.Events == 0:
			fmt.Fprintln(w, "added no events")
		default:
			fmt.Fprintf(w, "added %s to the stream %s (record %d)\n", cli.CountOf(s.total.Events, "event"), cli.OneLine(s.stream.Name), s.seq)
		}
	})
}

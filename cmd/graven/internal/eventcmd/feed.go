package eventcmd

// This file has graven events search with --follow or --after.

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/events/eventlog"
	"graven/internal/events/eventsearch"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/util/timex"
)

const (
	// positionEvery is after how many events a long search announces its position.
	positionEvery = 1000
	// manyBatches is from how many a feed that resumes reads the records since its position, rather than all keys.
	manyBatches = 256
	// lastRead is how long an interrupted feed tries to finish the record that it is printing.
	lastRead = 5 * time.Second
)

// errPaused ends a search between two records.
var errPaused = errors.New("the search was paused")

// position says that the first events of the output are all the matches up to a record.
type position struct{ record, events uint64 }

// feed prints matches by record, and says on standard error where a later run can resume.
type feed struct {
	*searcher
	follows bool
	resumes bool // without --after, the first view is searched by hour

	patience  *target.Patience
	epoch     uint64 // of the history to which the positions belong; see [perEpoch]
	reached   position
	announced position // its events have left the process
	started   bool     // the first view is searched
	batches   uint64   // of the stream in the last view
	full      bool     // the limit is reached
}

// run prints the matches after a record.
func (f *feed) run(ctx context.Context, after uint64) error {
	ctx, stop := cli.UntilReaderLeaves(ctx, f.app.Out)
	defer stop()
	f.epoch, after = after/perEpoch, after%perEpoch
	f.reached.record, f.announced.record = after, after
	f.patience = &target.Patience{App: f.app, Stop: ctx.Done()}
	err := f.eachView(ctx, func(w target.View) error { return f.step(ctx, w) })
	if again := f.out.matches - f.announced.events; again > 0 {
		f.app.Talk("note: resume with --after %d, which prints the last %s again", f.spell(f.announced.record), cli.CountOf(again, "event"))
	} else if f.started || f.announced.record > after {
		f.app.Talk("note: resume with --after %d", f.spell(f.announced.record))
	}
	if errors.Is(err, errEnough) {
		return nil
	}
	if err != nil && ctx.Err() != nil {
		return errors.Join(context.Cause(ctx), ctx.Err())
	}
	return eventlog.Classify(err)
}

// step prints what is new in a view.
func (f *feed) step(ctx context.Context, w target.View) error {
	if f.started && w.Seq() <= f.reached.record {
		return nil
	}
	after := f.reached.record
	if f.started {
		ctx = target.Following(ctx, after)
	}
	if err := f.enter(ctx, w); err != nil {
		return err
	}
	if w.Seq() < f.reached.record {
		return cli.WithHint(fmt.Errorf("--after %d: %w: the newest record is %d", f.spell(f.reached.record), base.ErrFuture, w.Seq()),
			"The position belongs to another vault, or this copy lacks records.")
	}
	from, err := f.source(w)
	if err != nil {
		return err
	}
	var tally events.Tally
	unwritten := f.app.Buffered(func() error {
		if tally, err = f.searchView(ctx, w, from); err == nil && after == 0 && !f.follows {
			err = f.search.CheckMet(&tally)
		}
		if err != nil {
			return nil
		}
		f.reached = position{w.Seq(), f.out.matches}
		if f.follows {
			return nil
		}
		return f.out.end()
	})
	if unwritten != nil {
		return unwritten
	}
	if err == nil {
		f.judge(w, &tally, after)
	}
	f.announce(!f.started && err == nil)
	f.started = f.started || err == nil
	ended := err == nil || errors.Is(err, errPaused) || errors.Is(err, errEnough)
	if f.full && ended {
		return errEnough
	}
	return err
}

func (f *feed) source(w target.View) (eventsearch.Source, error) {
	from, err := target.EventSource(w)
	if err == nil && f.follows {
		from = patientSource{from, f.patience}
	}
	return from, err
}

// judge gives the verdict on the first view, and says what was erased in a later one.
func (f *feed) judge(w target.View, t *events.Tally, after uint64) {
	switch {
	case f.started && t.Erased > 0:
		f.app.Talk("note: new batches that were already erased: %d", t.Erased)
	case f.started:
	case after > 0:
		f.app.Talk("NOT SEARCHED: the events of records up to %d. The verdict is about the later ones.", after)
		fallthrough
	default:
		f.say(w, t, false)
	}
}

// begin looks at the stream in the first view.
func (f *feed) begin() error {
	switch {
	case f.started, f.batches > 0:
	case f.follows: // a script may start before the stream's writer
		f.app.Talk("note: stream %q does not exist, or has no events yet; waiting for its first event. %s", f.search.Stream, listAdvice)
	default:
		return f.noEvents()
	}
	return nil
}

func (f *feed) searchView(ctx context.Context, w target.View, from eventsearch.Source) (events.Tally, error) {
	now, err := eventsearch.CountBatches(ctx, from, f.search.Stream)
	if err != nil {
		return events.Tally{}, err
	}
	before, span := f.batches, eventsearch.Span{After: f.reached.record, Keys: eventsearch.AllHours(f.search.Stream), Stop: ctx.Done()}
	f.batches = now
	if err := f.begin(); err != nil {
		return events.Tally{}, err
	}
	if !f.started && f.resumes {
		ranges, err := eventsearch.Ranges(ctx, from, &f.search.Query)
		if err != nil {
			return events.Tally{}, err
		}
		span.Keys = events.KeyRange{From: ranges[0].From, To: ranges[len(ranges)-1].To}
	}
	switch {
	case !f.started && !f.resumes:
		tally, err := eventsearch.Search(ctx, from, f.search, f.out.print)
		f.full = errors.Is(err, errEnough)
		return tally, err
	case f.started && now == before:
		return events.Tally{}, nil
	case f.started && now > before: // otherwise all keys are listed, which names a batch that is gone
		span.Batches = now - before
	case !f.started && now >= manyBatches && w.Seq()-span.After < now:
		// Keys are ordered by hour, and a late batch may be under any. The number of new ones lets the list end early.
		count, known, err := target.CountWritten(w, span.After, []byte(events.KeyPrefix(f.search.Stream)), span.Keys.From, span.Keys.To)
		if err != nil || known && count == 0 {
			return events.Tally{}, err
		}
		span.Batches = count
	}
	reading, abandon := context.WithCancel(context.WithoutCancel(ctx))
	defer abandon()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(lastRead, abandon) })()
	tally, next, err := eventsearch.SearchAfter(reading, from, f.search, span, func(m *eventsearch.Match) error { return f.print(ctx, m) })
	if err == nil && next > 0 {
		f.reached, err = position{next - 1, f.out.matches}, errPaused
	}
	return tally, err
}

// print takes the matches by record. At the limit it waits for one more, which shows whether the last record is complete.
func (f *feed) print(ctx context.Context, m *eventsearch.Match) error {
	if m.Seq-1 > f.reached.record {
		f.reached = position{m.Seq - 1, f.out.matches}
		if ctx.Err() != nil {
			return errPaused
		}
	}
	if f.full {
		return errEnough
	}
	if out, buffered := f.app.Out.(*bufio.Writer); buffered && f.reached.events-f.announced.events >= positionEvery {
		if err := out.Flush(); err != nil {
			return err
		}
		f.announce(false)
	}
	err := f.out.print(m)
	if errors.Is(err, errEnough) {
		f.full, err = true, nil
	}
	return err
}

// announce prints the position if it has new events, or always. The output must be flushed.
func (f *feed) announce(always bool) {
	counts := f.out.count || f.out.countBy != ""
	if counts && !always { // nothing is printed before the end
		return
	}
	due := always || f.reached.events > f.announced.events
	f.announced = f.reached
	if due && !f.out.listing.Terminal {
		f.patience.Mu.Lock() // a reader may be warning
		defer f.patience.Mu.Unlock()
		f.app.Talk("position: record=%d events=%d", f.spell(f.reached.record), f.reached.events)
	}
}

// eachView calls step with the newest view: once, or with --follow again and again until it fails.
func (f *feed) eachView(ctx context.Context, step func(target.View) error) error {
	a := f.app
	if !f.follows {
		return target.WithLedger(ctx, a, true, func(v target.Ledger) error { return step(v.View()) })
	}
	return target.Follow(ctx, a, func() error { return f.eachRemoteView(ctx, step) }, func(w target.View) (bool, error) { return false, step(w) })
}

func (f *feed) eachRemoteView(ctx context.Context, step func(target.View) error) error {
	v, err := f.patience.Dial(ctx, f.resumes)
	keys := record.RangeSubject{Space: record.SpaceUser, Prefix: []byte(events.KeyPrefix(f.search.Stream))}
	for err == nil {
		w := v.View()
		if err = step(w); err == nil {
			err = timex.Sleep(ctx, pollEvery)
		}
		if err == nil {
			err = f.patience.Do(ctx, func() error {
				_, err := v.Client.AwaitChange(target.Following(ctx, w.Seq()), "count:"+keys.Format(), w.Seq())
				return target.Answered(err)
			})
		}
	}
	return err
}

package eventwriter

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"graven/internal/events/eventcalls"
	"graven/internal/format/record/events"
	"graven/internal/util/timex"
)

const firstPause, longestPause = 250 * time.Millisecond, 16 * time.Second

// delivery brings one batch into the vault. If the vault refuses it, the halves are tried, down to single events.
//
// The id is kept until a transaction has committed with it. So of an attempt whose outcome is unknown and a later one with a
// part of its events, the vault takes at most one. The success of a part also shows that no other attempt has happened.
type delivery struct {
	*Writer
	call  eventcalls.Call
	doubt bool // an attempt with the present id may have happened
	// fatal is the failure that ends the delivery, because it would meet the remaining events too.
	fatal error
	// held are the reports that wait until it is known whether doubt applies to them.
	held  []*events.Undelivered
	total losses
}

// deliver returns when each event of a batch is stored or reported.
func (w *Writer) deliver(ctx context.Context, batch []eventcalls.Event) losses {
	d := &delivery{Writer: w}
	d.renew()
	d.send(ctx, batch)
	d.release()
	return d.total
}

func (d *delivery) renew() {
	d.call = eventcalls.Call{Stream: d.stream, ID: rand.Text(), Time: time.Now()}
}

func (d *delivery) send(ctx context.Context, part []eventcalls.Event) {
	if d.fatal != nil {
		d.hold(part, d.fatal)
		return
	}
	f := d.retry(ctx, part)
	switch {
	case f == nil:
		d.doubt = false
		d.release()
		d.renew()
	case f.Cause != eventcalls.Refused && f.Cause != eventcalls.Denied:
		d.fatal = f.Err
		d.hold(part, f.Err)
	case len(part) == 1:
		d.hold(part, f.Err)
	default:
		d.send(ctx, part[:len(part)/2])
		d.send(ctx, part[len(part)/2:])
	}
}

// retry repeats the same request until it succeeds, fails for good, or ctx ends.
func (d *delivery) retry(ctx context.Context, part []eventcalls.Event) *eventcalls.Failure {
	d.call.Events = part
	var last error
	for pause := firstPause; ctx.Err() == nil; pause = min(2*pause, longestPause) {
		done, f := d.call.Append(ctx, d.vault)
		if f == nil {
			d.reports.filed(done.Warnings)
			return nil
		}
		last = f.Err
		// Nobody else has this id, so an earlier attempt has used it.
		d.doubt = d.doubt || f.Unknown || f.Cause == eventcalls.UsedID || f.Cause == eventcalls.UsedKey
		if ctx.Err() != nil {
			break
		}
		if f.Cause != eventcalls.Temporary && f.Cause != eventcalls.Stale {
			return f
		}
		d.reports.retrying(f.Err)
		_ = timex.Sleep(ctx, pause) // the loop checks the context
	}
	if last == nil {
		return &eventcalls.Failure{Err: context.Cause(ctx)}
	}
	return &eventcalls.Failure{Err: fmt.Errorf("%w; the last failure: %w", context.Cause(ctx), last)}
}

// hold notes events that are given up. Their lines have the time at which they were written, so they can be sent again.
func (d *delivery) hold(part []eventcalls.Event, cause error) {
	lines := eventcalls.Lines(&events.Stream{Rules: events.Rules{Version: events.BatchVersion}}, part, d.call.Time)
	d.held = append(d.held, &events.Undelivered{Stream: d.stream, Lines: lines, Err: cause})
}

func (d *delivery) release() {
	for _, u := range d.held {
		lost := losses{events: len(u.Lines), last: u.Err}
		if u.Unknown = d.doubt; u.Unknown {
			lost.unknown = lost.events
		}
		d.total.add(lost)
		d.reports.undelivered(u)
	}
	d.held = nil
}

package data

import (
	"context"
	"errors"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
)

// logFollower prints records in ascending order as they arrive. Its output is not buffered.
type logFollower struct {
	*logPrinter
	next uint64 // the first record that was not looked at
	done bool   // the limit or the filter's last record was reached
}

// followLog runs graven log --follow.
func followLog(ctx context.Context, a *cli.App, p *logPrinter) error {
	ctx, stop := cli.UntilReaderLeaves(ctx, a.Out)
	defer stop()
	f := &logFollower{logPrinter: p}
	step := f.begin
	err := target.Follow(ctx, a, func() error { return followServer(ctx, a, f) }, func(w target.View) (bool, error) {
		f.tables.use(w)
		err := step(ctx, w)
		step = f.catchUp
		return f.done, err
	})
	if err != nil && ctx.Err() != nil {
		return errors.Join(context.Cause(ctx), ctx.Err())
	}
	return err
}

func followServer(ctx context.Context, a *cli.App, f *logFollower) error {
	r, err := target.Dial(ctx, a)
	if err != nil {
		return err
	}
	w := r.View()
	f.tables.use(w)
	if err := f.begin(ctx, w); err != nil || f.done {
		return err
	}
	for rec, err := range r.Client.Follow(ctx, f.next) { // it resumes a broken stream by itself
		if err != nil {
			if ctx.Err() == nil {
				a.Talk("note: stopped before record %d; to resume there, use --since %[1]d", f.next)
			}
			return target.Answered(err)
		}
		if err := f.step(ctx, r.ViewWithLine(f.next, rec.Line)); err != nil || f.done {
			return err
		}
	}
	return nil
}

// begin chooses the first record and prints what w already has.
func (f *logFollower) begin(ctx context.Context, w target.View) error {
	if first := f.filter.first; first != nil && *first > w.Size() { // it may be the very next record
		return target.Reached(w, *first)
	}
	if err := f.findTable(w); err != nil {
		return err
	}
	first, end, err := f.filter.span(w)
	if err != nil {
		return err
	}
	f.next = first
	if f.filter.first == nil && f.filter.during.Since == nil {
		if err := f.rewind(ctx, w, end); err != nil {
			return err
		}
	}
	if f.out.App.CSV() {
		if err := f.out.Header(); err != nil {
			return err
		}
	}
	return f.catchUp(ctx, w)
}

// rewind goes back from end over the newest matching records. The limit says over how many, and then
// no longer applies.
func (f *logFollower) rewind(ctx context.Context, w target.View, end uint64) error {
	wanted := 10
	if f.filter.limit > 0 {
		wanted, f.filter.limit = f.filter.limit, 0
	}
	f.next = end
	for seq := end; seq > 0 && wanted > 0; seq-- {
		r, err := readLogRecord(ctx, w, seq-1)
		if err != nil {
			return err
		}
		if ok, err := f.filter.matches(r, &f.tables); err != nil {
			return err
		} else if ok {
			f.next = r.Seq
			wanted--
		}
	}
	return nil
}

// catchUp prints the matching records of w that are new.
func (f *logFollower) catchUp(ctx context.Context, w target.View) error {
	f.done = f.filter.last != nil && f.next > *f.filter.last
	for f.next <= w.Seq() && !f.done {
		if err := f.step(ctx, w); err != nil {
			return err
		}
	}
	return nil
}

// step offers the next record to the printer.
func (f *logFollower) step(ctx context.Context, w target.View) error {
	r, err := readLogRecord(ctx, w, f.next)
	if err == nil {
		err = f.offer(r)
	}
	if err != nil {
		return err
	}
	f.next++
	f.done = f.full() || f.filter.during.EndsBefore(r.Time) || f.filter.last != nil && f.next > *f.filter.last
	return nil
}

package transport

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/util/iox"
	"graven/internal/util/timex"
)

// Options say how long a sync is tried. The zero value is useful.
type Options struct {
	// Patience is for how long it is tried again while nothing gets through. As long as something
	// does, it always is.
	Patience time.Duration
	// Progress is told how many bytes of deltas were carried so far. It must be quick.
	Progress func(carried int64)
	// Records is told how many of the missing records were carried so far, and how many were missing. It
	// is called just before Progress, and must be quick.
	Records func(done, total uint64)
	// Broke is told why a try has ended, if another one follows.
	Broke func(why error)
}

// Report says what a sync has done in all of its tries. Artifacts and Bytes lack what a server took
// in tries that broke off.
type Report struct {
	delta.Report
	Carried int64 `json:"carried"` // bytes of deltas that left the source, or came from it
	Breaks  int   `json:"breaks"`  // tries before the last one
}

// Pauses between tries that bring nothing grow from the first to the second.
const shortestPause, longestPause = 50 * time.Millisecond, 30 * time.Second

// Sync is [delta.Sync] until it comes to its end, or meets another error than
// [base.ErrInterrupted]. That one it returns when its patience is over.
func Sync(ctx context.Context, from delta.Source, to delta.Target, o Options) (r Report, err error) {
	t := &tracked{Target: to, progress: o.Progress, records: o.Records}
	for since, pause := time.Now(), time.Duration(0); ; r.Breaks++ {
		t.moved = false
		try, err := delta.Sync(ctx, from, t)
		try.Artifacts, try.Bytes = r.Artifacts+try.Artifacts, r.Bytes+try.Bytes
		try.From, try.Size = t.from, max(try.Size, t.size)
		try.Records, try.Created = try.Size-try.From, try.From == 0 && try.Size > 0
		r.Report, r.Carried = try, t.carried.Load()
		if t.moved {
			since, pause = time.Now(), 0
		}
		if errors.As(err, new(*retryInParts)) { // this happens once, and is no break
			r.Breaks--
			continue
		}
		if !errors.Is(err, base.ErrInterrupted) || !t.moved && time.Since(since) >= o.Patience {
			return r, err
		}
		if o.Broke != nil {
			o.Broke(err)
		}
		if err := timex.Sleep(ctx, min(pause, o.Patience-time.Since(since))); err != nil {
			return r, err
		}
		pause = min(max(2*pause, shortestPause), longestPause)
	}
}

// tracked is a target of which it is noted how far it has come.
type tracked struct {
	delta.Target
	progress   func(int64)
	records    func(done, total uint64)
	carried    atomic.Int64 // a request's body is read by another goroutine
	asked      bool
	from       uint64 // size of the first position
	size, kept uint64 // of the furthest
	moved      bool   // that is the newest one
}

func (t *tracked) Position(ctx context.Context) (delta.Position, error) {
	at, err := t.Target.Position(ctx)
	if err != nil {
		return at, err
	}
	if !t.asked {
		t.from = at.Size
	}
	if t.moved = !t.asked || at.Size > t.size || at.Size == t.size && at.Kept != t.kept; t.moved {
		t.asked, t.size, t.kept = true, at.Size, at.Kept
	}
	return at, nil
}

func (t *tracked) ReadDelta(ctx context.Context, r io.Reader) (delta.Report, error) {
	count, asked, from := &counter{}, t.asked, t.from
	return t.Target.ReadDelta(ctx, iox.ReaderFunc(func(p []byte) (int, error) {
		n, err := r.Read(p)
		if t.records != nil && count.scan(p[:n]) {
			if !asked {
				from = count.from
			}
			t.records(max(count.at, from)-from, max(count.to, from)-from)
		}
		if all := t.carried.Add(int64(n)); t.progress != nil && n > 0 {
			t.progress(all)
		}
		return n, err
	}))
}

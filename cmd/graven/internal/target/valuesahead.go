package target

import (
	"bytes"
	"context"
	"errors"
	"iter"

	"graven/internal/engine/ledger"
	"graven/internal/util/pipeline"
)

const (
	downloadsAtOnce = 8
	maxValueAhead   = 256 << 10 // a longer value takes more time than its round trip
)

// download is the result of [View.Value] for an entry.
type download struct {
	ledger.Entry
	done  bool // otherwise the caller must ask by itself
	value Value
	err   error
}

// WithValuesAhead yields a list of v for a caller that reads each value before it takes the next entry. A server is
// asked for the small values of the next entries meanwhile. Each has its own request, because a server records the
// values that come with a list as one read of the range, and not as reads of their keys. Once a server is busy, as
// with a limit on the rate, it gets one request at a time.
func WithValuesAhead(v View, list iter.Seq2[ledger.Entry, error]) iter.Seq2[ledger.Entry, error] {
	w, remote := v.(*remoteView)
	if !remote {
		return list
	}
	return func(yield func(ledger.Entry, error) bool) {
		defer func() { w.window.download = nil }()
		enough := errors.New("the caller has stopped")
		ahead, stop := context.WithCancel(w.ctx)
		defer stop()
		ahead = context.WithValue(ahead, busyKey{}, stop)
		err := pipeline.Run(pipeline.WithWorkers(w.ctx, downloadsAtOnce), downloadsAtOnce*maxValueAhead, func(q *pipeline.Queue) error {
			for e, err := range list {
				if err != nil {
					return err
				}
				e.Key = bytes.Clone(e.Key)
				d, work := w.planDownload(ahead, e)
				err = q.Add(int64(min(e.Size, maxValueAhead)), work, func() error {
					if w.window.download = d; !yield(e, nil) {
						stop()
						return enough
					}
					return nil
				})
				if err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil && !errors.Is(err, enough) {
			yield(ledger.Entry{}, err)
		}
	}
}

// planDownload returns a download with the work that fills it, or nil for a value that is not fetched ahead. No
// download begins or continues once ahead has ended.
func (r *Remote) planDownload(ahead context.Context, e ledger.Entry) (*download, func(context.Context)) {
	if !e.Live || e.Size > maxValueAhead || ahead.Err() != nil {
		return nil, nil
	}
	d := &download{Entry: e}
	return d, func(context.Context) {
		d.value, d.err = r.download(ahead, e)
		d.done = d.err == nil || ahead.Err() == nil
	}
}

package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"net/http"
	"time"

	"connectrpc.com/connect"

	"graven/internal/client/watch"
	"graven/internal/events/eventsearch"
	"graven/internal/format/errvalue"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/util/timex"
	"graven/internal/wire/paging"
)

// WatchOptions are the options of [Client.Watch] and [Client.WatchEvents].
type WatchOptions struct {
	// After is the Position of the last change or event that you have handled. If it is nil, the watch begins at the
	// start of the log. An empty text is refused, because it more likely is a position that was lost.
	After *string
}

// idlePause is the least time between two rounds that find nothing. A server may answer without waiting.
const idlePause = time.Second

// Watch yields the changes of the keys under a prefix, by record and then by key, until ctx ends or there is an error.
func (c *Client) Watch(ctx context.Context, prefix []byte, o WatchOptions) iter.Seq2[*watch.Change, error] {
	return func(yield func(*watch.Change, error) bool) {
		w, err := watch.New(prefix, o.After)
		if err == nil {
			err = c.Rounds(ctx, w, func(ctx context.Context, from watch.Source, count watch.Proof) (bool, error) {
				changes, err := w.Next(ctx, from, count)
				for i := range changes {
					if !yield(&changes[i], nil) {
						return false, errLeft
					}
				}
				return len(changes) > 0, err
			})
		}
		if !errors.Is(err, errLeft) {
			yield(nil, err)
		}
	}
}

// WatchEvents yields the events of a stream that match a query, in the order in which they were stored, until ctx ends or
// there is an error.
func (c *Client) WatchEvents(ctx context.Context, q events.Query, o WatchOptions) iter.Seq2[*watch.Event, error] {
	return func(yield func(*watch.Event, error) bool) {
		// A search delivers its matches in a goroutine of its own, from which the body of a loop must not run.
		ctx, cancel := context.WithCancel(ctx)
		found := make(chan *watch.Event)
		var err error
		go func() {
			defer close(found)
			err = c.watchEvents(ctx, q, o, found)
		}()
		defer func() {
			cancel()
			for range found { //nolint:revive // it waits for the goroutine
			}
		}()
		for e := range found {
			if !yield(e, nil) {
				return
			}
		}
		yield(nil, err)
	}
}

func (c *Client) watchEvents(ctx context.Context, q events.Query, o WatchOptions, found chan<- *watch.Event) error {
	search, err := events.NewSearch(q)
	if err != nil {
		return &classifiedError{err, errvalue.ErrInvalid}
	}
	w, err := watch.NewEvents(search, o.After)
	if err != nil {
		return err
	}
	return c.Rounds(ctx, w.Watch, func(ctx context.Context, from watch.Source, count watch.Proof) (bool, error) {
		return w.Next(ctx, from, count, func(m *eventsearch.Match, position string) error {
			e := &watch.Event{Match: events.Match{Event: m.Clone(), Seq: m.Seq}, Position: position}
			e.Line = bytes.Clone(e.Line) // so that it does not keep its whole batch
			found <- e
			return nil
		})
	})
}

// errLeft ends a watch whose caller has left its loop.
var errLeft = errors.New("the caller has left the watch")

// Rounds calls round with the newest count of a watch, whenever its keys may have changed, until there is an error.
func (c *Client) Rounds(ctx context.Context, w *watch.Watch, round watch.Round) error {
	count, err := watchSource{c}.Prove(ctx, w.Subject())
	for earliest, asking := time.Now(), ctx; err == nil; {
		var found bool
		if found, err = round(asking, watchSource{c}, count); err == nil && !found {
			err = timex.Sleep(ctx, time.Until(earliest))
		}
		if err == nil {
			earliest, asking = time.Now().Add(idlePause), withHeader(ctx, paging.FeedHeader, fmt.Sprint(w.Seq()))
			count, err = c.AwaitChange(asking, w.Subject(), w.Seq())
		}
	}
	if errors.Is(err, proof.ErrProof) && !errors.Is(err, ErrLie) {
		return lie(err)
	}
	return err
}

// AwaitChange proves a count. The server answers once a key of its prefix has changed after a record, and at the latest
// after [paging.MaxWait]. Only the proof shows whether one has.
func (c *Client) AwaitChange(ctx context.Context, subject string, after uint64) (watch.Proof, error) {
	wait := paging.MaxWait
	if timeout := c.line.http.Timeout; timeout > 0 {
		wait = min(wait, timeout/2)
	}
	count, err := watchSource{c}.Prove(withHeader(ctx, paging.WaitHeader, fmt.Sprint(after, " ", wait.Milliseconds())), subject)
	if err == nil || errors.Is(err, ErrLie) {
		return count, err
	}
	return watchSource{c}.Prove(ctx, subject) // an earlier outage in the same wait may have used up the patience
}

// headersKey is the context key of further headers for the requests of proofs.
type headersKey struct{}

func headersOf(ctx context.Context) http.Header {
	h, _ := ctx.Value(headersKey{}).(http.Header)
	return h
}

func withHeader(ctx context.Context, name, value string) context.Context {
	h := http.Header{name: {value}}
	maps.Copy(h, headersOf(ctx))
	return context.WithValue(ctx, headersKey{}, h)
}

// watchSource implements [watch.Source].
type watchSource struct{ c *Client }

func (s watchSource) Prove(ctx context.Context, subject string) (watch.Proof, error) {
	p, err := s.c.Prove(ctx, subject, ProveOptions{})
	if err != nil {
		return watch.Proof{}, err
	}
	return watch.Proof{Result: p.Result, File: p.File}, nil
}

// HasHistory asks for the history of any key, because that right is always for the whole vault.
func (s watchSource) HasHistory(ctx context.Context) (bool, error) {
	_, err := s.c.historyPage(ctx, "history:"+record.FormatSubjectAt(record.SpaceUser, []byte("any"), record.Moment{}), 1, false)
	if connect.CodeOf(err) == connect.CodePermissionDenied {
		return false, nil
	}
	return err == nil, err
}

func (s watchSource) Events(at uint64) (eventsearch.Source, error) { return s.c.EventSource(at), nil }

func (s watchSource) History(ctx context.Context, key []byte, at, limit uint64) (versions []proof.Version, _ error) {
	for v, err := range s.c.Versions(ctx, key, VersionsOptions{At: record.Moment{At: at}, Limit: limit}) {
		if err != nil {
			return nil, err
		}
		versions = append(versions, v.Version)
	}
	return versions, nil
}

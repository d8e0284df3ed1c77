package server

// A live search asks three times for each arrival of events. An event of the read ledger for each answer would take more space
// than the events themselves. So a feed is recorded like a download (docs/format.md §20): one event before its first answer,
// and further ones that count what has followed.

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"strconv"
	"sync"
	"time"

	"graven/internal/engine/ledger"
	"graven/internal/format/record/events"
	"graven/internal/server/reads"
	"graven/internal/wire/paging"
)

const (
	// feedPeriod is how long the first event of a feed stands for its answers.
	feedPeriod = 10 * time.Minute
	// freeFeedBytes may lack an event even if fewer are counted.
	freeFeedBytes = 1 << 20
	// maxFeeds bounds the memory. The answers of further feeds are recorded one by one.
	maxFeeds = 1024
)

// feedAnswer describes an answer that a feed may cover.
type feedAnswer struct {
	after  uint64 // the record that its request has named
	oldest uint64 // the earliest record whose value it has, or 0 without values
}

// asFeed returns nil unless a request says that it follows a stream, and its proof has no value from before that.
func asFeed(header http.Header, w *ledger.View, subject string, withValues bool) *feedAnswer {
	after, err := strconv.ParseUint(header.Get(paging.FeedHeader), 10, 64)
	if err != nil {
		return nil
	}
	prefix, isRange := keysOf(subject)
	if stream := events.StreamOf(prefix); !isRange || stream == "" || string(prefix) != events.KeyPrefix(stream) {
		return nil
	}
	answer := &feedAnswer{after: after}
	if !withValues {
		return answer
	}
	_, entries, err := entriesOf(w, subject, 0)
	if err != nil {
		return nil
	}
	for e, err := range entries {
		if err != nil || e.Seq <= after {
			return nil
		}
		if answer.oldest == 0 || e.Seq < answer.oldest {
			answer.oldest = e.Seq
		}
	}
	return answer
}

// feedKey is equal for the answers of one feed.
type feedKey struct{ vault, actor, credential, prefix, purpose, reference string }

// feedReads has the feeds whose period has not ended. The zero value is ready.
type feedReads struct {
	mu   sync.Mutex
	open map[feedKey]*feedRead
}

type feedRead struct {
	mu    sync.Mutex
	desk  *desk // of its last answer; nil until its first event is durable
	event reads.Event
	after uint64 // it covers the values of later records
	until time.Time
	timer *time.Timer
	ended bool

	counted      uint64 // bytes that its events have
	items, bytes uint64 // that no event has yet
}

// find returns nil if there are too many feeds.
func (r *feedReads) find(key feedKey) *feedRead {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.open == nil {
		r.open = map[feedKey]*feedRead{}
	}
	if r.open[key] == nil && len(r.open) < maxFeeds {
		r.open[key] = &feedRead{}
	}
	return r.open[key]
}

// recordFeed is [body.record] for an answer of a feed.
func (b *body) recordFeed(e reads.Event, items *reads.Items) error {
	s, d := b.s, b.owes
	b.addReasons(&e)
	key := feedKey{d.About().Name(), d.reader(), d.who.credential, string(e.Key), e.Purpose, e.Case}
	f := s.feeds.find(key)
	if f == nil {
		return b.record(e, items)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	e.Show(items)
	ctx := context.WithoutCancel(b.request.Context()) // it must be known whether an event is written
	switch older := b.feed.oldest != 0 && b.feed.oldest <= f.after; {
	case f.ended:
		return b.record(e, items)
	case f.desk == nil:
		f.after, f.until = b.feed.after, s.now().Add(feedPeriod)
		f.event = reads.Event{How: "Feed", Key: e.Key, Range: true, Query: fmt.Sprint("after record ", f.after), Purpose: e.Purpose, Case: e.Case}
		if err := f.count(ctx, s, d, f.event, e.Count, e.Bytes); err != nil {
			s.endFeed(ctx, key, f)
			return err
		}
		f.timer = time.AfterFunc(feedPeriod, func() { s.closeFeed(ctx, key, f) })
	case !s.now().Before(f.until): // the timer is late, as after a suspension
		s.endFeed(ctx, key, f)
		return b.record(e, items)
	case older:
		return b.record(e, items)
	case f.bytes+e.Bytes > max(f.counted, freeFeedBytes):
		if err := f.count(ctx, s, d, f.event.Continuation(), e.Count, e.Bytes); err != nil {
			return err
		}
	default:
		f.items, f.bytes = f.items+e.Count, f.bytes+e.Bytes
	}
	f.desk, b.owes, b.recorded = d, nil, true
	return nil
}

// count makes an event durable, with what no event has yet and with a further answer. It waits under any policy, because other
// answers rest on it.
func (f *feedRead) count(ctx context.Context, s *Server, d *desk, e reads.Event, items, bytes uint64) error {
	var sum reads.Items
	sum.AddUnhashed(f.items+items, f.bytes+bytes)
	if _, err := s.recordWith(ctx, d, e, &sum, (*reads.Ledger).Record); err != nil {
		return err
	}
	f.counted, f.items, f.bytes = f.counted+f.bytes+bytes, 0, 0
	return nil
}

func (s *Server) closeFeed(ctx context.Context, key feedKey, f *feedRead) {
	f.mu.Lock()
	defer f.mu.Unlock()
	s.endFeed(ctx, key, f)
}

// endFeed records the rest of a feed, whose next answer then begins another. The caller holds f.mu.
func (s *Server) endFeed(ctx context.Context, key feedKey, f *feedRead) {
	if f.ended {
		return
	}
	if f.ended = true; f.timer != nil {
		f.timer.Stop()
	}
	s.feeds.mu.Lock()
	delete(s.feeds.open, key)
	s.feeds.mu.Unlock()
	if f.items == 0 {
		return
	}
	if err := f.count(ctx, s, f.desk, f.event.Continuation(), 0, 0); err != nil {
		s.opts.Logger.Error("the read ledger lacks the end of a feed", "vault", key.vault, "actor", key.actor, "bytes", f.bytes, "error", err)
	}
}

// closeFeeds ends all feeds.
func (s *Server) closeFeeds(ctx context.Context) {
	s.feeds.mu.Lock()
	open := maps.Clone(s.feeds.open)
	s.feeds.mu.Unlock()
	var all sync.WaitGroup
	for key, f := range open {
		all.Go(func() { s.closeFeed(ctx, key, f) })
	}
	all.Wait()
}

package client

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"slices"
	"sync"

	"connectrpc.com/connect"

	"graven/internal/events/eventcalls"
	"graven/internal/events/eventsearch"
	"graven/internal/format/errvalue"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
)

// SearchEvents calls found with each event that matches a query, and then says what the search proves. It verifies the list
// of the batches that may have its dates, hashes each batch and filters it itself, so the server cannot leave a match out and
// learns only the hours. Its memory does not depend on the number of matches. It requires the role read or audit, and for a
// grant with a prefix also prove.
//
// found gets one match at a time, possibly in another goroutine, and may be nil. Its error ends the search. Matches are
// complete only once SearchEvents has returned without an error. For a stream without events, the error matches
// [events.ErrNoEvents], and for one that breaks the rules of streams [events.ErrMisfiled].
func (c *Client) SearchEvents(ctx context.Context, q events.Query, o events.SearchOptions, found func(*events.Match) error) (*events.Result, error) {
	search, err := events.NewSearch(q)
	if err != nil {
		return nil, &classifiedError{err, errvalue.ErrInvalid}
	}
	if err := c.Update(ctx); err != nil {
		return nil, err
	}
	at := c.memory.newest().Size - 1
	return eventcalls.Search(ctx, c.EventSource(at), at, search, o, found)
}

// EventSource returns the vault at a record, for searching events.
func (c *Client) EventSource(at uint64) eventsearch.Source { return &eventSource{c: c, at: at} }

type eventSource struct {
	c      *Client
	at     uint64
	erased sync.Map // the name of a data key → the verified error that says it is shredded
}

// prove proves a subject. With values, it also returns those plaintexts that the answer had.
func (r *eventSource) prove(ctx context.Context, subject string, values bool) (proof.Claim, map[record.ID][]byte, error) {
	p, err := r.c.Prove(ctx, subject, ProveOptions{Values: values, Uncompressed: values})
	if err != nil {
		return nil, nil, err
	}
	return p.Claim(), p.Values, nil
}

// Prove returns the claim of a list or a count.
func (r *eventSource) Prove(ctx context.Context, kind string, s record.RangeSubject) (proof.Claim, error) {
	s.At = r.at
	claim, _, err := r.prove(ctx, kind+":"+s.Format(), false)
	r.c.translateError(&err)
	return claim, err
}

// Declaration returns no claim if the server refuses it, as one of 0.5.0 does for most callers. Its streams have no pointers.
func (r *eventSource) Declaration(ctx context.Context, stream string) (proof.Claim, error) {
	claim, _, err := r.prove(ctx, eventsearch.DeclarationSubject(stream), false)
	if connect.CodeOf(err) == connect.CodePermissionDenied {
		return nil, nil
	}
	r.c.translateError(&err)
	return claim, err
}

// Read gets the values with one list of their range. One that the answer lacks is requested by itself, which tells why.
func (r *eventSource) Read(ctx context.Context, list []*proof.Present) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		first := slices.MinFunc(list, func(a, b *proof.Present) int { return bytes.Compare(a.Key, b.Key) }).Key // the list may descend
		s := record.RangeSubject{Space: record.SpaceUser, Prefix: []byte(events.KeyPrefix(events.StreamOf(first))), From: first, Limit: uint64(len(list)), At: r.at}
		_, values, err := r.prove(ctx, "list:"+s.Format(), true)
		if r.c.translateError(&err); err != nil && !errors.Is(err, retention.ErrErased) {
			yield(nil, err)
			return
		}
		for _, p := range list {
			value, has := values[p.Value]
			if err = nil; !has {
				value, err = r.read(ctx, p)
			}
			if !yield(value, err) {
				return
			}
		}
	}
}

func (r *eventSource) read(ctx context.Context, p *proof.Present) ([]byte, error) {
	if err, is := r.erased.Load(p.Enc); is {
		return nil, err.(error)
	}
	from := r.c.Value(ctx, p.Key, VersionOf(*p))
	defer from.Close()
	value := bytes.NewBuffer(make([]byte, 0, p.Size+bytes.MinRead))
	_, err := value.ReadFrom(from)
	if r.c.translateError(&err); errors.Is(err, retention.ErrErased) {
		if by, is := errors.AsType[*retention.ErasedError](err); is && by.DataKey != "" && p.Enc != "" {
			r.erased.Store(p.Enc, err)
		}
	}
	return value.Bytes(), err
}

package client

import (
	"context"
	"io"

	"graven/internal/events/eventcalls"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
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
		return nil, err
	}
	if err := c.Update(ctx); err != nil {
		return nil, err
	}
	at := c.memory.newest().Size - 1
	source := &eventcalls.Remote{
		At: at,
		Claim: func(ctx context.Context, subject string, values bool) (proof.Claim, map[record.ID][]byte, error) {
			p, err := c.Prove(ctx, subject, ProveOptions{Values: values, Uncompressed: values})
			if err != nil {
				return nil, nil, err
			}
			return p.Claim(), p.Values, nil
		},
		Value: func(ctx context.Context, p *proof.Present) io.ReadCloser { return c.Value(ctx, p.Key, VersionOf(*p)) },
	}
	return eventcalls.Search(ctx, eventcalls.Searched{Source: source, Position: at}, search, o, found)
}

package client

import (
	"context"
	"net/http"

	"graven/record/events"
)

// EventCensus returns the event streams that the caller may read, with their last arrivals. Unless q is nil, it asks instead
// for the count of events in other hours that may belong to the hours of q. The answer is unverified. A server of 0.3.0 gives
// neither arrivals nor that count.
func (c *Client) EventCensus(ctx context.Context, q *events.Query) (*events.Census, error) {
	var header []string
	if q != nil {
		hours := events.Query{Stream: q.Stream, From: q.From, Before: q.Before} // the server does not learn what is searched for
		header = []string{"Graven-Census", string(hours.AppendJSON(nil))}
	}
	var census events.Census
	if err := c.callJSON(ctx, http.MethodGet, "/events/"+c.vault, nil, &census, header...); err != nil {
		return nil, err
	}
	return &census, nil
}

package sqlview

import "graven/record/events"

// EventsElsewhere returns the server's unverified count of the events in other hours that may belong to the hours of a query.
// The count is nil if the server gives none.
func (l *Ledger) EventsElsewhere(q *events.Query) (*events.Elsewhere, error) {
	census, err := l.Client.EventCensus(l.Context, q)
	if err != nil {
		return nil, err
	}
	return census.Elsewhere, nil
}

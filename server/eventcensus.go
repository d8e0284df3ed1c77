package server

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"graven"
	"graven/internal/service/eventlog"
	"graven/record"
	"graven/record/events"
)

// censusHeader has the query for which a client wants the count of other hours. 0.3.0 would refuse a query parameter.
const censusHeader = "Graven-Census"

// listStreams shows no event, only settings and counts.
func (s *Server) listStreams(r *http.Request) (any, error) {
	d, err := s.desk(r.Context(), r.PathValue("vault"))
	if err != nil {
		return nil, err
	}
	answer := events.Census{Streams: []events.Activity{}}
	if query := r.Header.Get(censusHeader); query != "" {
		answer.Elsewhere, err = countElsewhere(r.Context(), d, &s.census, query)
	} else {
		answer.Streams, err = readableStreams(r.Context(), d, &s.census)
	}
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(answer)
	if err != nil {
		return nil, err
	}
	return json.RawMessage(text), bodyOf(r.Context()).showLines(r.URL.RequestURI(), text)
}

func readableStreams(ctx context.Context, d *desk, census *eventlog.Census) ([]events.Activity, error) {
	v, err := d.vault(read, d.Scope(read))
	if err != nil {
		return nil, err
	}
	streams, err := eventlog.List(ctx, v)
	if err != nil {
		return nil, err
	}
	streams = slices.DeleteFunc(streams, func(stream events.Stream) bool {
		_, err := d.May(read, []byte(events.KeyPrefix(stream.Name)))
		return err != nil
	})
	return census.Activities(ctx, v.View, streams)
}

func countElsewhere(ctx context.Context, d *desk, census *eventlog.Census, query string) (*events.Elsewhere, error) {
	var q events.Query
	err := json.Unmarshal([]byte(query), &q)
	if err == nil {
		err = q.Check()
	}
	if err != nil {
		return nil, invalid("header %s: expected {stream, from, before}: %v", censusHeader, err)
	}
	v, err := d.vault(read, []byte(events.KeyPrefix(q.Stream)))
	if err != nil {
		return nil, err
	}
	return census.Elsewhere(ctx, v.View, &q)
}

var lastArrival = prometheus.NewDesc("graven_events_last_arrival_timestamp_seconds", "Time of the record that wrote the newest batch of an event stream.", []string{"vault", "stream"}, nil)

// arrivalMetrics reads each stream's last arrival from the ledger, so it is the same on every node and after a restart.
type arrivalMetrics struct{ s *Server }

// Describe implements [prometheus.Collector].
func (arrivalMetrics) Describe(to chan<- *prometheus.Desc) { to <- lastArrival }

// Collect implements [prometheus.Collector]. It leaves out what cannot be read, which the vault's own metrics report.
func (m arrivalMetrics) Collect(to chan<- prometheus.Metric) {
	ctx := context.Background()
	names, err := m.s.store.Vaults(ctx)
	if err != nil {
		return
	}
	for _, name := range names {
		if v, err := m.s.vault(ctx, name, false); err == nil {
			m.collectVault(ctx, to, v)
		}
	}
}

func (m arrivalMetrics) collectVault(ctx context.Context, to chan<- prometheus.Metric, v *graven.Vault) {
	for e, err := range v.View().In(record.SpaceSystem).List(graven.Query{Prefix: []byte(events.Prefix)}) {
		if err != nil {
			return
		}
		stream := string(e.Key[len(events.Prefix):])
		if events.CheckName(stream) != nil {
			continue
		}
		if at, err := m.s.census.LastArrival(ctx, v.View, stream); err == nil && !at.IsZero() {
			to <- prometheus.MustNewConstMetric(lastArrival, prometheus.GaugeValue, float64(at.UnixNano())/1e9, v.Name(), stream)
		}
	}
}

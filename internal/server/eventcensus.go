package server

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/events/eventlog"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
)

// listStreams shows no event, only settings and last arrivals.
func (s *Server) listStreams(r *http.Request) (any, error) {
	d, err := s.desk(r.Context(), r.PathValue("vault"))
	if err != nil {
		return nil, err
	}
	streams, err := readableStreams(r.Context(), d, &s.census)
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(map[string]any{"streams": streams})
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

func (m arrivalMetrics) collectVault(ctx context.Context, to chan<- prometheus.Metric, v *vault.Vault) {
	for e, err := range v.View().In(record.SpaceSystem).List(ledger.Query{Prefix: []byte(events.Prefix)}) {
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

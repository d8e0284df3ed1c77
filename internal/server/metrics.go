package server

import (
	"context"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"graven/internal/engine/vault"
	"graven/internal/server/routes"
	"graven/internal/server/safeguards"
)

// metrics are what an operator watches. Their names begin with graven_.
type metrics struct {
	registry *prometheus.Registry
	requests *prometheus.CounterVec
	seconds  *prometheus.HistogramVec

	contradicted *prometheus.CounterVec

	writes, writing atomic.Int64 // transactions that have ended, and their microseconds in all
}

// wrote counts a transaction that has ended.
func (m *metrics) wrote(began time.Time) {
	m.writing.Add(time.Since(began).Microseconds())
	m.writes.Add(1)
}

func newMetrics(s *Server) *metrics {
	m := &metrics{
		registry: prometheus.NewRegistry(),
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "graven_requests_total", Help: "Requests by operation and result.",
		}, []string{"method", "code"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "graven_request_seconds", Help: "Request duration in seconds.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 3, 12), // to 18 seconds
		}, []string{"method"}),
		contradicted: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "graven_mirror_contradictions_total", Help: "Pushes to a mirror whose history differs from the mirror's, or is older.",
		}, []string{"vault"}),
	}
	m.registry.MustRegister(m.requests, m.seconds, &vaultMetrics{s, m.contradicted}, witnessMetrics{s}, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "graven_request_bytes", Help: "Memory used by request bodies, in bytes."}, func() float64 { return float64(s.held.Load()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "graven_response_bytes", Help: "Memory reserved for responses that clients have not read yet, in bytes."}, func() float64 { return float64(s.downloads.Used()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "graven_streams", Help: "Open streams."}, func() float64 { return float64(s.open.Load()) }))
	m.registry.MustRegister(healthMetrics{s})
	return m
}

// Metrics answers with the server's metrics, for Prometheus. They name vaults: it belongs on
// an address of its own.
func (s *Server) Metrics() http.Handler {
	return s.checked(&routes.Rules{Name: "/metrics", Query: []string{routes.MetricNames}}, promhttp.HandlerFor(s.metrics.registry, promhttp.HandlerOpts{}))
}

// AddMetrics adds those of a collector to [Server.Metrics]. It panics if their names are taken.
func (s *Server) AddMetrics(c prometheus.Collector) { s.metrics.registry.MustRegister(c) }

// vaultMetrics tell how each vault is when they are asked for.
type vaultMetrics struct {
	s            *Server
	contradicted *prometheus.CounterVec
}

var vaultGauges = []struct {
	desc  *prometheus.Desc
	value func(vault.Status) float64
}{
	gauge("records", "Records in the log.", func(st vault.Status) float64 { return float64(st.Size) }),
	gauge("published_records", "Records covered by the published checkpoint.", func(st vault.Status) float64 { return float64(st.Published) }),
	gauge("keys", "Keys that have a value.", func(st vault.Status) float64 { return float64(st.Live) }),
	gauge("versions", "Versions of keys.", func(st vault.Status) float64 { return float64(st.Versions) }),
	gauge("log_bytes", "Size of the log in bytes.", func(st vault.Status) float64 { return float64(st.LogBytes) }),
	gauge("block_bytes", "Total size of all artifact blocks in bytes.", func(st vault.Status) float64 { return float64(st.BlockBytes) }),
	gauge("newest_record_timestamp_seconds", "Time of the newest record.", func(st vault.Status) float64 { return float64(st.Time.UnixNano()) / 1e9 }),
	gauge("damage", "Damage that was found and has not been repaired.", func(st vault.Status) float64 { return float64(len(st.Damage)) }),
	gauge("findings", "Known damage, and the other findings of the scrub, such as files that it has rebuilt.", func(st vault.Status) float64 { return float64(uint64(len(st.Scrub.Findings)) + uint64(st.Scrub.More)) }),
	gauge("writable", "1 if the vault can be written, else 0.", func(st vault.Status) float64 {
		if st.Writable {
			return 1
		}
		return 0
	}),
}

func gauge(name, help string, value func(vault.Status) float64) struct {
	desc  *prometheus.Desc
	value func(vault.Status) float64
} {
	return struct {
		desc  *prometheus.Desc
		value func(vault.Status) float64
	}{prometheus.NewDesc("graven_vault_"+name, help, []string{"vault"}, nil), value}
}

// Describe implements [prometheus.Collector].
func (m *vaultMetrics) Describe(to chan<- *prometheus.Desc) {
	m.contradicted.Describe(to)
	for _, g := range vaultGauges {
		to <- g.desc
	}
	to <- keyringFiles
	to <- unbackedKeys
	to <- clockWarning
	to <- evictedBlocks
	to <- evictedBytes
	to <- localBlockBytes
	for _, d := range slices.Concat(stampMetrics, anchorMetrics, scheduleMetrics, safeguards.Metrics()) {
		to <- d
	}
}

// Collect implements [prometheus.Collector]. Of a vault that cannot be opened it says only
// that it cannot be written.
func (m *vaultMetrics) Collect(to chan<- prometheus.Metric) {
	ctx := context.Background()
	names, err := m.s.store.Vaults(ctx)
	if err != nil {
		return
	}
	for _, name := range names {
		to <- m.contradicted.WithLabelValues(name) // also at 0, so that the first one is an increase
		v, err := m.s.vault(ctx, name, false)
		if err != nil {
			to <- prometheus.MustNewConstMetric(vaultGauges[len(vaultGauges)-1].desc, prometheus.GaugeValue, 0, name)
			continue
		}
		st := v.Status()
		for _, g := range vaultGauges {
			to <- prometheus.MustNewConstMetric(g.desc, prometheus.GaugeValue, g.value(st), name)
		}
		collectRetention(to, v)
		collectEviction(to, v)
		m.s.collectStamps(ctx, to, v)
		m.s.collectAnchors(ctx, to, v)
		m.s.collectSchedules(to, v)
		safeguards.Collect(to, name, m.s.assessor.own(ctx, v, st))
	}
}

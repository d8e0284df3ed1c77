package postgres

import (
	"sync/atomic"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/prometheus/client_golang/prometheus"
)

// Metrics describe a run. They are safe for concurrent use.
type Metrics struct {
	transactions, changes, copied, retries prometheus.Counter
	connected, consistent, gaps, lastGap   prometheus.Gauge

	source, ledger atomic.Uint64 // LSNs
	complete       atomic.Int64  // Unix nanoseconds up to which the ledger has all commits; 0: not known yet
}

// NewMetrics registers the metrics of one publication.
func NewMetrics(registry prometheus.Registerer, publication string) *Metrics {
	options := func(name, help string) prometheus.Opts {
		return prometheus.Opts{Name: "graven_ingest_" + name, Help: help, ConstLabels: prometheus.Labels{"publication": publication}}
	}
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts(options(name, help)))
	}
	gauge := func(name, help string) prometheus.Gauge {
		return prometheus.NewGauge(prometheus.GaugeOpts(options(name, help)))
	}
	m := &Metrics{
		transactions: counter("transactions_total", "Source transactions that this process has committed to the ledger."),
		changes:      counter("changes_total", "Inserts, updates, deletes and truncations in those transactions."),
		copied:       counter("copied_rows_total", "Rows that were written from snapshots."),
		retries:      counter("retries_total", "Failures after which the ingest connected again."),
		connected:    gauge("connected", "1 while the replication stream is open."),
		consistent:   gauge("consistent", "0 during a copy, a gap, or a transaction that is written in parts."),
		gaps:         gauge("open_gaps", "Gaps that are not repaired yet."),
		lastGap:      gauge("last_gap_timestamp_seconds", "When this process last found a gap, other than that of a new or altered table; 0 if never."),
	}
	started := time.Now()
	registry.MustRegister(m.transactions, m.changes, m.copied, m.retries, m.connected, m.consistent, m.gaps, m.lastGap,
		prometheus.NewGaugeFunc(prometheus.GaugeOpts(options("lag_bytes", "WAL that the source had at its last answer, and the ledger has not reached.")), func() float64 {
			source := m.source.Load()
			return float64(source - min(source, m.ledger.Load()))
		}),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts(options("lag_seconds", "Age of the newest moment up to which the ledger is known to have all commits.")), func() float64 {
			since := started
			if nanoseconds := m.complete.Load(); nanoseconds != 0 {
				since = time.Unix(0, nanoseconds)
			}
			return max(0, time.Since(since).Seconds())
		}))
	return m
}

func (m *Metrics) setState(s state) {
	m.gaps.Set(float64(len(s.gaps)))
	if s.consistent() {
		m.consistent.Set(1)
	} else {
		m.consistent.Set(0)
	}
}

func (m *Metrics) sourceAt(source, ledger pglogrepl.LSN) {
	m.ledgerAt(ledger)
	m.source.Store(uint64(source))
}

func (m *Metrics) ledgerAt(lsn pglogrepl.LSN) { m.ledger.Store(uint64(lsn)) }

// completeAt is called by one goroutine only.
func (m *Metrics) completeAt(t time.Time) { m.complete.Store(max(m.complete.Load(), t.UnixNano())) }

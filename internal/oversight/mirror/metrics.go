package mirror

import (
	"cmp"

	"github.com/prometheus/client_golang/prometheus"
)

func newRequests() *prometheus.CounterVec {
	return prometheus.NewCounterVec(prometheus.CounterOpts{Name: "graven_mirror_uploads_total", Help: "Requests that uploaded entries, by response status."}, []string{"code"})
}

var (
	sizeGauge   = gauge("log_records", "Entries of the log covered by the newest cosigned checkpoint.")
	timeGauge   = gauge("cosigned_timestamp_seconds", "Time of the newest cosignature.")
	brokenGauge = gauge("log_refused", "1 if the log is not cosigned until an operator repairs the mirror's storage, else 0.")
	valuesGauge = gauge("values_missing", "1 if the last attempt to fetch the values of a vault failed, else 0.")
)

func gauge(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("graven_mirror_"+name, help, []string{"log"}, nil)
}

// Describe implements [prometheus.Collector]. A mirror has a witness's metrics too, of pending checkpoints.
func (m *Mirror) Describe(to chan<- *prometheus.Desc) {
	m.pending.Describe(to)
	m.requests.Describe(to)
	for _, d := range []*prometheus.Desc{sizeGauge, timeGauge, brokenGauge, valuesGauge} {
		to <- d
	}
}

// Collect implements [prometheus.Collector].
func (m *Mirror) Collect(to chan<- prometheus.Metric) {
	m.pending.Collect(to)
	m.requests.Collect(to)
	one := map[bool]uint64{true: 1}
	for _, l := range m.logs {
		c := cmp.Or(l.cosigned.Load(), &cosigned{})
		for d, value := range map[*prometheus.Desc]uint64{sizeGauge: c.Size, timeGauge: c.seconds, brokenGauge: one[l.usable() != nil], valuesGauge: one[l.lacksValues.Load()]} {
			to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(value), l.origin)
		}
	}
}

package witness

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
)

// metrics are what an operator watches. Their names begin with graven_witness_.
type metrics struct {
	requests *prometheus.CounterVec
}

func newMetrics() metrics {
	return metrics{prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "graven_witness_requests_total", Help: "Requests for cosignatures, by response status.",
	}, []string{"code"})}
}

func (m metrics) count(status int) { m.requests.WithLabelValues(strconv.Itoa(status)).Inc() }

var (
	sizeGauge   = gauge("log_records", "Records of the log covered by the newest cosigned checkpoint.")
	timeGauge   = gauge("cosigned_timestamp_seconds", "Time of the newest cosignature.")
	forkedGauge = gauge("log_forked", "1 if the log has signed two histories, else 0.")
	brokenGauge = gauge("log_refused", "1 if the log is not cosigned until an operator repairs the witness's storage, else 0.")
)

func gauge(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("graven_witness_"+name, help, []string{"log"}, nil)
}

// Describe implements [prometheus.Collector].
func (w *Witness) Describe(to chan<- *prometheus.Desc) {
	w.metrics.requests.Describe(to)
	for _, d := range []*prometheus.Desc{sizeGauge, timeGauge, forkedGauge, brokenGauge} {
		to <- d
	}
}

// Collect implements [prometheus.Collector].
func (w *Witness) Collect(to chan<- prometheus.Metric) {
	w.metrics.requests.Collect(to)
	for _, l := range w.logs {
		say := func(d *prometheus.Desc, value float64) {
			to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, l.origin)
		}
		flag := func(d *prometheus.Desc, on bool) {
			if on {
				say(d, 1)
				return
			}
			say(d, 0)
		}
		if last := l.last.Load(); last != nil {
			say(sizeGauge, float64(last.head.Size))
			say(timeGauge, float64(last.seconds))
		}
		flag(forkedGauge, l.forked.Load())
		flag(brokenGauge, l.failed.Load() != nil)
	}
}

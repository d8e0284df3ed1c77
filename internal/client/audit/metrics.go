package audit

import (
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// How a round ends.
const (
	resultOK       = "ok"
	resultEvidence = "evidence"
	resultAlarm    = "alarm"
	resultAway     = "away"
	resultError    = "error"
)

// Result says in a word how the round ended: ok, evidence, alarm, away or error.
func (r Report) Result() string { return resultOf(r.Err) }

func resultOf(err error) string {
	var f *Finding
	switch {
	case err == nil:
		return resultOK
	case errors.As(err, &f) && f.Kind.Evidence():
		return resultEvidence
	case f != nil:
		return resultAlarm
	case errors.Is(err, ErrAway):
		return resultAway
	}
	return resultError
}

// metrics are what an operator watches. Their names begin with graven_audit_.
type metrics struct {
	rounds, checked *prometheus.CounterVec
}

func newMetrics() metrics {
	counter := func(name, help, label string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: "graven_audit_" + name, Help: help}, []string{label})
	}
	return metrics{
		counter("rounds_total", "Audit rounds by result; each round covers one log.", "result"),
		counter("checked_total", "Records, samples and values that passed their checks.", "what"),
	}
}

func (m metrics) count(result string, r Report) {
	m.rounds.WithLabelValues(result).Inc()
	m.checked.WithLabelValues("records").Add(float64(r.Records))
	m.checked.WithLabelValues("samples").Add(float64(r.Samples))
	m.checked.WithLabelValues("values").Add(float64(r.Values))
}

// seen is what the gauges say of a log.
type seen struct{ size, checked, cosigned, passed, found uint64 }

func (s *seen) note(r Report, found bool) {
	s.size, s.checked, s.cosigned = max(s.size, r.Size), max(s.checked, r.Checked), max(s.cosigned, r.Cosigned)
	if s.found = 0; found {
		s.found = 1
	}
	if r.Err == nil {
		s.passed = uint64(time.Now().Unix())
	}
}

// gauges are in the order of the fields of seen.
var gauges = [...]*prometheus.Desc{
	gauge("log_records", "Records covered by the newest checkpoint."),
	gauge("log_checked_records", "Records that were replayed, or whose groups were proven."),
	gauge("log_cosigned_records", "Records that the quorum has cosigned."),
	gauge("passed_timestamp_seconds", "Time of the last successful round; 0 if there has been none since startup."),
	gauge("log_finding", "1 if there is evidence or an alarm, else 0."),
}

func gauge(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("graven_audit_"+name, help, []string{"url"}, nil)
}

// Describe implements [prometheus.Collector].
func (a *Auditor) Describe(to chan<- *prometheus.Desc) {
	a.metrics.rounds.Describe(to)
	a.metrics.checked.Describe(to)
	for _, d := range gauges {
		to <- d
	}
}

// Collect implements [prometheus.Collector].
func (a *Auditor) Collect(to chan<- prometheus.Metric) {
	a.metrics.rounds.Collect(to)
	a.metrics.checked.Collect(to)
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, t := range a.targets {
		for i, n := range [len(gauges)]uint64{t.seen.size, t.seen.checked, t.seen.cosigned, t.seen.passed, t.seen.found} {
			to <- prometheus.MustNewConstMetric(gauges[i], prometheus.GaugeValue, float64(n), t.url)
		}
	}
}

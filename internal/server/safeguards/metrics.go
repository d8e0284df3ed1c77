package safeguards

import (
	"github.com/prometheus/client_golang/prometheus"

	"graven/internal/wire/ledgerpb"
)

var (
	enabledMetric = metric("enabled", "1 if the safeguard is in use, else 0.")
	failingMetric = metric("failing", "1 if the safeguard's last attempt failed, else 0.")
	staleMetric   = metric("stale", "1 if the safeguard's work is overdue, else 0.")
	successMetric = metric("last_success_timestamp_seconds", "When the safeguard last succeeded; absent if no success is known.")
)

func metric(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("graven_safeguard_"+name, help, []string{"vault", "safeguard"}, nil)
}

// Metrics describes what [Collect] sends.
func Metrics() []*prometheus.Desc {
	return []*prometheus.Desc{enabledMetric, failingMetric, staleMetric, successMetric}
}

// Collect renders a vault's report as metrics. It leaves out the safeguards whose state is unknown.
func Collect(to chan<- prometheus.Metric, vault string, report *ledgerpb.Safeguards) {
	one := map[bool]float64{true: 1}
	for _, c := range report.Checks {
		if IsUnknown(c) {
			continue
		}
		send := func(d *prometheus.Desc, value float64) {
			to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, vault, c.Kind)
		}
		send(enabledMetric, one[c.State != off])
		send(failingMetric, one[c.State == failing])
		send(staleMetric, one[c.Stale])
		if c.LastSuccess != nil {
			send(successMetric, float64(c.LastSuccess.Seconds))
		}
	}
}

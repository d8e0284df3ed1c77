package archive

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"graven/internal/engine/ledger"
	"graven/internal/format/record"
)

// Describe implements [prometheus.Collector]. It describes nothing, because the vaults come and go.
func (f *Follower) Describe(chan<- *prometheus.Desc) {}

// Collect implements [prometheus.Collector].
func (f *Follower) Collect(out chan<- prometheus.Metric) {
	f.mu.Lock()
	vaults := map[string]followed{}
	for name, v := range f.vaults {
		vaults[name] = followed{vault: v.vault, size: v.size, succeeded: v.succeeded, failures: v.failures}
	}
	f.mu.Unlock()
	for name, v := range vaults {
		add := func(metric, help string, kind prometheus.ValueType, value float64) {
			out <- prometheus.MustNewConstMetric(prometheus.NewDesc("graven_archive_"+metric, help, []string{"vault"}, nil), kind, value, name)
		}
		add("failures_total", "Attempts to archive the vault, or to lock its objects, that failed.", prometheus.CounterValue, float64(v.failures))
		if !v.succeeded.IsZero() {
			add("last_success_timestamp_seconds", "When the archive was last up to date.", prometheus.GaugeValue, float64(v.succeeded.Unix()))
		}
		if v.vault == nil {
			continue
		}
		w := v.vault.View()
		add("lag_records", "Records that are not in the archive yet.", prometheus.GaugeValue, float64(w.Size()-min(v.size, w.Size())))
		if age, err := ageOf(w, v.size, f.now()); err == nil {
			add("lag_seconds", "Age of the oldest record that is not in the archive yet.", prometheus.GaugeValue, age.Seconds())
		}
	}
}

// ageOf returns the age of a record, or 0 if there is none with that number yet.
func ageOf(w *ledger.View, seq uint64, now time.Time) (time.Duration, error) {
	if seq >= w.Size() {
		return 0, nil
	}
	line, err := w.Record(seq)
	if err != nil {
		return 0, err
	}
	frame, err := record.ParseFrame(line)
	return max(0, now.Sub(frame.Time)), err
}

package keybackup

import "github.com/prometheus/client_golang/prometheus"

// Describe implements [prometheus.Collector]. It describes nothing, because the vaults come and go.
func (f *Follower) Describe(chan<- *prometheus.Desc) {}

// Collect implements [prometheus.Collector].
func (f *Follower) Collect(out chan<- prometheus.Metric) {
	f.mu.Lock()
	vaults := map[*followed]progress{}
	for _, t := range f.vaults {
		vaults[t] = t.shown
	}
	f.mu.Unlock()
	for t, shown := range vaults {
		add := func(metric, help string, kind prometheus.ValueType, value float64) {
			out <- prometheus.MustNewConstMetric(prometheus.NewDesc("graven_"+metric, help, []string{"vault"}, nil), kind, value, t.v.Name())
		}
		if f.options.Archive != "" {
			p := shown.point.Point(t.public)
			add("recovery_point_size", "Records that the archive and the key backup can recover in full.", prometheus.GaugeValue, float64(p.Size))
			add("recovery_point_age_seconds", "Age of the oldest record that cannot be recovered in full.", prometheus.GaugeValue, p.AgeSeconds)
			add("recovery_point_interval_seconds", "The pause between two backups.", prometheus.GaugeValue, p.EverySeconds)
		}
		add("key_backup_failures_total", "Rounds of the key backup that failed.", prometheus.CounterValue, float64(shown.failures))
		if !shown.succeeded.IsZero() {
			add("key_backup_last_success_timestamp_seconds", "When a round of the key backup last succeeded.", prometheus.GaugeValue, float64(shown.succeeded.Unix()))
		}
		one := map[bool]float64{true: 1}
		add("key_backup_failing", "1 if the last round of the key backup failed, else 0.", prometheus.GaugeValue, one[shown.failure != ""])
		pending := t.shredPending(t.v.View()) || t.shredPendingElsewhere(t.v.View())
		add("key_backup_shred_pending", "1 if the key backup may still have a shredded key, else 0.", prometheus.GaugeValue, one[pending])
	}
}

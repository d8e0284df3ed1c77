package server

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"graven/internal/engine/vault"
)

var (
	byAuthority       = []string{"vault", "authority"}
	stampWaiting      = prometheus.NewDesc("graven_timestamp_waiting_seconds", "Age of the oldest record that has no time stamp; 0 if there is none.", byAuthority[:1], nil)
	stampInterval     = prometheus.NewDesc("graven_timestamp_interval_seconds", "Configured interval between time stamps.", byAuthority[:1], nil)
	stampNewest       = prometheus.NewDesc("graven_timestamp_newest_timestamp_seconds", "Time of the newest time stamp.", byAuthority[:1], nil)
	stampExpiry       = prometheus.NewDesc("graven_timestamp_expiry_timestamp_seconds", "Time before which the evidence must be renewed, because a certificate expires.", byAuthority[:1], nil)
	authorityFailures = prometheus.NewDesc("graven_timestamp_authority_failures_total", "Attempts in which the authority gave no valid token.", byAuthority, nil)
	authorityFailing  = prometheus.NewDesc("graven_timestamp_authority_failing", "1 if the authority gave no valid token for the last stamp that was tried, else 0.", byAuthority, nil)

	stampMetrics = []*prometheus.Desc{stampWaiting, stampInterval, stampNewest, stampExpiry, authorityFailures, authorityFailing}
)

// collectStamps reports nothing for a vault that has never had an authority.
func (s *Server) collectStamps(ctx context.Context, to chan<- prometheus.Metric, v *vault.Vault) {
	status, err := s.stamps(v).Status(ctx)
	if err != nil { // the vault's status has a warning
		return
	}
	tell := func(d *prometheus.Desc, value float64) {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, v.Name())
	}
	if status.Newest != nil {
		tell(stampNewest, float64(status.Newest.Time.Unix()))
		tell(stampExpiry, float64(status.Expires.Unix()))
	}
	if len(status.Settings.Authorities) == 0 || v.Status().Mirror != "" { // a mirror's stamps come from its source
		return
	}
	waited := 0.0
	if !status.Waiting.IsZero() {
		waited = max(0, s.now().Sub(status.Waiting).Seconds())
	}
	tell(stampWaiting, waited)
	tell(stampInterval, status.Settings.Every().Seconds())
	for _, a := range status.Authorities {
		failing := 0.0
		if a.Error != "" {
			failing = 1
		}
		to <- prometheus.MustNewConstMetric(authorityFailures, prometheus.CounterValue, float64(a.Failures), v.Name(), a.URL)
		to <- prometheus.MustNewConstMetric(authorityFailing, prometheus.GaugeValue, failing, v.Name(), a.URL)
	}
}

package server

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/maintenance/check"
)

var (
	keyringFiles = prometheus.NewDesc("graven_vault_keyring_files", "Files in the keyring of data keys.", []string{"vault"}, nil)
	unbackedKeys = prometheus.NewDesc("graven_vault_keyring_unbacked_files", "Files of the keyring that are in no backup.", []string{"vault"}, nil)
	clockWarning = prometheus.NewDesc("graven_vault_clock_warning", "1 if the host's clock looks wrong to the vault, or has made a jump that is not confirmed, else 0.", []string{"vault"}, nil)
)

// collectRetention reports the state of a vault's keyring and clock.
func collectRetention(to chan<- prometheus.Metric, v *vault.Vault) {
	if keys, err := v.Keyring().Describe(); err == nil { // otherwise the status has a warning
		to <- prometheus.MustNewConstMetric(keyringFiles, prometheus.GaugeValue, float64(keys.Files), v.Name())
		to <- prometheus.MustNewConstMetric(unbackedKeys, prometheus.GaugeValue, float64(keys.Unbacked), v.Name())
	}
	warned := 0.0
	if len(clockWarnings(v)) > 0 {
		warned = 1
	}
	to <- prometheus.MustNewConstMetric(clockWarning, prometheus.GaugeValue, warned, v.Name())
}

func clockWarnings(v *vault.Vault) []notice.Notice {
	return slices.DeleteFunc(check.Warnings(v), func(n notice.Notice) bool { return n.Kind != notice.Clock })
}

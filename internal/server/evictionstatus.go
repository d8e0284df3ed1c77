package server

import (
	"github.com/prometheus/client_golang/prometheus"

	"graven/internal/engine/vault"
	"graven/internal/wire/ledgerpb"
)

var (
	evictedBlocks   = prometheus.NewDesc("graven_vault_evicted_blocks", "Blocks that this machine reads from the archive.", []string{"vault"}, nil)
	evictedBytes    = prometheus.NewDesc("graven_vault_evicted_bytes", "Total size of the evicted blocks in bytes.", []string{"vault"}, nil)
	localBlockBytes = prometheus.NewDesc("graven_vault_local_block_bytes", "Total size of the blocks, and of the stubs of evicted blocks, on this machine's disk in bytes.", []string{"vault"}, nil)
)

func collectEviction(to chan<- prometheus.Metric, v *vault.Vault) {
	if e, err := v.Eviction(); err == nil { // a check reports an unreadable folder
		to <- prometheus.MustNewConstMetric(evictedBlocks, prometheus.GaugeValue, float64(e.Blocks), v.Name())
		to <- prometheus.MustNewConstMetric(evictedBytes, prometheus.GaugeValue, float64(e.Bytes), v.Name())
		to <- prometheus.MustNewConstMetric(localBlockBytes, prometheus.GaugeValue, float64(e.LocalBytes), v.Name())
	}
}

// evictionOf returns nil if no block is evicted. The rest of a status must not depend on the folder of the stubs.
func evictionOf(v *vault.Vault) *ledgerpb.Eviction {
	e, err := v.Eviction()
	if err != nil || e.Blocks == 0 {
		return nil
	}
	return &ledgerpb.Eviction{Blocks: uint64(e.Blocks), Bytes: uint64(e.Bytes), LocalBytes: uint64(e.LocalBytes), Archives: e.Archives}
}

package main

import (
	"context"
	"os"
	"strconv"
	"time"

	"graven"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
)

// budgetVariable passes the flag -memory to the child processes.
const budgetVariable = "GRAVEN_BENCH_MEMORY_MB"

// withBudget returns the options of an embedded store that has the memory budget of this run.
func withBudget() base.Options {
	mb, _ := strconv.ParseInt(os.Getenv(budgetVariable), 10, 64) // bench has set it
	return base.Options{Memory: mb * 1e6}
}

// spreadLoad loads n entries into so many vaults in turn, and reads a tenth of them back. Its figure of interest is the
// peak memory.
func spreadLoad(vaults int) func(context.Context, task) ([]metric, error) {
	return func(ctx context.Context, t task) ([]metric, error) {
		return withPeer(ctx, t, func(p *gravenPeer) ([]metric, error) {
			all := make([]*vault.Vault, min(uint64(vaults), max(t.N/batchSize, 1)))
			for i := range all {
				var err error
				if all[i], err = p.store.CreateVault(ctx, base.CreateOptions{Vault: "v" + strconv.Itoa(i)}); err != nil {
					return nil, err
				}
			}
			vaultOf := func(entry uint64) *vault.Vault { return all[entry/batchSize%uint64(len(all))] }
			start := time.Now()
			if err := eachPiece(loaders, t.N, batchSize, func(from, to uint64) error {
				return commitTo(ctx, vaultOf(from), batch(loadedKeys, from, to), graven.PutOptions{})
			}); err != nil {
				return nil, err
			}
			rate := more("load", "entries/s", float64(t.N)/time.Since(start).Seconds())
			for n := uint64(0); n < t.N; n += 10 {
				key := keyOf(loadedKeys, n)
				value, err := get(vaultOf(n).View(), key)
				if err == nil {
					err = checkValue(key, value)
				}
				if err != nil {
					return nil, err
				}
			}
			return []metric{rate}, nil
		})
	}
}

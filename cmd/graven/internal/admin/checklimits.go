package admin

import (
	"context"

	"graven/internal/engine/vaultdir"
	"graven/internal/util/pipeline"
	"graven/internal/util/platform"
)

// Generous estimates of what the check of one vault holds.
const (
	checkFiles       = 512       // descriptors: two indexes, two sets of state pages, and blocks
	checkBaseMemory  = 8 << 20   // bytes, however small the vault is
	checkMemoryRatio = 3         // bytes for each byte of its log and blocks
	checkMaxMemory   = 192 << 20 // bytes, if its replay can spill to disk
	passphraseMemory = 64 << 20  // bytes, for scrypt
)

// checkLimits bound the vaults that are checked at a time. One vault is always allowed.
type checkLimits struct {
	vaults   int
	memory   int64 // bytes
	local    bool  // this process does the checks
	canSpill bool  // the store can be written
	least    int64 // bytes for any vault
}

// localCheckLimits leaves half of a memory budget to the garbage collector, as a store does.
func localCheckLimits(ctx context.Context, budget int64) checkLimits {
	vaults := uint64(pipeline.Workers(ctx))
	if files, known := platform.OpenFileLimit(); known {
		vaults = min(vaults, max(1, files/checkFiles))
	}
	return checkLimits{vaults: int(vaults), memory: budget / 2, local: true}
}

// memoryOf estimates the memory for checking a vault.
func (l checkLimits) memoryOf(v vaultdir.VaultInfo) int64 {
	memory := max(l.least, checkBaseMemory+checkMemoryRatio*(v.LogBytes+v.BlockBytes))
	if l.spillsInPlace(v) {
		return min(memory, checkMaxMemory)
	}
	return memory
}

func (l checkLimits) spillsInPlace(v vaultdir.VaultInfo) bool {
	return l.canSpill && v.Keys && !v.Mirror && !v.Restored
}

// needsScratch reports whether a vault cannot be written, and may be too large to be replayed in memory.
func (l checkLimits) needsScratch(v vaultdir.VaultInfo) bool {
	return l.local && !l.spillsInPlace(v) && checkMemoryRatio*(v.LogBytes+v.BlockBytes) > l.memory
}

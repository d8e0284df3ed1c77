package cli

import (
	"context"
	"math"
	"runtime/debug"
	"sync"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"graven/internal/engine/budget"
)

const (
	// leastDefaultMemory and mostDefaultMemory bound the budget that follows from the machine.
	leastDefaultMemory = 128 << 20
	mostDefaultMemory  = min(4<<30, math.MaxInt/4) // a 32-bit process has few addresses

	// besideBudget is the memory that the collector allows for what no budget covers, such as requests under way.
	besideBudget = 96 << 20
)

// defaultMemory is a quarter of the machine's memory, or half of what the process's cgroup allows if that is less.
var defaultMemory = sync.OnceValue(func() int64 {
	machine, _ := memlimit.FromSystem() // 0 if it is not known
	group, _ := memlimit.FromCgroup()   // likewise, or if there is no limit
	return memoryFor(machine, group)
})

func memoryFor(machine, group uint64) int64 {
	bytes := machine / 4
	if group > 0 && (machine == 0 || group/2 < bytes) {
		bytes = group / 2
	}
	return int64(min(max(bytes, leastDefaultMemory), mostDefaultMemory))
}

// loadMemory reads the setting memory.
func (c *Config) loadMemory() error {
	if c.memory = (Size{}); c.Memory == "" {
		return nil
	}
	if err := c.memory.Set(c.Memory); err != nil {
		return Usage("--memory, GRAVEN_MEMORY or the setting memory is %q: expected %w", c.Memory, err)
	}
	if c.memory.Bytes < budget.Least {
		return Usage("--memory, GRAVEN_MEMORY or the setting memory is %q: expected at least %dMiB", c.Memory, budget.Least>>20)
	}
	return nil
}

// MemoryBudget returns the budget for the store that a command opens, in bytes.
func (c *Config) MemoryBudget() int64 {
	if c.memory.Given {
		return c.memory.Bytes
	}
	return defaultMemory()
}

// UseMemory replaces the budget, as for a process that gets a share of it.
func (c *Config) UseMemory(bytes int64) { c.memory = Size{bytes, true} }

type ownsProcess struct{}

// OwnProcess marks the context of a command that has its process to itself, so that it may tune the collector.
func OwnProcess(ctx context.Context) context.Context {
	return context.WithValue(ctx, ownsProcess{}, true)
}

// LimitHeap makes the collector keep the process near its budget, unless GOMEMLIMIT has set a limit. It only lowers one.
func (c *Config) LimitHeap(ctx context.Context) {
	if ctx.Value(ownsProcess{}) != nil && c.Env.Get("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(min(debug.SetMemoryLimit(-1)-besideBudget, c.MemoryBudget()) + besideBudget)
	}
}

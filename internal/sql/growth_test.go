package sql

import (
	"runtime"
	"testing"
)

// counted is the work of some statements. Allocations cover the work in Go that reads no row.
type counted struct {
	work
	allocations, bytes float64
}

func (k *kit) count(statements []string) (c counted) {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for _, text := range statements {
		_, cost := k.measure(text)
		c.rows, c.steps = c.rows+cost.rows, c.steps+cost.steps
	}
	runtime.ReadMemStats(&after)
	c.allocations, c.bytes = float64(after.Mallocs-before.Mallocs), float64(after.TotalAlloc-before.TotalAlloc)
	return c
}

// requireLinear fails unless ten times the size takes at most 15 times the work, by every count. prepare fills a new
// database, and returns the statements to count. Do not call it from a parallel test.
func requireLinear(t *testing.T, size int, prepare func(k *kit, size int) []string) {
	t.Helper()
	at := func(size int) counted {
		k := newKit(t)
		return k.count(prepare(k, size))
	}
	small, large := at(size), at(10*size)
	for _, count := range []struct {
		name         string
		small, large float64
	}{
		{"rows", small.rows, large.rows},
		{"steps", small.steps, large.steps},
		{"allocations", small.allocations, large.allocations},
		{"allocated bytes", small.bytes, large.bytes},
	} {
		growth := count.large / max(count.small, 1)
		t.Logf("%s grow %.1f times", count.name, growth)
		if growth > 15 {
			t.Errorf("size %d takes %.0f %s, and size %d takes %.0f", size, count.small, count.name, 10*size, count.large)
		}
	}
}

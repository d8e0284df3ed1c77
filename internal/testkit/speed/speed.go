// Package speed lets a test and a benchmark share one scenario, with the
// scenario's bounds on time checked by the benchmark alone.
//
// A test that asserts on speed fails on a busy machine or under the race
// detector although nothing is wrong. So the test checks what the scenario
// does, and the benchmark, which is run on a quiet machine, also checks how fast:
//
//	func TestOpen(t *testing.T)      { openAfterCrash(t) }
//	func BenchmarkOpen(b *testing.B) { speed.Run(b, openAfterCrash) }
//
//	func openAfterCrash(t testing.TB) {
//		…
//		speed.AtMost(t, "opening", time.Since(began), time.Second)
//	}
package speed

import (
	"testing"
	"time"
)

// Run runs a scenario as a benchmark.
func Run(b *testing.B, scenario func(testing.TB)) {
	for b.Loop() {
		scenario(b)
	}
}

// Measured reports whether t is a benchmark, in which bounds on time apply.
func Measured(t testing.TB) bool {
	_, ok := t.(*testing.B)
	return ok
}

// AtMost fails a benchmark in which something took longer than limit. It does nothing in a test.
func AtMost(t testing.TB, what string, took, limit time.Duration) {
	t.Helper()
	if Measured(t) && took > limit {
		t.Errorf("%s took %v, expected at most %v", what, took, limit)
	}
}

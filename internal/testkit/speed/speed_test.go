package speed_test

import (
	"testing"
	"time"

	"graven/internal/testkit/speed"
)

func TestBoundsApplyToBenchmarksOnly(t *testing.T) {
	speed.AtMost(t, "a slow step in a test", time.Hour, time.Second)
	for took, expected := range map[time.Duration]bool{time.Second: false, time.Second + 1: true} {
		failed := false
		testing.Benchmark(func(b *testing.B) {
			speed.AtMost(b, "a step", took, time.Second)
			failed = b.Failed()
			b.SkipNow() // one call is enough
		})
		if failed != expected {
			t.Errorf("a step of %v with a limit of 1s: failed is %v, expected %v", took, failed, expected)
		}
	}
}

package cli

import (
	"testing"
	"time"
)

func TestTimeLeftFollowsAJobThatSlowsDown(t *testing.T) {
	var rate recentRate
	var done float64
	var got string
	for second := 1; second <= 900; second++ {
		if done++; second <= 600 {
			done += 9
		}
		rate.timeLeft(1e6, 0, time.Duration(second)*time.Second) // bytes without a total, shown on the same line
		got = rate.timeLeft(done, 7500, time.Duration(second)*time.Second)
		if want := ", 12m0s left"; second == 30 && got != want {
			t.Errorf("after 30 s at a steady rate: got %q, want %q", got, want)
		}
	}
	if want := ", 20m0s left"; got != want {
		t.Errorf("after five minutes at a tenth of the rate: got %q, want %q", got, want)
	}
}

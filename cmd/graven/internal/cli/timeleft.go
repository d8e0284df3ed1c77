package cli

import (
	"fmt"
	"time"
)

// TimeLeft returns the end of a progress line, such as ", 6s left". It is empty if there is nothing to estimate,
// or while the start of the work would distort the estimate.
func TimeLeft[N int64 | uint64 | float64](done, total N, spent time.Duration) string {
	if done <= 0 || total <= done {
		return ""
	}
	if tooEarly := spent < 10*time.Second && float64(done) < float64(total)/100; tooEarly {
		return ""
	}
	left := time.Duration(float64(total-done) / float64(done) * float64(spent))
	return fmt.Sprintf(", %v left", left.Round(time.Second))
}

// recentRate estimates the time left from the last one to two minutes of a job. A replay slows down as its state
// grows, so the average rate of a long one promises too much.
type recentRate struct {
	older, newer struct {
		done  float64
		spent time.Duration
	}
}

// timeLeft is [TimeLeft] at the recent rate.
func (r *recentRate) timeLeft(done, total float64, spent time.Duration) string {
	if total <= 0 {
		return ""
	}
	if spent-r.newer.spent >= time.Minute {
		r.older = r.newer
		r.newer.done, r.newer.spent = done, spent
	}
	return TimeLeft(done-r.older.done, total-r.older.done, spent-r.older.spent)
}

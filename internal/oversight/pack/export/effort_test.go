package export

import "testing"

func TestProgressNeverExceedsOne(t *testing.T) {
	for total := range uint64(10_000) {
		e := effort{total: total, report: func(share float64) {
			if share > 1 {
				t.Fatalf("after all of %d units of work, the progress is %v", total, share)
			}
		}}
		e.spend(total)
	}
}

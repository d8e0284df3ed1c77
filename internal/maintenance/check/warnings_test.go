package check

import (
	"strings"
	"testing"
)

func TestCapacityWarningBeginsAtHalf(t *testing.T) {
	if got := capacityWarnings(1<<20 - 1); got != nil {
		t.Errorf("below half: %q", got)
	}
	if got := capacityWarnings(1 << 20); len(got) != 1 || !strings.Contains(got[0].Text, "1048576 blocks") || !strings.Contains(got[0].Text, "beyond 2097152") {
		t.Errorf("at half: %q", got)
	}
}

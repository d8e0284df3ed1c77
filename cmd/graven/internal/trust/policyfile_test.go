package trust

import (
	"math"
	"testing"
)

func TestCosignTime(t *testing.T) {
	for seconds, want := range map[uint64]string{
		0:               "1970-01-01T00:00:00Z",
		1_700_000_000:   "2023-11-14T22:13:20Z",
		253_402_300_799: "9999-12-31T23:59:59Z",
		253_402_300_800: "second 253402300800",
		math.MaxInt64:   "second 9223372036854775807",
	} {
		if got := cosignTime(seconds); got != want {
			t.Errorf("%d: got %s, wanted %s", seconds, got, want)
		}
	}
}

package typo

import "testing"

func TestEditDistance(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		a, b string
		want int
	}{
		{"", "", 0},
		{"", "get", 3},
		{"list", "list", 0},
		{"lsit", "list", 1},
		{"veriy", "verify", 1},
		{"get", "put", 2},
		{"sotre", "stoer", 2},
	} {
		if got, back := Distance(c.a, c.b), Distance(c.b, c.a); got != c.want || back != c.want {
			t.Errorf("%q and %q: distances %d and %d, expected %d", c.a, c.b, got, back, c.want)
		}
	}
}

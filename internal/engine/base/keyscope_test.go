package base

import "testing"

func TestKeyFor(t *testing.T) {
	const list = "a/b+1+k\na+2+k\n"
	for _, c := range []struct {
		origin, keys string
		others       bool
		want         string
	}{
		{"a", list, false, "a+2+k"},
		{"a/b", list, true, "a/b+1+k"},
		{"c", list, false, "a/b+1+k"},
		{"c", list, true, ""},
		{"a", "", false, ""},
	} {
		if got := KeyFor(c.origin, c.keys, c.others); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

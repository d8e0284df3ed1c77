package data

import (
	"strings"
	"testing"
)

func TestMarkLines(t *testing.T) {
	for _, tc := range [][3]string{
		{"", "a b", "+ a,+ b"},
		{"a b", "", "- a,- b"},
		{"a b c", "a x c", "  a,- b,+ x,  c"},
		{"a b c", "a c d", "  a,- b,  c,+ d"},
		{"a b", "b a", "  b,  a"},
		{"a a", "a", "  a,- a"},
	} {
		if got := strings.Join(markLines(strings.Fields(tc[0]), strings.Fields(tc[1])), ","); got != tc[2] {
			t.Errorf("from %q to %q: got %q, expected %q", tc[0], tc[1], got, tc[2])
		}
	}
}

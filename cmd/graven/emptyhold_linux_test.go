package main

import (
	"testing"
)

func TestEmptyHoldEndsWithItsWarning(t *testing.T) {
	t.Parallel()
	s := newScratchStore(t)
	for _, key := range []string{"staff/bob/cv", "staff/Bo/cv", "staff/McÄdam/cv"} {
		s.ok("text", "put", key)
	}
	for _, c := range []struct{ flag, value, end string }{
		{"--prefix", "staff/Bob/", "you may have meant --prefix staff/bob/"},
		{"--prefix", "STAFF/mcädam", "you may have meant --prefix '?staff/McÄdam'?"},
		{"--key", "staff/bob/CV", "you may have meant --key staff/bob/cv"},
		{"--key", "staff/bob/C", "check its spelling"},
		{"--prefix", "staff/eve/", "check its spelling"},
	} {
		s.shows(`\(record \d+\)\nwarning: .* selects no current value; .*`+c.end+`\n$`, "hold", "place", "c1", c.flag, c.value, "--reason", "x")
	}
	s.shows(`At present that is 1 key.*\nplaced .*\n$`, "hold", "place", "c1", "--prefix", "staff/bob/", "--reason", "x")
}

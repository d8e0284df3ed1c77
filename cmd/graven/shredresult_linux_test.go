package main

import (
	"strings"
	"testing"
)

func TestShredResultNamesWhatStaysReadable(t *testing.T) {
	t.Parallel()
	s := newScratchStore(t)
	for _, key := range []string{"staff/ann/cv", "staff/bob/cv", "staff/bob/pay"} {
		s.ok("clear", "put", key)
	}
	s.ok("", "retention", "set", "people", "--encrypt")
	s.ok("", "retention", "bind", "people", "--prefix", "staff/", "--subject-segment", "2")
	for _, key := range []string{"staff/ann/cv", "staff/bob/cv", "staff/eve/cv"} {
		s.ok("private", "put", key)
	}
	if got := s.ok("", "shred", "--data-subject", "ann", "--dry-run"); !strings.Contains(got, "0 values would be erased, 1 value that --partial would erase") {
		t.Errorf("the plan is:\n%s", got)
	}
	s.shows(`\nresult 1 value erased, other data stays readable`, "shred", "--data-subject", "bob", "--reason", "r", "--partial")
	s.shows(`\nresult 1 value erased(, \d steps? pending)?\n$`, "shred", "--data-subject", "eve", "--reason", "r")
}

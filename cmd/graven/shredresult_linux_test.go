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
	if got := s.ok("", "shred", "--data-subject", "ann", "--dry-run"); !strings.HasSuffix(got, "1 value would be erased\n") {
		t.Errorf("the result in a pipe has changed:\n%s", got)
	}
	s.shows(`\nresult 1 value erased.*, 1 earlier version stays readable\n$`, "shred", "--data-subject", "ann", "--reason", "r")
	s.shows(`\nresult 1 value erased.*, 2 earlier versions stay readable\n$`, "shred", "--data-subject", "bob", "--reason", "r")
	s.shows(`\nresult 1 value erased(, \d steps? pending)?\n$`, "shred", "--data-subject", "eve", "--reason", "r")

	s.ok("", "vault", "create", "hr")
	for _, vault := range []string{"main", "hr"} {
		s.ok("", "retention", "set", "clients", "--encrypt", "--vault", vault)
		s.ok("private", "put", "c", "--class", "clients", "--data-subject", "joe", "--vault", vault)
	}
	s.shows(`\nresult .*, other data may stay readable \(see the warnings\)\n$`, "shred", "--data-subject", "joe", "--reason", "r")
}

package main

import (
	"testing"
)

func TestMatchIgnoresAccents(t *testing.T) {
	t.Parallel()
	s := newScratchStore(t)
	for _, key := range []string{"Zoë", "Mu\u0308ller", "plain", "한글"} {
		s.ok("text", "put", key)
	}
	for pattern, want := range map[string]string{"zoe": "Zoë", "muller": "Mu\u0308ller", "m?ller": "Mu\u0308ller", "pläin": "plain", "?글": "한글"} {
		if got := s.ok("", "list", "--match", pattern); got != want+"\n" {
			t.Errorf("--match %s: got %q, expected %q", pattern, got, want)
		}
	}
}

func TestOtherSpellingOfAKeyIsNamed(t *testing.T) {
	t.Parallel()
	s, file := newScratchStore(t), scratchFile(t, "text")
	const exact = "b64:Y2FmZcyBLnR4dA=="
	s.ok("from a Mac", "put", "cafe\u0301.txt")
	s.shows(`Read it with: graven get '?`+exact+`'? --store \S+\n$`, "get", "café.txt")
	s.shows(`Read it with: graven get '?`+exact+`'? --at 2 --store \S+\n$`, "get", "café.txt", "--at", "2")
	s.shows(`^from a Mac$`, "get", exact)
	s.shows(`^stored café.txt, version 1 .*\nwarning: this is a new key, .* graven history '?`+exact+`'? `, "put", "café.txt", file)
	s.shows(`^stored café.txt, version 2 .*\n$`, "put", "café.txt", file)
	s.shows(`^stored café, version 1 .*\n$`, "put", "café", file)
}

func TestMissingKeyGetsTheRightHint(t *testing.T) {
	t.Parallel()
	s := newScratchStore(t)
	s.ok("text", "put", "my notes")
	const history = `\n.*with: graven history 'my notes' --store \S+\n$`
	s.shows(`did not exist at record 1. --at takes a record number.*`+history, "get", "my notes", "--at", "1")
	s.ok("", "delete", "my notes")
	s.shows(`was deleted.*`+history, "get", "my notes")
	s.ok("", "vault", "create", "hr")
	s.ok("text", "put", "my cv", "--vault", "hr")
	s.shows(`The vault hr has this key.* graven get 'my cv' --vault hr --store \S+\n$`, "get", "my cv")
	s.shows(`The vault hr has this key.* graven get 'my cv' --vault hr --store \S+\n$`, "get", "my cv", "--vault", "main")
	s.shows(`Spaces and accents can differ`, "get", "my pay", "--at", "1")
}

package main

import (
	"path/filepath"
	"testing"
)

func TestProveSaysHowToCheckTheDocument(t *testing.T) {
	t.Parallel()
	s, out := newScratchStore(t), filepath.Join(t.TempDir(), "proof")
	s.ok("", "retention", "set", "people", "--encrypt")
	s.ok("text", "put", "plain")
	s.ok("text", "put", "secret", "--class", "people")
	const key = `--vkey @FILE .*\nFILE holds the verifier key. Print that with: graven key --store \S+\n`
	s.shows(key+`.* add --value DOCUMENT.\n$`, "prove", "plain", "--out", out)
	s.shows(`graven get --value-key(?s:.*)`+key+`.* add --value DOCUMENT --value-key VALUEKEY.\n$`, "prove", "secret", "--out", out)
	s.shows(key+`$`, "prove", "absent", "--out", out)
	s.shows(key+`$`, "prove", "--list", "p", "--out", out)
}

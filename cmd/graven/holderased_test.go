package main

import (
	"slices"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
)

func TestAHoldWarnsOfErasedValues(t *testing.T) {
	t.Parallel()
	s := newAuditedStore(t)
	run := func(line string) string {
		code, _, said := runWords(t, slices.Concat(strings.Fields(line), s.places()[1])...)
		if code != cli.ExitOK {
			t.Fatalf("graven %s: exit code %d\n%s", line, code, said)
		}
		return said
	}
	run("retention set people --encrypt")
	run("retention bind people --prefix p/ --subject-segment 2")
	s.put("", "p/ann/1", "one", "p/bob/1", "two")
	run("shred --data-subject ann --reason test")
	for line, warns := range map[string]bool{
		"hold place a --prefix p/": true, "retention extend --key p/ann/1 --until 1y": true, "hold place b --prefix p/bob/": false,
	} {
		if said := run(line + " --reason test"); strings.Contains(said, "1 key among these is already erased") != warns {
			t.Errorf("graven %s says:\n%s", line, said)
		}
	}
}

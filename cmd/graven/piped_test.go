package main

import "testing"

// TestPipesGetTheReleasedLines checks that what is friendlier on a terminal changes no line and no exit code for a script.
func TestPipesGetTheReleasedLines(t *testing.T) {
	t.Parallel()
	commands, err := docsTranscript(docsPage(t, "cmd/graven/testdata/piped.txt"))
	if err != nil || len(commands) < 50 {
		t.Fatalf("%d commands: %v", len(commands), err)
	}
	s := newDocsSession(t)
	s.piped = true
	for _, c := range commands {
		if err := s.run(t.Context(), c); err != nil {
			t.Errorf("line %d: $ %s\n%v", c.line, c.text, err)
		}
	}
}

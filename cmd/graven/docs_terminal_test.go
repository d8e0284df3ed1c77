package main

import (
	"regexp"
	"testing"

	"graven/internal/testkit/tally"
)

// docsSamples are the parts of an output that differ from run to run. A page shows a real sample of each. Times at
// midnight are not among them, because they come from a command's arguments.
var docsSamples = []struct {
	part *regexp.Regexp
	name string
}{
	{regexp.MustCompile(`T00:00:00Z`), " at midnight"},
	{regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ`), "TIME"},
	{regexp.MustCompile(`\b[0-9a-f]{32}\b`), "ID"},
	{regexp.MustCompile(`\broot [A-Za-z0-9+/]{43}=`), "root HASH"},
}

// docsWithoutSamples replaces each of [docsSamples] with its name.
func docsWithoutSamples(text string) string {
	for _, sample := range docsSamples {
		text = sample.part.ReplaceAllString(text, sample.name)
	}
	return text
}

// TestDocsTerminalPages runs the pages that show all that a terminal prints, including notes, warnings and errors.
func TestDocsTerminalPages(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	for page, commands := range map[string]int{
		"prove/retention":    20,
		"prove/holds":        10,
		"prove/erasure":      10,
		"prove/disposal":     18,
		"prove/approvals":    6,
		"prove/mistakes":     12,
		"build/events":       12,
		"build/events-times": 6,
	} {
		t.Run(pageName(page), func(t *testing.T) {
			t.Parallel()
			s := newDocsSession(t)
			s.whole = true
			s.play(t, "docs/"+page+".md", commands)
		})
	}
}

func TestDocsWholeTerminal(t *testing.T) {
	t.Parallel()
	s := newDocsSession(t)
	s.whole = true
	for _, tc := range []struct {
		command docsCommand
		passes  bool
	}{
		{docsCommand{text: "echo a; echo note >&2", output: "a\nnote\n"}, true},
		{docsCommand{text: "echo a; echo note >&2", output: "a\n"}, false},
		{docsCommand{text: "echo 2031-01-02T03:04:05Z", output: "2026-11-21T12:00:00Z\n"}, true},
		{docsCommand{text: "echo 2031-01-02T00:00:00Z", output: "2026-11-21T00:00:00Z\n"}, false},
		{docsCommand{text: "printf 'key %032d' 1", output: "key c11f6f086025df51eede40902433c700\n"}, true},
		{docsCommand{text: "printf 'key %031d' 1", output: "key c11f6f086025df51eede40902433c700\n"}, false},
	} {
		if err := s.run(t.Context(), tc.command); (err == nil) != tc.passes {
			t.Errorf("%+v: %v", tc.command, err)
		}
	}
}

package main

import (
	"slices"
	"strings"
	"testing"

	"graven/internal/testkit/tally"
)

func TestDocsBackupPage(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	docsPlay(t, "docs/operate/backup.md", 38)
}

// TestDocsBackupInEightCommands keeps the start of the page short: from the recovery key to a restored document.
func TestDocsBackupInEightCommands(t *testing.T) {
	t.Parallel()
	commands, err := docsTranscript(docsPage(t, "docs/operate/backup.md"))
	if err != nil {
		t.Fatal(err)
	}
	first := slices.IndexFunc(commands, func(c docsCommand) bool { return strings.HasPrefix(c.text, "graven ") })
	last := slices.IndexFunc(commands, func(c docsCommand) bool { return strings.HasPrefix(c.text, "graven get ") })
	if count := last - first + 1; count != 8 {
		t.Errorf("the page needs %d commands to read a restored document, expected 8", count)
	}
}

func TestDocsRestorePage(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	docsPlay(t, "docs/operate/restore.md", 24)
}

func TestDocsCheckPage(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	docsPlay(t, "docs/operate/check.md", 15)
}

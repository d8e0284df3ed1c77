package main

import (
	"testing"

	"graven/internal/testkit/tally"
)

func TestDocsBackupPage(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	docsPlay(t, "docs/operate/backup.md", 15)
}

func TestDocsCheckPage(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	docsPlay(t, "docs/operate/check.md", 10)
}

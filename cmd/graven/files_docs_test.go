package main

import (
	"testing"

	"graven/internal/testkit/tally"
)

func TestDocsFiles(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	docsPlay(t, "docs/build/files.md", 44)
}

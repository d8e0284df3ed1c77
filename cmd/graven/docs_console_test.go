package main

import (
	"testing"

	"graven/internal/testkit/tally"
)

func TestDocsConsole(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	docsPlay(t, "docs/prove/console.md", 7)
}

package main

import (
	"testing"

	"graven/internal/testkit/tally"
)

func TestDocsAccess(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	docsPlay(t, "docs/operate/access.md", 9)
}

package main

import (
	"testing"

	"graven/internal/testkit/tally"
)

func TestDocsHistory(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	docsPlay(t, "docs/build/history.md", 15)
}

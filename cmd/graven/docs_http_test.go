package main

import (
	"testing"

	"graven/internal/testkit/tally"
)

func TestDocsHTTP(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	docsPlay(t, "docs/reference/http.md", 20)
}

package main

import "testing"

func TestDocsAccess(t *testing.T) {
	t.Parallel()
	docsPlay(t, "docs/access.md", 9)
}

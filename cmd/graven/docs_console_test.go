package main

import "testing"

func TestDocsConsole(t *testing.T) {
	t.Parallel()
	docsPlay(t, "docs/console.md", 7)
}

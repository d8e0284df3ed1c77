package main

import "testing"

func TestDocsFiles(t *testing.T) {
	t.Parallel()
	docsPlay(t, "docs/files.md", 15)
}

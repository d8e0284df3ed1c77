package main

import "testing"

func TestDocsHTTP(t *testing.T) {
	t.Parallel()
	docsPlay(t, "docs/http.md", 20)
}

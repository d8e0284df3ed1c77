package main

import "testing"

// TestDocsOperationPages runs the transcripts of the pages that docs/operations.md lists.
func TestDocsOperationPages(t *testing.T) {
	t.Parallel()
	for page, least := range map[string]int{"rotation": 20, "snapshots": 6, "publishing": 4, "rescue": 6, "service": 2, "closing": 8} {
		t.Run(page, func(t *testing.T) { docsPlay(t, "docs/"+page+".md", least) })
	}
}

// TestDocsKeys runs shell blocks, because the signer has to run in the background.
func TestDocsKeys(t *testing.T) {
	t.Parallel()
	docsTest(t, "docs/keys.md")
}

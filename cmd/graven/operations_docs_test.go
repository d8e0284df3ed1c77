package main

import (
	"testing"

	"graven/internal/testkit/tally"
)

// TestDocsOperationPages runs the transcripts of the short pages on operating a store.
func TestDocsOperationPages(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	for page, least := range map[string]int{
		"operate/rotation": 20, "operate/snapshots": 6, "operate/rescue": 6, "operate/service": 2,
		"prove/publishing": 4, "prove/closing": 8,
	} {
		t.Run(page, func(t *testing.T) { docsPlay(t, "docs/"+page+".md", least) })
	}
}

// TestDocsKeys runs shell blocks, because the signer has to run in the background.
func TestDocsKeys(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	docsTest(t, "docs/operate/keys.md")
}

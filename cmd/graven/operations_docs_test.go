package main

import (
	"testing"

	"graven/internal/testkit/tally"
)

// TestDocsOperationPages runs the transcripts of some pages on operating a store.
func TestDocsOperationPages(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	for page, least := range map[string]int{
		"operate/keys": 20, "operate/sizing": 6, "operate/rescue": 6, "operate/production": 2,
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

package main

import (
	"regexp"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
)

// TestDocsReadme runs the README's examples, and then its demo on the files
// that they leave. The lines that install and test Graven have their own tests.
func TestDocsReadme(t *testing.T) {
	t.Parallel()
	s := docsPlay(t, "README.md", 10)
	demo := regexp.MustCompile(`(?m)^graven demo\b.*$`).FindString(docsPage(t, "README.md"))
	if demo == "" {
		t.Fatal("README.md does not show graven demo")
	}
	if err := s.run(t.Context(), docsCommand{text: demo, output: "…\n"}); err != nil {
		t.Fatalf("%s: %v", demo, err)
	}
}

func TestDocsTutorial(t *testing.T) {
	t.Parallel()
	docsPlay(t, "docs/start/tutorial.md", 35)
}

func TestDocsCommands(t *testing.T) {
	t.Parallel()
	docsPlay(t, "docs/reference/commands.md", 3)
}

func TestDocsSettings(t *testing.T) {
	t.Parallel()
	docsPlay(t, "docs/reference/settings.md", 4)
	page := docsPage(t, "docs/reference/settings.md")
	for _, name := range cli.Settings {
		if !strings.Contains(page, "`"+name+"`") {
			t.Errorf("docs/reference/settings.md does not describe the setting %s", name)
		}
	}
}

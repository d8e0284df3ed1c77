package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/tally"
)

// TestMan: each command has a page with what it says of itself, the same at each run, and man
// has nothing against it.
func TestMan(t *testing.T) {
	tally.FromCI(t)
	first, second := filepath.Join(t.TempDir(), "man"), t.TempDir()
	mustRun(t, "", "man", first)
	t.Setenv("SOURCE_DATE_EPOCH", "1") // another day
	mustRun(t, "", "man", second)
	pages := 0
	var look func(*cobra.Command)
	look = func(c *cobra.Command) {
		pages++
		name := strings.ReplaceAll(c.CommandPath(), " ", "-") + ".1"
		page, err := os.ReadFile(filepath.Join(first, name))
		if err != nil {
			t.Error(err)
			return
		}
		if again, err := os.ReadFile(filepath.Join(second, name)); err != nil || string(again) != string(page) {
			t.Errorf("%s is another one at the second run: %v", name, err)
		}
		if text := strings.ReplaceAll(string(page), `\`, ""); !strings.Contains(text, c.Short) {
			t.Errorf("%s does not say %q", name, c.Short)
		}
		for _, sub := range c.Commands() {
			if sub.IsAvailableCommand() {
				look(sub)
			}
		}
	}
	look(rootCommand(&cli.App{}))
	if files, err := os.ReadDir(first); err != nil || len(files) < pages || pages < 30 {
		t.Errorf("%d pages for %d commands: %v", len(files), pages, err)
	}
	if _, err := exec.LookPath("man"); err != nil {
		t.Skip("the pages were not shown: there is no man on this machine")
	}
	for _, name := range []string{"graven.1", "graven-serve.1", "graven-policy-set.1"} {
		cmd := exec.Command("man", "--warnings", "--encoding=UTF-8", "--local-file", filepath.Join(first, name))
		var complaints strings.Builder
		cmd.Stderr = &complaints
		if out, err := cmd.Output(); err != nil || complaints.Len() > 0 || !strings.Contains(string(out), "SYNOPSIS") {
			t.Errorf("man %s: %v\n%s%s", name, err, complaints.String(), out)
		}
	}
}

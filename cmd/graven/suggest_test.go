package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
)

// runWords runs a command line in this process.
func runWords(t *testing.T, words ...string) (code int, stdout, stderr string) {
	t.Helper()
	var out, errOut strings.Builder
	code = runFor(t.Context(), t, words, strings.NewReader(""), &out, &errOut)
	return code, out.String(), errOut.String()
}

// everyCommand returns cmd and all visible commands below it.
func everyCommand(cmd *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{cmd}
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			all = append(all, everyCommand(sub)...)
		}
	}
	return all
}

// commandWords returns the words that select cmd, followed by more.
func commandWords(cmd *cobra.Command, more ...string) []string {
	return append(strings.Fields(cmd.CommandPath())[1:], more...)
}

func TestSuggestions(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"veriy":                    `"graven verify"`,
		"VERIFY":                   `"graven verify"`,
		"veriy p --vkey k":         `"graven verify"`,
		"veriy --help":             `"graven verify"`,
		"--vault v veriy":          `"graven verify"`,
		"help veriy":               `"graven verify"`,
		"help key rotat":           `"graven key rotate"`,
		"hlep":                     `"graven help"`,
		"snapshot lsit":            `"graven snapshot list"`,
		"snapshot rm 1":            `"graven snapshot drop"`,
		"key rotat":                `"graven key rotate"`,
		"rotate":                   `"graven key rotate" or "graven keyring rotate"`,
		"grant lsit":               `"graven grant list"`,
		"grant revok token:00":     `"graven grant revoke"`,
		"completion bsah":          `"graven completion bash"`,
		"dir":                      `"graven list"`,
		"del k":                    `"graven delete"`,
		"set k":                    `"graven put"`,
		"gte k":                    `"graven get"`,
		"chec":                     `"graven check" or "graven checkpoint"`,
		"--stoer s list":           `"--store"`,
		"list --stoer=s":           `"--store"`,
		"list -store s":            `"--store"`,
		"list --revers":            `"--reverse"`,
		"vault create v --orign o": `"--origin"`,
		"help setings":             `"graven help settings"`,
		"exit-codes":               `"graven help exit-codes"`,
		"docs":                     `"graven manual"`,
		"frobnicate":               "",
		"mann":                     "", // man is hidden
		"list --frobnicate":        "",
		"list --log-ke k":          "", // an old name is not suggested
		"list -x":                  "",
		"list --limit many":        "",
	} {
		code, stdout, stderr := runWords(t, strings.Fields(line)...)
		_, got, _ := strings.Cut(stderr, "\nDid you mean ")
		got, _, _ = strings.Cut(got, "?\n")
		if code != cli.ExitUsage || stdout != "" || got != want || !strings.HasPrefix(stderr, "graven: ") || !strings.HasSuffix(stderr, " --help\n") {
			t.Errorf("graven %s: exit code %d, expected 2 and the suggestion %s\n%s%s", line, code, want, stdout, stderr)
		}
	}
}

func TestNoGroupAcceptsAnUnknownSubcommand(t *testing.T) {
	t.Parallel()
	store := filepath.Join(t.TempDir(), "store")
	if code, _, stderr := runWords(t, "init", "--store", store); code != cli.ExitOK {
		t.Fatal(stderr)
	}
	root := rootCommand(&cli.App{})
	root.InitDefaultCompletionCmd()
	groups := 0
	for _, cmd := range everyCommand(root) {
		if !cmd.HasSubCommands() {
			continue
		}
		groups++
		lines := [][]string{commandWords(cmd, "frobnicate", "--store", store)}
		if cmd.Name() != "grant" { // there the word is an actor, which fails for lack of --role
			lines = append(lines, commandWords(cmd, "frobnicate", "--help"), append([]string{"help"}, commandWords(cmd, "frobnicate")...))
		}
		for _, words := range lines {
			if code, stdout, stderr := runWords(t, words...); code != cli.ExitUsage || stdout != "" {
				t.Errorf("graven %v: exit code %d, expected 2\n%s%s", words, code, stdout, stderr)
			}
		}
	}
	if groups < 10 {
		t.Errorf("found only %d command groups", groups)
	}

	// An actor's name may resemble a subcommand of grant.
	if code, _, stderr := runWords(t, "grant", "lisa", "--role", "read", "--store", store); code != cli.ExitOK {
		t.Errorf("grant lisa: exit code %d\n%s", code, stderr)
	}
}

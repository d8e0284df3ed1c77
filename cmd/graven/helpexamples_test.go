package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
)

func helpTree() *cobra.Command {
	root := rootCommand(&cli.App{})
	root.InitDefaultHelpCmd()
	addCompletionCommand(root)
	return root
}

var exampleWord = regexp.MustCompile(`(?:'[^']*'|"(?:[^"\\]|\\.)*"|[^\s'"])+`)

// exampleCalls returns the arguments of each call of graven in an example.
func exampleCalls(example string) (calls [][]string) {
	for line := range strings.Lines(strings.ReplaceAll(example, "\\\n", " ")) {
		inCall := false
		for _, word := range exampleWord.FindAllString(line, -1) {
			if word[0] == '#' {
				break
			}
			switch {
			case !inCall && word == "graven":
				inCall, calls = true, append(calls, nil)
			case strings.ContainsAny(word[:1], "|<>&"), strings.HasPrefix(word, "2>"):
				inCall = false
			case inCall:
				calls[len(calls)-1] = append(calls[len(calls)-1], strings.Trim(word, `'";`))
				inCall = !strings.HasSuffix(word, ";")
			}
		}
	}
	return calls
}

func TestHelpStartsWithAnExampleThatParses(t *testing.T) {
	t.Parallel()
	for _, cmd := range append(everyCommand(helpTree())[1:], subcommand(helpTree(), "help")) {
		_, help, _ := runWords(t, commandWords(cmd, "--help")...)
		if !strings.HasPrefix(help, cmd.Short+"\n\nExamples:\n  ") || strings.Contains(help, "Global Flags:") {
			t.Errorf("%s --help does not start with an example, or lists the shared flags:\n%s", cmd.CommandPath(), help)
		}
		shown := false
		for _, words := range exampleCalls(cmd.Example) {
			called, rest, err := helpTree().Find(words)
			if err == nil {
				called.InitDefaultHelpFlag()
				err = called.ParseFlags(rest)
			}
			if err == nil {
				err = called.ValidateArgs(called.Flags().Args())
			}
			if err != nil {
				t.Errorf("%s: the example %q: %v", cmd.CommandPath(), words, err)
			}
			shown = shown || strings.HasPrefix(called.CommandPath()+" ", cmd.CommandPath()+" ")
		}
		if !shown {
			t.Errorf("%s has no example of itself", cmd.CommandPath())
		}
	}
}

func TestHelpNamesNoRelease(t *testing.T) {
	t.Parallel()
	releaseNumber := regexp.MustCompile(`.*(^|[^\d.])0\.\d+\.\d+($|[^\d.]|\.\s).*`)
	lines := [][]string{}
	for _, name := range topicNames() {
		lines = append(lines, []string{"help", name})
	}
	for _, cmd := range everyCommand(helpTree()) {
		lines = append(lines, append([]string{"help"}, commandWords(cmd, "--all")...))
	}
	for _, words := range lines {
		if _, help, _ := runWords(t, words...); help == "" || releaseNumber.MatchString(help) {
			t.Errorf("graven %v is empty or names a release: %s", words, releaseNumber.FindString(help))
		}
	}
}

func TestEverydayCommandsExist(t *testing.T) {
	t.Parallel()
	root := helpTree()
	for _, c := range everydayCommands {
		if subcommand(root, c.name) == nil {
			t.Errorf("the first page describes %s, which is no command", c.name)
		}
	}
}

package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
)

func TestEverydayFlagsComeFirst(t *testing.T) {
	t.Parallel()
	for line, heading := range map[string]string{"help settings": "\nGlobal Flags:\n", "help put --all": "\nGlobal Flags:\n", "help hold place --all": "\nGlobal Flags:\n"} {
		code, rest, stderr := runWords(t, strings.Fields(line)...)
		if code != cli.ExitOK || stderr != "" {
			t.Fatalf("graven %s: exit code %d\n%s", line, code, stderr)
		}
		for _, next := range []string{
			heading + "      --store ", " --vault ", " --output ", " --actor ", " --server ",
			"\nFlags for signing:\n", " --sign ", "\nFlags for connecting to a server:\n", " --token-file ",
		} {
			var found bool
			if _, rest, found = strings.Cut(rest, next); !found {
				t.Fatalf("graven %s: %q is missing or out of order", line, next)
			}
		}
	}
}

// TestEveryFlagIsInHelpCompletionAndManPages checks that the help and the man page of a command list the
// flags that affect it, and no others. TestEveryFlagHasAnEffect checks that those flags do affect it.
func TestEveryFlagIsInHelpCompletionAndManPages(t *testing.T) {
	t.Parallel()
	pages := t.TempDir()
	if code, _, stderr := runWords(t, "man", pages); code != cli.ExitOK {
		t.Fatal(stderr)
	}
	flagLine := regexp.MustCompile(`(?m)^  (?:-., |    )--([a-z0-9-]+)`)
	for _, cmd := range everyCommand(rootCommand(&cli.App{})) {
		_, help, _ := runWords(t, append([]string{"help"}, commandWords(cmd, "--all")...)...)
		if !cmd.HasParent() {
			_, help, _ = runWords(t, "help", "settings")
		}
		_, completion, _ := runWords(t, slices.Concat([]string{"__complete"}, commandWords(cmd, "--"))...)
		page, err := os.ReadFile(filepath.Join(pages, strings.ReplaceAll(cmd.CommandPath(), " ", "-")+".1"))
		if err != nil {
			t.Fatal(err)
		}
		listed := map[string]int{}
		for paragraph := range strings.SplitSeq(help, "\n\n") {
			if strings.HasPrefix(paragraph, "Flags") || strings.HasPrefix(paragraph, "Global Flags:") {
				for _, match := range flagLine.FindAllStringSubmatch(paragraph, -1) {
					listed[match[1]]++
				}
			}
		}
		check := func(f *pflag.Flag) {
			if f.Hidden && cli.Resolve(f) == f {
				return
			}
			times := 0
			if !f.Hidden && affects(f, cmd) {
				times = 1
			}
			inCompletion := strings.Contains(completion, "--"+f.Name+"\t")
			inPage := strings.Contains(string(page), "--"+f.Name+`\fP`)
			if listed[f.Name] != times || !inCompletion || inPage != (times == 1) {
				t.Errorf("%s --%s: %d times in the help, in completion: %t, in the man page: %t", cmd.CommandPath(), f.Name, listed[f.Name], inCompletion, inPage)
			}
		}
		cmd.LocalFlags().VisitAll(check)
		cmd.InheritedFlags().VisitAll(check)
	}
}

func TestHelpOmitsFlagsWithoutEffect(t *testing.T) {
	t.Parallel()
	for command, absent := range map[string]string{"verify": "store", "get": "actor", "init": "server", "put": "tsa-credentials", "demo": "output"} {
		if _, help, _ := runWords(t, "help", command, "--all"); strings.Contains(help, "--"+absent+" string") {
			t.Errorf("graven %s --help lists --%s", command, absent)
		}
	}
}

func TestFirstPageNamesEveryCommand(t *testing.T) {
	t.Parallel()
	_, first, _ := runWords(t, "--help")
	if lines := strings.Count(first, "\n"); lines > 32 {
		t.Errorf("graven --help has %d lines, expected at most 32", lines)
	}
	_, all, _ := runWords(t, "help", "commands")
	_, offered, _ := runWords(t, "__complete", "help", "")
	_, lists, _ := strings.Cut(first, "\nEveryday commands:\n")
	root := rootCommand(&cli.App{})
	root.InitDefaultCompletionCmd()
	for _, cmd := range root.Commands() {
		named := regexp.MustCompile(`(?m)(  |, |: )` + cmd.Name() + `(  |,|$)`).MatchString(lists)
		times := strings.Count(all, "\n  "+cmd.Name()+" ")
		if !cmd.Hidden && (!named || times != 1 || !strings.Contains("\n"+offered, "\n"+cmd.Name()+"\t")) {
			t.Errorf("%s: on the first page: %t, %d times in the list of all commands, or not completed", cmd.Name(), named, times)
		}
	}
	for _, topic := range helpTopics() {
		code, text, _ := runWords(t, "help", topic.name)
		if code != cli.ExitOK || !strings.HasPrefix(text, topic.text) || subcommand(root, topic.name) != nil || !strings.Contains(offered, topic.name+"\t") {
			t.Errorf("graven help %s: exit code %d, or it hides a command, or is not completed\n%s", topic.name, code, text)
		}
	}
}

// The quick start is run exactly as the help prints it.
func TestQuickStart(t *testing.T) {
	t.Parallel()
	_, help, _ := runWords(t, "--help")
	paragraphs := strings.Split(help, "\n\n")
	if !strings.HasPrefix(help, "Graven is ") || !strings.Contains(help, "graven manual glossary") || strings.Count(paragraphs[1], "\n") != 3 {
		t.Fatalf("expected a description, a quick start of four lines and the glossary:\n%s", help)
	}
	block := docsBlock{text: paragraphs[1] + " | grep -x verified"}
	if err := docsShell(t, t.TempDir(), block, docsEnv()); err != nil {
		t.Fatal(err)
	}
}

func TestWrapSynopsis(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", 70)
	for synopsis, want := range map[string]string{
		"graven put KEY [FILE|-]":                     "  graven put KEY [FILE|-]",
		"graven " + long + " [--a A | --b B [--c C]]": "  graven " + long + "\n      [--a A | --b B [--c C]]",
		"graven " + long + " | --list PREFIX --to TO": "  graven " + long + "\n      | --list PREFIX --to TO",
	} {
		if got := wrapSynopsis(synopsis); got != want {
			t.Errorf("got\n%s\nexpected\n%s", got, want)
		}
	}
}

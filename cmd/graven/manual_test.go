package main

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"path"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/docs"
)

func TestManualHasEveryPage(t *testing.T) {
	t.Parallel()
	_, index, _ := runWords(t, "manual")
	_, offered, _ := runWords(t, "__complete", "manual", "")
	for _, folder := range strings.Fields("start recipes build prove operate reference") {
		files, err := fs.Glob(os.DirFS(docsRoot(t)), "docs/"+folder+"/*.md")
		cli.Must(err)
		for _, file := range files {
			name := pageName(file)
			if embedded := manualPages()[name]; "docs/"+embedded != file {
				t.Errorf("graven manual %s prints %q, expected %s; page names must be unique", name, embedded, file)
			}
			code, text, stderr := runWords(t, "manual", name)
			if code != cli.ExitOK || !strings.HasPrefix(text, "# ") || strings.Contains(text, "\n<!--") || strings.Contains(text, ".md)") {
				t.Errorf("graven manual %s: exit code %d, or a comment or a link to a file is left\n%s", name, code, stderr)
			}
			if !strings.Contains(index, "`"+name+"`") || !strings.Contains("\n"+offered, "\n"+name+"\n") {
				t.Errorf("%s is missing from the index or from completion", name)
			}
		}
	}
}

func TestManualFindsPages(t *testing.T) {
	t.Parallel()
	_, want, _ := runWords(t, "manual", "backup")
	for _, word := range []string{"Backup", "backup.md", "docs/operate/backup.md"} {
		if _, got, _ := runWords(t, "manual", word); got != want || got == "" {
			t.Errorf("graven manual %s does not print the page on backups", word)
		}
	}
	for former, page := range map[string]string{"key-backup": "backup", "schedules": "disposal", "tuning": "sizing"} {
		_, want, _ := runWords(t, "manual", page)
		if _, got, _ := runWords(t, "manual", former); got != want || got == "" {
			t.Errorf("graven manual %s does not print the page %s", former, page)
		}
	}
	for word, hint := range map[string]string{"bakup": `"graven manual backup"?`, "put": `"graven put --help"?`, "": "graven manual", "../go.mod": "graven manual"} {
		if code, stdout, stderr := runWords(t, "manual", word); code != cli.ExitUsage || stdout != "" || !strings.Contains(stderr, hint) {
			t.Errorf("graven manual %q: exit code %d, expected 2 and %s\n%s", word, code, hint, stderr)
		}
	}
}

func TestRenderPage(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"a\n\n<!--\n```sh test\nkill\n```\n-->\n\nb <!-- c -->\n": "a\n\nb \n",
		"```html\n<!-- kept --> [a](b.md)\n```\n`[a](b.md)`":      "```html\n<!-- kept --> [a](b.md)\n```\n`[a](b.md)`",
		"[`--sign`](keys.md#x), [sql.md](../build/sql.md)":        "`--sign` (graven manual keys), graven manual sql",
		"[below](#x), [web](https://example.com/a)":               "below, [web](https://example.com/a)",
		"[format](../format.md) ![The log](../console/log.png)":   "format (docs/format.md in Graven's source) (picture: The log)",
	} {
		if got := renderPage("operate/backup.md", text); got != want {
			t.Errorf("got\n%s\nexpected\n%s", got, want)
		}
	}
}

// stringsOf returns the string constants of a Go file, with each sum of literals as one line.
func stringsOf(source []byte) (all []string) {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(source)), source, nil, 0)
	sum := ""
	for {
		switch _, kind, literal := s.Scan(); {
		case kind == token.EOF:
			return all
		case kind == token.STRING:
			text, _ := strconv.Unquote(literal)
			sum += strings.ReplaceAll(text, "\n", " ")
		case kind != token.ADD && sum != "":
			all, sum = append(all, sum), ""
		}
	}
}

// TestMessagesNameWhatIsInstalled reads the help texts and messages of all packages. Each page, heading
// and help topic that they name must exist, and none may name a page by its path in the source.
func TestMessagesNameWhatIsInstalled(t *testing.T) {
	t.Parallel()
	var (
		page     = regexp.MustCompile(`(?:"([^"]+)" in )?(?:"|see )graven manual ([a-z0-9-]+)`)
		topic    = regexp.MustCompile(`graven help ([a-z-]+)`)
		inSource = regexp.MustCompile(`\bdocs/[a-z]|\s[a-zA-Z-]+\.md\b`)
		relevant = regexp.MustCompile(`graven|docs/|\.md`)
	)
	pages, references := manualPages(), 0
	check := func(file, text string) {
		if inSource.MatchString(text) {
			t.Errorf("%s names a file that is not installed: %s", file, text)
		}
		for _, match := range topic.FindAllStringSubmatch(text, -1) {
			if code, _, _ := runWords(t, "help", match[1]); code != cli.ExitOK {
				t.Errorf("%s: %s fails", file, match[0])
			}
		}
		for _, match := range page.FindAllStringSubmatch(text, -1) {
			references++
			content, err := docs.Manual.ReadFile(pages[match[2]])
			if heading := match[1]; err != nil || heading != "" && !strings.Contains(string(content), "# "+heading+"\n") {
				t.Errorf("%s: the manual does not have %s", file, match[0])
			}
		}
	}
	files := os.DirFS(docsRoot(t))
	cli.Must(fs.WalkDir(files, ".", func(file string, entry fs.DirEntry, err error) error {
		switch name := path.Base(file); {
		case err != nil:
			return err
		case entry.IsDir() && listsFlag(".git node_modules testdata testkit tests bench faults interop packaging tools", name):
			return fs.SkipDir // none of these is part of an installed program
		case !strings.HasSuffix(name, ".go"), strings.HasSuffix(name, "_test.go"):
			return nil
		}
		source, err := fs.ReadFile(files, file)
		for _, text := range stringsOf(source) {
			if relevant.MatchString(text) {
				check(file, text)
			}
		}
		return err
	}))
	if references < 40 {
		t.Errorf("found only %d references to the manual", references)
	}
}

package main

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// A transcript is a block fenced with ```console that shows a terminal session:
//
//   - A line that starts with "$ " is a command. If it ends with <<'END', the
//     lines up to END belong to it.
//   - The lines after a command are its complete standard output, which is a terminal. "…" matches any
//     text within a line, and a line with only "…" matches one or more lines.
//     The time 2026-11-21 12:00:00 matches any time in that form.
//   - A command must succeed, unless "$ echo $?" and another exit code follow it.
//
// A transcript inside an HTML comment is tested but not rendered.

// docsCommand is one command of a transcript, with the expected result.
type docsCommand struct {
	line   int // in the page, from 1
	text   string
	output string
	exits  int
}

// docsTranscript returns the commands of all transcripts in a page. It rejects
// unknown fences, so that a typo cannot turn off the test of a block.
func docsTranscript(page string) ([]docsCommand, error) {
	var commands []docsCommand
	lines := strings.Split(page, "\n")
	for i := 0; i < len(lines); i++ {
		info, fence := strings.CutPrefix(lines[i], "```")
		if !fence {
			continue
		}
		length := slices.Index(lines[i+1:], "```")
		if length < 0 {
			return nil, fmt.Errorf("line %d: the block is not closed", i+1)
		}
		switch info {
		case "console":
			block, err := docsTranscriptBlock(lines[i+1:i+1+length], i+2)
			if err != nil {
				return nil, err
			}
			commands = append(commands, block...)
		case "sh", "yaml", "toml", "go", "sql", "sh test", "sh test exits=4": // the last two are for docsBlocks
		default:
			return nil, fmt.Errorf("line %d: fence %q, expected console, or a language that is not run", i+1, info)
		}
		i += length + 1
	}
	return commands, nil
}

// docsTranscriptBlock parses the lines of one block, which start at line first of the page.
func docsTranscriptBlock(lines []string, first int) ([]docsCommand, error) {
	var commands []docsCommand
	for i := 0; i < len(lines); i++ {
		line := first + i
		text, isCommand := strings.CutPrefix(lines[i], "$ ")
		switch {
		case isCommand && text != "echo $?":
			if strings.HasSuffix(text, "<<'END'") {
				length := slices.Index(lines[i:], "END")
				if length < 0 {
					return nil, fmt.Errorf("line %d: the here-document has no END", line)
				}
				text += "\n" + strings.Join(lines[i+1:i+1+length], "\n")
				i += length
			}
			commands = append(commands, docsCommand{line: line, text: text})
		case len(commands) == 0:
			return nil, fmt.Errorf("line %d: the block must start with a command", line)
		case isCommand:
			if i++; i == len(lines) {
				return nil, fmt.Errorf("line %d: the exit code is missing", line)
			}
			code, err := strconv.Atoi(lines[i])
			if err != nil {
				return nil, fmt.Errorf("line %d: exit code: %w", line+1, err)
			}
			commands[len(commands)-1].exits = code
		default:
			commands[len(commands)-1].output += lines[i] + "\n"
		}
	}
	return commands, nil
}

var docsWildcards = strings.NewReplacer("…", ".*", "2026-11-21 12:00:00", `\d{4}-\d\d-\d\d \d\d:\d\d:\d\d`)

// docsMatches reports whether got is the output that a transcript shows.
func docsMatches(shown, got string) bool {
	var pattern strings.Builder
	for line := range strings.Lines(shown) {
		if line == "…\n" {
			pattern.WriteString(`(?:.*\n)+`)
		} else {
			pattern.WriteString(docsWildcards.Replace(regexp.QuoteMeta(line)))
		}
	}
	if got != "" && !strings.HasSuffix(got, "\n") {
		got += "\n"
	}
	return regexp.MustCompile(`\A` + pattern.String() + `\z`).MatchString(got)
}

func TestDocsTranscriptParser(t *testing.T) {
	t.Parallel()
	page := "```sh\n$ not run\n```\n```console\n$ a\none\ntwo\n$ b <<'END'\n$ c\nEND\n$ echo $?\n6\n```\n<!--\n```console\n$ d\n```\n-->\n"
	want := []docsCommand{{5, "a", "one\ntwo\n", 0}, {8, "b <<'END'\n$ c\nEND", "", 6}, {16, "d", "", 0}}
	if got, err := docsTranscript(page); err != nil || !slices.Equal(got, want) {
		t.Fatalf("got %+v, %v; expected %+v", got, err, want)
	}
	for _, bad := range []string{
		"```consol\n$ a\n```\n",
		"```\n$ a\n```\n",
		"```console\n$ a\n",
		"```console\na\n```\n",
		"```console\n$ echo $?\n0\n```\n",
		"```console\n$ a\n$ echo $?\n```\n",
		"```console\n$ a\n$ echo $?\nsix\n```\n",
		"```console\n$ a <<'END'\n```\n",
	} {
		if got, err := docsTranscript(bad); err == nil {
			t.Errorf("%q: got %+v, expected an error", bad, got)
		}
	}
}

func TestDocsMatches(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		shown, got string
		want       bool
	}{
		{"", "", true},
		{"", "a\n", false},
		{"a\n", "a", true},
		{"a\n", "ab\n", false},
		{"a\n", "a\nb\n", false},
		{"a\n", "b\na\n", false},
		{"a.c\n", "abc\n", false},
		{"seq=2 root=…\n", "seq=2 root=x\n", true},
		{"seq=2 root=…\n", "seq=4 root=x\n", false},
		{"2026-11-21 12:00:00\n", "2031-01-02 03:04:05\n", true},
		{"2026-11-21 12:00:01\n", "2031-01-02 03:04:05\n", false},
		{"a…b\n", "a\nb\n", false},
		{"a\n…\n", "a\nb\nc\n", true},
		{"a\n…\n", "a\n", false},
	} {
		if got := docsMatches(tc.shown, tc.got); got != tc.want {
			t.Errorf("docsMatches(%q, %q) = %v", tc.shown, tc.got, got)
		}
	}
}

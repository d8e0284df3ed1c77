package admin

// This file makes the report of a damaged log readable for a person.

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/maintenance/check"
)

const (
	// hintBytes is how much of a log file is read before and after a finding.
	hintBytes = 256 << 10
	// maxHints bounds both the findings that are looked at and the keys that are named.
	maxHints = 20
)

// A damaged line may not parse, so these patterns take what is left of it.
var (
	remainsOfKey = regexp.MustCompile(`"op":"(?:put|delete)","key":("(?:[^"\\]|\\.)+")`)
	remainsOfSeq = regexp.MustCompile(`"seq":(\d{1,16}),`)
)

// hintAtDamaged names the keys in the damaged lines of a local vault, which may not open any more.
func hintAtDamaged(a *cli.App, r *check.Report) {
	if !a.ForPerson() {
		return
	}
	var hints []string
	for _, f := range r.Findings[:min(len(r.Findings), maxHints)] {
		if f.Mended || f.Offset < 0 || !strings.HasPrefix(f.File, "log/") || !filepath.IsLocal(f.File) {
			continue
		}
		for _, hint := range keysInGroup(linesFrom(filepath.Join(a.Conf.Store, "vaults", r.Vault, f.File), f.Offset)) {
			if !slices.Contains(hints, hint) {
				hints = append(hints, hint)
			}
		}
	}
	for _, hint := range hints[:min(len(hints), maxHints)] {
		fmt.Fprintf(a.Out, "damaged    probably %s (vault %s)\n", hint, cli.OneLine(r.Vault))
	}
	if len(hints) > maxHints {
		fmt.Fprintf(a.Out, "damaged    probably %d more\n", len(hints)-maxHints)
	}
	if len(hints) > 0 {
		fmt.Fprintln(a.Out, "           This is only a hint: it comes from the damaged lines, which prove nothing.")
	}
}

// linesFrom returns a part of a file that begins with the line at an offset, or nil.
func linesFrom(name string, offset int64) []byte {
	if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() { // to open a pipe would wait
		return nil
	}
	f, err := os.Open(name)
	if err != nil {
		return nil
	}
	defer f.Close()
	before := min(offset, hintBytes)
	text, err := io.ReadAll(io.NewSectionReader(f, offset-before, before+hintBytes))
	if err != nil || int64(len(text)) < before {
		return nil
	}
	return text[bytes.LastIndexByte(text[:before], '\n')+1:]
}

// keysInGroup describes the keys of users in the lines before the next commit, which has the hash of them all.
func keysInGroup(lines []byte) (hints []string) {
	for line := range bytes.Lines(lines) {
		if bytes.Contains(line, []byte(`"kind":"commit"`)) {
			break
		}
		by := ""
		if seq := remainsOfSeq.FindSubmatch(line); seq != nil {
			by = ", written by record " + string(seq[1])
		}
		for _, match := range remainsOfKey.FindAllSubmatch(line, -1) {
			if key := ""; json.Unmarshal(match[1], &key) == nil {
				hints = append(hints, fmt.Sprintf("key %q%s", key, by))
			}
		}
	}
	return hints
}

// longHash matches a SHA-256 in a finding, in hexadecimal or as a root in base64.
var longHash = regexp.MustCompile(`(sha256:[0-9a-f]{12})[0-9a-f]{52}|( [A-Za-z0-9+/]{12})[A-Za-z0-9+/]{31}=`)

// findingText is a finding on one line. A person gets only the beginning of each hash.
func findingText(a *cli.App, f base.Finding) notice.Notice {
	text := cli.OneLine(f.String())
	if a.ForPerson() {
		text = longHash.ReplaceAllString(a.Line(f.String()), "$1$2…")
	}
	return notice.Notice{Text: text, Commands: notice.FromLines(f.Commands)}
}

package layout

import (
	"bytes"
	"go/scanner"
	"go/token"
	"strings"
	"testing"
)

// linesWithoutComments counts the lines of Go source, except for those that have only comments.
func linesWithoutComments(source []byte) int {
	file := token.NewFileSet().AddFile("", -1, len(source))
	var s scanner.Scanner
	s.Init(file, source, nil, scanner.ScanComments)
	hasCode := map[int]bool{} // has no entry for a blank line
	for pos, kind, text := s.Scan(); kind != token.EOF; pos, kind, text = s.Scan() {
		if kind == token.SEMICOLON && text == "\n" {
			continue // the scanner has inserted it
		}
		first := file.PositionFor(pos, false).Line
		for i := range strings.Count(text, "\n") + 1 {
			hasCode[first+i] = hasCode[first+i] || kind != token.COMMENT
		}
	}
	lines := bytes.Count(source, []byte("\n"))
	for _, code := range hasCode {
		if !code {
			lines--
		}
	}
	return lines
}

func TestLinesWithoutComments(t *testing.T) {
	for source, expected := range map[string]int{
		"a()\n\nb()\n":                 3,
		"a()\n// why\nb() // why\n":    2,
		"/* why\n\nand how */\na()\n":  1,
		"a() /* why\n\n*/ b()\n":       2,
		"a(`\n// text\n/* text */`)\n": 3,
		"a(\"/*\")\nb()\nc(\"*/\")\n":  3,
	} {
		if actual := linesWithoutComments([]byte(source)); actual != expected {
			t.Errorf("%q has %d lines, expected %d", source, actual, expected)
		}
	}
}

package layout

import (
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// The format has its own list, so Go's tables are an independent check of it.
func TestKeptCharactersAreSafeInNames(t *testing.T) {
	unsafe := []*unicode.RangeTable{unicode.Cc, unicode.Cf, unicode.Co, unicode.Cs, unicode.Z, unicode.Other_Default_Ignorable_Code_Point, unicode.Variation_Selector}
	for _, kept := range keptRanges {
		for r := kept[0]; r <= kept[1]; r++ {
			decomposed := norm.NFD.String(string(r))
			hasPunctuation := strings.ContainsFunc(decomposed, func(r rune) bool { return r < utf8.RuneSelf && !isAlphanumeric(byte(r)) })
			if unicode.In(r, unsafe...) || hasPunctuation || len(decomposed) > 3*utf8.RuneLen(r) {
				t.Errorf("a name keeps %U, which decomposes to %+q", r, decomposed)
			}
		}
	}
}

func TestNamesInAStream(t *testing.T) {
	for name, expected := range map[string]bool{
		"files/000001/2-0-Müller.eml":    true,
		"tables/1-合同.csv":                true,
		"files/000001/2-0-a.exe":         false,
		"files/000001/2-0-a.html":        false,
		"files/000001/2-0-a.tüt":         false,
		"files/000001/2-0-a\u202e.txt":   false,
		"files/000001/2-0-a\xff.txt":     false,
		"files/000001/2-0-a/../../a.txt": false,
		"files/00000ü/2-0-a.txt":         false,
		"traül.csv":                      false,
	} {
		if IsName(name) != expected {
			t.Errorf("IsName(%q) is %t", name, !expected)
		}
	}
}

package ctype

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"testing"
	"unicode/utf8"
)

// Stored indexes depend on every entry. Another table needs another rule.
func TestTableIsFrozen(t *testing.T) {
	t.Parallel()
	const want = "38c57495d862671347802fa6074e14ce7fd5e7d11f9e0497da7f8729073b085e"
	if got := fmt.Sprintf("%x", sha256.Sum256([]byte(unicode15Text))); got != want {
		t.Errorf("the table has the hash %s, expected %s", got, want)
	}
}

func TestCase(t *testing.T) {
	t.Parallel()
	const text = "müLLER-éß ǅİ\u212a 1a"
	for rule, want := range map[Rule][]string{
		C:         {"müller-éß ǅİ\u212a 1a", "MüLLER-éß ǅİ\u212a 1A", "MüLler-éß ǅİ\u212a 1a"},
		Unicode15: {"müller-éß ǆik 1a", "MÜLLER-Éß Ǆİ\u212a 1A", "Müller-Éß Ǆik 1a"},
	} {
		if got := []string{rule.Lower(text), rule.Upper(text), rule.Initcap(text)}; !slices.Equal(got, want) {
			t.Errorf("%s gives %q, expected %q", rule.Locale(), got, want)
		}
	}
}

// needle.Caseless relies on this.
func TestOnlyTwoLettersBecomeASCII(t *testing.T) {
	t.Parallel()
	var found []rune
	for c := rune(lastASCII + 1); c <= utf8.MaxRune; c++ {
		if Unicode15.LowerRune(c) <= lastASCII {
			found = append(found, c, Unicode15.LowerRune(c))
		}
	}
	if want := []rune{0x130, 'i', 0x212a, 'k'}; !slices.Equal(found, want) {
		t.Errorf("found %U, expected %U", found, want)
	}
}

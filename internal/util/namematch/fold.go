package namematch

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// A Folding says which differences a search ignores, besides case and the encoding of accents.
type Folding struct {
	Accents     bool // also the width of letters, and ligatures
	Punctuation bool // the form of an apostrophe, a quotation mark, a dash or a space
}

// Unicode does not decompose these lower-case letters.
var (
	strokedLetters = strings.NewReplacer("ø", "o", "ł", "l", "đ", "d", "ħ", "h")
	doubleLetters  = strings.NewReplacer("ß", "ss", "æ", "ae", "œ", "oe")
)

// Fold makes texts equal that differ only in what f ignores.
func (f Folding) Fold(text string) string { return f.spellOut(f.foldCharacters(text)) }

func (f Folding) spellOut(text string) string {
	if !f.Accents || utf8.RuneCountInString(text) == len(text) {
		return text
	}
	return doubleLetters.Replace(text)
}

// foldCharacters is Fold without doubleLetters. It keeps the marks of other scripts, such as Devanagari's vowels.
func (f Folding) foldCharacters(text string) string {
	if f.Punctuation {
		text = strings.Map(plainPunctuation, text)
	}
	if !f.Accents || utf8.RuneCountInString(text) == len(text) {
		return foldCase(text)
	}
	return strokedLetters.Replace(foldCase(strings.Map(dropAccent, norm.NFKD.String(text))))
}

func foldCase(text string) string { return strings.ToLower(strings.ToUpper(norm.NFC.String(text))) }

func dropAccent(r rune) rune {
	if r >= 0x300 && r <= 0x36f { // Combining Diacritical Marks
		return -1
	}
	return r
}

// plainPunctuation gives every apostrophe, quotation mark, dash and space the form that a keyboard has.
func plainPunctuation(r rune) rune {
	switch {
	case r == '`':
		return '\''
	case r >= ' ' && r <= '~':
		return r
	case strings.ContainsRune("‘’‚‛‹›´′ʹʻʼʽ＇", r):
		return '\''
	case unicode.Is(unicode.Quotation_Mark, r) || r == '″':
		return '"'
	case unicode.Is(unicode.Dash, r):
		return '-'
	case unicode.IsSpace(r):
		return ' '
	}
	return r
}

package cli

// This file shows names to a person. Scripts get [FormatKey] and [OneLine], which accept fewer characters.

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"graven/internal/format/record"
)

const (
	zeroWidthJoiner = '\u200d'
	textStyle       = '\ufe0e'
	emojiStyle      = '\ufe0f'
	keycap          = '\u20e3'
)

// readableAt reports whether a terminal may get the character at i. It accepts what [Visible] does, spaces of any width,
// and the invisible characters that emoji are built with, but only inside an emoji.
func readableAt(text []rune, i int) bool {
	var before, after rune
	if i > 0 {
		before = text[i-1]
	}
	if i+1 < len(text) {
		after = text[i+1]
	}
	switch r := text[i]; r {
	case textStyle, emojiStyle:
		return isPicture(before) || after == keycap
	case zeroWidthJoiner:
		return (isPicture(before) || before == emojiStyle) && isPicture(after)
	default:
		return record.Visible(r) || unicode.Is(unicode.Zs, r)
	}
}

func isPicture(r rune) bool { return r >= 0xa9 && unicode.IsSymbol(r) && record.Visible(r) }

// readableLine is [OneLine] for a terminal.
func readableLine(s string) string {
	text := []rune(s)
	var line strings.Builder
	for i, r := range text {
		if !readableAt(text, i) {
			r = utf8.RuneError
		}
		line.WriteRune(r)
	}
	return line.String()
}

// Line is [OneLine], except that a person also gets narrow spaces and entire emoji.
func (a *App) Line(s string) string {
	if a.ForPerson() {
		return readableLine(s)
	}
	return OneLine(s)
}

// Key is [FormatKey], except that a person also gets narrow spaces and entire emoji. [ParseKey] reads the result back.
// Unlike those of FormatKey, two results may differ only in the width of a space; see [Spelling].
func (a *App) Key(key []byte) string {
	s := string(key)
	if a.ForPerson() && readableLine(s) == s && strings.TrimSpace(s) == s && !strings.HasPrefix(s, KeyPrefix) {
		return s
	}
	return FormatKey(key)
}

// maxOddities is how many characters [Spelling] names before it gives the exact form of the key instead.
const maxOddities = 3

// Spelling says where a name differs from the usual one that looks the same, as in "no-break space at 7". Positions
// count characters from 1. The result is empty for a usual name, and differs for two names that look the same.
func Spelling(name string) string {
	var found []string
	text := []rune(name)
	for i := range text {
		if what := oddity(text, i); what != "" {
			found = append(found, fmt.Sprintf("%s at %d", what, i+1))
		}
	}
	if len(found) > maxOddities {
		return "exactly " + encodeKey([]byte(name))
	}
	return strings.Join(found, ", ")
}

// oddity names the character at i, if the eye cannot tell it from a more usual spelling.
func oddity(text []rune, i int) string {
	switch r := text[i]; {
	case r < utf8.RuneSelf:
		return ""
	case r == '\u00a0':
		return "no-break space"
	case r == '\u202f':
		return "narrow no-break space"
	case unicode.Is(unicode.Zs, r):
		return fmt.Sprintf("space %U", r)
	case r == emojiStyle, r == textStyle, r == zeroWidthJoiner, !norm.NFC.IsNormalString(string(r)):
		return fmt.Sprintf("%U", r)
	case i > 0 && !norm.NFC.IsNormalString(string(text[i-1:i+1])):
		if unicode.IsMark(r) {
			return "separate accent"
		}
		return fmt.Sprintf("%U", r)
	case unicode.In(r, unicode.Cyrillic, unicode.Greek) && slices.ContainsFunc(text[max(i-1, 0):min(i+2, len(text))], isLatin):
		return "non-Latin letter"
	}
	return ""
}

func isLatin(r rune) bool { return unicode.Is(unicode.Latin, r) }

// quotedName and nameEscape find the names that package describe has quoted, and their escapes.
var (
	quotedName = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)
	nameEscape = regexp.MustCompile(`\\u\{[0-9a-f]+\}|\\.`)
)

// Sentence prepares a sentence of package describe for a terminal. That package escapes most characters that are not
// letters. Sentence brings back those that are safe to show, and adds the [Spelling] of each name that has one.
func Sentence(text string) string {
	return quotedName.ReplaceAllStringFunc(text, func(quoted string) string {
		escaped := quoted[1 : len(quoted)-1]
		if strings.Contains(strings.ReplaceAll(escaped, `\\`, ""), `\x`) { // it is not UTF-8
			return quoted
		}
		name := []rune(nameEscape.ReplaceAllStringFunc(escaped, unescape))
		var shown strings.Builder
		for i, r := range name {
			switch {
			case r == '"', r == '\\':
				shown.WriteString(`\` + string(r))
			case readableAt(name, i) && !passesForQuote(name, i):
				shown.WriteRune(r)
			default:
				fmt.Fprintf(&shown, `\u{%x}`, r)
			}
		}
		if spelling := Spelling(string(name)); spelling != "" {
			return `"` + shown.String() + `" [` + spelling + "]"
		}
		return `"` + shown.String() + `"`
	})
}

func unescape(escape string) string {
	if code, err := strconv.ParseInt(strings.Trim(escape, `\u{}`), 16, 32); err == nil {
		return string(rune(code))
	}
	return escape[1:]
}

// passesForQuote reports whether a reader could take the character at i for the end of a quoted name, or for a part of
// its opening quote. An apostrophe after a letter is safe.
func passesForQuote(name []rune, i int) bool {
	r := name[i]
	if r == '’' {
		return i == 0 || !unicode.IsLetter(name[i-1])
	}
	const ditto, gershayim = '〃', '״'
	modifier := r >= 0x2b0 && r <= 0x2ff || unicode.Is(unicode.Sk, r) && r < 0x1f000 // the rest are skin tones
	primeOrOrnament := r >= '′' && r <= '‷' || r >= '❛' && r <= '❠' || r >= 0x1f676 && r <= 0x1f678
	looksLikeOne := unicode.Is(unicode.Quotation_Mark, r) || modifier || primeOrOrnament || r == ditto || r == gershayim
	return r >= utf8.RuneSelf && looksLikeOne || unicode.IsMark(r) && (i == 0 || unicode.IsSpace(name[i-1]))
}

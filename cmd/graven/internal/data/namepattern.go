package data

import (
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"graven/cmd/graven/internal/cli"
)

// A namePattern is the value of list --match. It ignores what a person cannot see or easily type: case, accents,
// and the kind of a space or an apostrophe. The zero value matches every key.
type namePattern struct{ re *regexp.Regexp }

func parseNamePattern(text string) (namePattern, error) {
	if text == "" {
		return namePattern{}, nil
	}
	expression := regexp.QuoteMeta(typedForm(text))
	if strings.ContainsAny(text, "*?") {
		expression = `(?:^|/)` + strings.NewReplacer(`\\`, `\\`, `\*`, `.*`, `\?`, `.`).Replace(expression) + `$`
	}
	re, err := regexp.Compile(`(?is)` + expression)
	if err != nil {
		return namePattern{}, cli.Usage("--match %q: expected a short text in UTF-8", cli.Shortened(text))
	}
	return namePattern{re}, nil
}

func (p namePattern) matches(key []byte) bool {
	return p.re == nil || p.re.MatchString(typedForm(string(key)))
}

// accents are the Combining Diacritical Marks, which the console's search ignores too.
var accents = regexp.MustCompile(`[\x{300}-\x{36f}]`)

// typedForm returns a name as it would be typed without accents. NFKD also turns spaces of other widths into plain ones.
func typedForm(name string) string {
	if !strings.ContainsFunc(name, func(r rune) bool { return r >= utf8.RuneSelf }) {
		return name
	}
	plain := norm.NFC.String(accents.ReplaceAllString(norm.NFKD.String(name), ""))
	return strings.ReplaceAll(plain, "’", "'")
}

package data

import (
	"bytes"
	"errors"
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"graven"
	"graven/cmd/graven/internal/cli"
)

// A namePattern is the value of list --match. It ignores what a person cannot see or easily type: case, the spelling of
// accents, and the kind of a space or an apostrophe. The zero value matches every key.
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

// typedForm returns a name as it would be typed. NFKC also turns spaces of other widths into plain ones.
func typedForm(name string) string { return strings.ReplaceAll(norm.NFKC.String(name), "’", "'") }

// adviseOnSpelling adds a hint for a person who has not found a key that can be spelled in several ways.
func adviseOnSpelling(a *cli.App, key []byte, err error) error {
	mayVary := bytes.ContainsFunc(key, func(r rune) bool { return r == ' ' || r == '\'' || r >= utf8.RuneSelf })
	if !mayVary || !a.ForPerson() || !errors.Is(err, graven.ErrNotFound) || a.Key(key) != string(key) {
		return err
	}
	return cli.WithHint(err, "Spaces and accents can differ from what you typed. Search for the key with: graven list --match "+cli.Quote(string(key)))
}

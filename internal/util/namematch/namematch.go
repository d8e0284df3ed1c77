// Package namematch searches the names of keys, for "graven list --match" and for the console. It ignores what a person
// cannot see or easily type.
package namematch

import (
	"regexp"
	"slices"
	"strings"
)

// A Search selects the names that match all its terms. Without terms it selects every name.
type Search struct {
	Folding

	texts    []string // folded
	patterns []*regexp.Regexp
}

// AddText requires that a name contains text.
func (s *Search) AddText(text string) { s.texts = append(s.texts, s.Fold(text)) }

// wildcards also lets a pattern find the letters that Fold spells out, because "?" stands for one of those too.
var wildcards = strings.NewReplacer(`\\`, `\\`, `\*`, `.*`, `\?`, `.`, "ss", "(?:ss|ß)", "ae", "(?:ae|æ)", "oe", "(?:oe|œ)")

// Add is AddText, unless term has the wildcard * or ?. Then term must match the whole name, or the part after a slash.
func (s *Search) Add(term string) error {
	if !strings.ContainsAny(term, "*?") {
		s.AddText(term)
		return nil
	}
	term = s.Fold(term)
	pattern, err := regexp.Compile(`(?s)(?:^|/)` + wildcards.Replace(regexp.QuoteMeta(term)) + `$`)
	if err != nil {
		return err
	}
	// Most names lack one of the fixed parts, and that is much faster to find out.
	s.texts = append(s.texts, strings.FieldsFunc(term, func(r rune) bool { return r == '*' || r == '?' })...)
	s.patterns = append(s.patterns, pattern)
	return nil
}

// A quotation mark that opens no phrase is part of a word.
var phraseOrWord = regexp.MustCompile(`"([^"]+)"|[^ ]+`)

// AddLine adds the words and quoted phrases of a search box. A phrase has no wildcards.
func (s *Search) AddLine(line string) error {
	for _, term := range phraseOrWord.FindAllStringSubmatch(strings.Map(plainPunctuation, line), -1) {
		if word, phrase := term[0], term[1]; phrase != "" {
			s.AddText(phrase)
		} else if err := s.Add(word); err != nil {
			return err
		}
	}
	return nil
}

// Matches reports whether the search selects key.
func (s *Search) Matches(key []byte) bool {
	if len(s.texts)+len(s.patterns) == 0 {
		return true
	}
	name := s.foldCharacters(string(key))
	spelled := s.spellOut(name)
	lacks := func(text string) bool { return !strings.Contains(spelled, text) }
	fails := func(p *regexp.Regexp) bool {
		return !p.MatchString(spelled) && (name == spelled || !p.MatchString(name))
	}
	return !slices.ContainsFunc(s.texts, lacks) && !slices.ContainsFunc(s.patterns, fails)
}

// Steps is what it can cost to match key against the patterns.
func (s *Search) Steps(key []byte) (steps int) {
	for _, pattern := range s.patterns {
		steps += len(pattern.String()) * len(key)
	}
	return steps
}

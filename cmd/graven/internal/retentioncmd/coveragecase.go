package retentioncmd

import (
	"unicode"
	"unicode/utf8"

	"graven"
	"graven/cmd/graven/internal/target"
	"graven/record/retention"
)

// maxCaseLookups bounds the search for a name in another letter case. A letter takes one or two lookups.
const maxCaseLookups = 256

// inOtherCase returns a key or a prefix that has values and differs from a scope only in letter case, or "".
func inOtherCase(w target.View, s retention.Scope) string {
	if s.Kind != retention.OfKey && s.Kind != retention.OfPrefix || !utf8.ValidString(s.Value) {
		return ""
	}
	search := caseSearch{view: w, wholeKey: s.Kind == retention.OfKey}
	if found := search.extend("", []rune(s.Value)); found != s.Value {
		return found
	}
	return ""
}

// caseSearch builds a name letter by letter, and follows only the cases with which some key begins.
type caseSearch struct {
	view     target.View
	wholeKey bool
	lookups  int
}

func (c *caseSearch) extend(text string, rest []rune) string {
	for len(rest) > 0 && unicode.SimpleFold(rest[0]) == rest[0] {
		text, rest = text+string(rest[0]), rest[1:]
	}
	if len(rest) == 0 {
		if first := c.firstKey(text); first == "" || c.wholeKey && first != text {
			return ""
		}
		return text
	}
	for letter := rest[0]; ; {
		if longer := text + string(letter); c.firstKey(longer) != "" {
			if found := c.extend(longer, rest[1:]); found != "" {
				return found
			}
		}
		if letter = unicode.SimpleFold(letter); letter == rest[0] {
			return ""
		}
	}
}

// firstKey returns the first key with a prefix. It returns "" if there is none, or if the search must end.
func (c *caseSearch) firstKey(prefix string) string {
	if c.lookups++; c.lookups > maxCaseLookups {
		return ""
	}
	for e, err := range c.view.List(graven.Query{Prefix: []byte(prefix), Limit: 1}) {
		if err == nil {
			return string(e.Key)
		}
		c.lookups = maxCaseLookups // the caller may lack the right to list
	}
	return ""
}

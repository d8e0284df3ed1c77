package events

import (
	"bytes"
	"slices"
)

// sieve rules out lines by their bytes. A line can match only if it has one needle of each group, as it is written or with its
// escapes replaced. A search compares bytes, so letter case and the spellings of Unicode need no care here.
type sieve struct {
	groups [][][]byte
	// escape begins each escape that can be part of a needle: any, or only \u.
	escape []byte
}

// newSieve takes the groups whose terms all require some bytes.
func newSieve(groups [][]term) sieve {
	s := sieve{escape: []byte(`\u`)}
	for _, group := range groups {
		if slices.ContainsFunc(group, func(t term) bool { return t.negated || len(t.value) == 0 }) {
			continue
		}
		var needles [][]byte
		for _, t := range group {
			needles = append(needles, t.value)
			if bytes.ContainsAny(t.value, shortEscaped) {
				s.escape = []byte(`\`)
			}
		}
		s.groups = append(s.groups, needles)
	}
	return s
}

// passes reports whether one or more whole lines may have a match. It overwrites scratch.
func (s *sieve) passes(text []byte, scratch *[]byte) bool {
	var unescaped []byte
	for _, needles := range s.groups {
		if hasAny(text, needles) {
			continue
		}
		if unescaped == nil && bytes.Contains(text, s.escape) {
			*scratch = appendUnescaped((*scratch)[:0], text)
			unescaped = *scratch
		}
		if !hasAny(unescaped, needles) {
			return false
		}
	}
	return true
}

func hasAny(text []byte, needles [][]byte) bool {
	for _, needle := range needles {
		if bytes.Contains(text, needle) {
			return true
		}
	}
	return false
}

// sieveOf returns the sieve for lines that may have a field. Each part of its name is in the name of some member.
func sieveOf(f *watchedField) sieve {
	var terms []term
	for _, name := range []string{f.name, f.alias} {
		if name != "" {
			parts := bytes.Split([]byte(name), []byte("."))
			terms = append(terms, term{value: slices.MaxFunc(parts, func(a, b []byte) int { return len(a) - len(b) })})
		}
	}
	return newSieve([][]term{terms})
}

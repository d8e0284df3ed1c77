package events

import (
	"bytes"
	"encoding/binary"
	"slices"
	"unicode/utf8"
)

// sieve rules out lines by their bytes. A line can match only if it has one needle of each group, as it is written or with its
// escapes replaced. Like a search, it compares bytes, and so tells the spellings of Unicode apart.
type sieve struct {
	groups [][][]byte
	// escape begins each escape that can be part of a needle: any, or only \u.
	escape []byte
	// caseless says that the needles are in lower case, and that the capitals of ASCII count as their small letters.
	caseless bool
	// foreign says that a needle is not ASCII, so a line that is not UTF-8 may have it in other bytes.
	foreign bool
}

// scratch is the memory that a sieve overwrites.
type scratch struct{ lowered, unescaped []byte }

// newSieve takes the groups whose terms all require some bytes.
func newSieve(groups [][]term) sieve {
	s := sieve{escape: []byte(`\u`)}
	for _, group := range groups {
		if slices.ContainsFunc(group, func(t term) bool { return t.negated || len(t.value) == 0 }) {
			continue
		}
		var needles [][]byte
		for _, t := range group {
			needles, s.foreign = append(needles, t.value), s.foreign || !isASCII(string(t.value))
			if bytes.ContainsAny(t.value, shortEscaped) {
				s.escape = []byte(`\`)
			}
		}
		s.groups = append(s.groups, needles)
	}
	return s
}

// passes reports whether one or more whole lines may have a match.
func (s *sieve) passes(text []byte, in *scratch) bool {
	written, unescaped := text, []byte(nil)
	if s.caseless {
		in.lowered = append(in.lowered[:0], text...)
		written = lowerASCII(in.lowered)
	}
	for _, needles := range s.groups {
		if hasAny(written, needles) {
			continue
		}
		if unescaped == nil && bytes.Contains(text, s.escape) {
			in.unescaped = appendUnescaped(in.unescaped[:0], text)
			if unescaped = in.unescaped; s.caseless {
				lowerASCII(unescaped)
			}
		}
		if !hasAny(unescaped, needles) {
			return s.foreign && !utf8.Valid(text)
		}
	}
	return true
}

// lowerASCII replaces capitals in place, eight bytes at a time, and returns the text.
func lowerASCII(text []byte) []byte {
	const each, top = 0x0101010101010101, 0x8080808080808080
	rest := text
	for ; len(rest) >= 8; rest = rest[8:] {
		word := binary.LittleEndian.Uint64(rest)
		fromA, afterZ := word&^top+(0x80-'A')*each, word&^top+(0x7f-'Z')*each // each byte's top bit says so
		binary.LittleEndian.PutUint64(rest, word|(fromA&^afterZ&^word&top)>>2)
	}
	for i, c := range rest {
		if isUpper(c) {
			rest[i] = c | 0x20
		}
	}
	return text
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

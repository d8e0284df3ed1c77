package builtin

import (
	"strings"

	"graven/internal/sql/regex"
	"graven/internal/sql/sqlstate"
)

// Similar reports whether all of a text fits a pattern of SIMILAR TO: one of regular expressions, but with % and _.
func Similar(e *Env, text, pattern, escape string) (any, error) {
	pattern, err := similarRegexp(pattern, escape, e.EarlierRegexps)
	if err != nil {
		return nil, err
	}
	return hasMatch(e, "", pattern, text)
}

// SimilarAsBefore is [MatchesAsBefore] for a pattern of SIMILAR TO.
func SimilarAsBefore(pattern, escape string) bool {
	before, _ := similarRegexp(pattern, escape, true)
	now, _ := similarRegexp(pattern, escape, false)
	return now == before
}

// regexpEscapes have a meaning after a backslash in PostgreSQL. Any other letter stands for itself.
const regexpEscapes = "aAbBcdDefmMnrsStuUvwWxyYZ0123456789"

// similarRegexp turns a pattern of SIMILAR TO into a regular expression. earlier is [Env.EarlierRegexps].
func similarRegexp(pattern, escape string, earlier bool) (string, error) {
	if len([]rune(escape)) > 1 {
		return "", sqlstate.New(sqlstate.BadEscape, "invalid escape string")
	}
	var b strings.Builder
	b.WriteString("^(?:")
	escaped, class := false, false
	opened, named := 0, false // where the members of the class begin; whether one such as [:alpha:] is open
	for i, r := range pattern {
		switch {
		case escaped:
			if r == '"' {
				return "", sqlstate.New(sqlstate.FeatureNotSupported, "escape-double-quote separators in a SIMILAR TO pattern are not supported")
			}
			if strings.ContainsRune(`\.+*?()|[]{}^$%_-`, r) || !earlier && strings.ContainsRune(regexpEscapes, r) {
				b.WriteByte('\\')
			}
			b.WriteRune(r)
			escaped = false
		case escape != "" && string(r) == escape:
			escaped = true
		case class:
			if r == '\\' {
				b.WriteByte('\\')
			}
			b.WriteRune(r)
			first := i == opened || pattern[opened:i] == "^"
			class = r != ']' || !earlier && (first || named)
			named = named && r != ']' || strings.HasPrefix(pattern[i:], "[:")
		case r == '%':
			b.WriteString(".*")
		case r == '_':
			b.WriteByte('.')
		case r == '(':
			b.WriteString("(?:")
		case strings.ContainsRune(`\.^$`, r):
			b.WriteByte('\\')
			b.WriteRune(r)
		default:
			b.WriteRune(r)
			class, opened = r == '[', i+1
		}
	}
	return regex.WithVerticalTab(b.String()) + ")$", Short(b.Len())
}

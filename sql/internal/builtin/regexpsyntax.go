package builtin

import (
	"errors"
	"regexp"
	"regexp/syntax"
	"strings"
	"unicode"

	"graven/sql/sqlstate"
)

// preference says which of the matches at one place wins.
type preference uint8

const (
	longestMatch  preference = iota
	shortestMatch            // all quantifiers are non-greedy, or the end of the match is fixed
	mixedMatch               // the shortest, in spite of greedy quantifiers; package regexp cannot find it
)

// compileToExtract is [Compile] for a caller that uses the text of the match.
func compileToExtract(flags, pattern, text string) (*regexp.Regexp, error) {
	re, err := Compile(flags, pattern, text)
	if err != nil || !strings.Contains(pattern, "?") {
		return re, err
	}
	if _, prefers, _ := translateRegexp(pattern, false); prefers == mixedMatch {
		return nil, sqlstate.New(sqlstate.FeatureNotSupported, "a regular expression with a greedy quantifier after a leading non-greedy one is supported only if it ends with $")
	}
	return re, nil
}

// translateRegexp turns a regular expression of PostgreSQL into one for package regexp. With fold, it ignores the case
// of ASCII letters only, as C collation does. It also returns which match PostgreSQL would prefer.
func translateRegexp(pattern string, fold bool) (translated string, prefers preference, err error) {
	unsupported := func(what string) error {
		return sqlstate.New(sqlstate.FeatureNotSupported, "%s in a regular expression is not supported", what)
	}
	if rest, ok := strings.CutPrefix(pattern, "(?i)"); ok {
		pattern, fold = rest, true
	}
	if strings.HasPrefix(pattern, "***") || strings.Contains(pattern, "[[:<:]]") || strings.Contains(pattern, "[[:>:]]") || strings.Contains(pattern, "[[.") || strings.Contains(pattern, "[[=") {
		return "", 0, unsupported("a director, a word boundary in brackets or a collating element")
	}
	var b strings.Builder
	b.WriteString("(?s)")
	inClass := false
	for i := 0; i < len(pattern); i++ {
		c, rest := pattern[i], pattern[i+1:]
		switch {
		case c == '[' && !inClass, c == ']' && !strings.HasSuffix(pattern[:i], ":"):
			inClass = c == '['
		case c == '(' && !inClass && strings.HasPrefix(rest, "?") && !strings.HasPrefix(rest, "?:"):
			return "", 0, unsupported("lookaround or an embedded option")
		}
		if c != '\\' || rest == "" {
			b.WriteByte(c)
			continue
		}
		i++
		digits := map[byte]int{'u': 4, 'U': 8, 'x': len(rest[1:]) - len(strings.TrimLeft(rest[1:], "0123456789abcdefABCDEF"))}[rest[0]]
		switch same := map[byte]string{'b': `\x08`, 'B': `\\`, 'e': `\x1b`, 'y': `\b`, 'Y': `\B`, 'Z': `\z`}[rest[0]]; {
		case same != "":
			b.WriteString(same)
		case digits > 0 && len(rest) > digits:
			b.WriteString(`\x{` + rest[1:1+digits] + `}`)
			i += digits
		case strings.IndexByte("123456789mMc", rest[0]) >= 0:
			return "", 0, unsupported(`\` + rest[:1])
		case strings.IndexByte("pPQEzCx", rest[0]) >= 0:
			return "", 0, sqlstate.New(sqlstate.BadRegexp, `invalid regular expression: invalid escape \ sequence`)
		default:
			b.WriteString(pattern[i-1 : i+1])
		}
	}
	tree, err := syntax.Parse(b.String(), syntax.Perl)
	if e := (*syntax.Error)(nil); errors.As(err, &e) {
		return "", 0, sqlstate.New(sqlstate.BadRegexp, "invalid regular expression: %s: %.200q", e.Code, e.Expr)
	}
	greedy, lazy := false, false
	var visit func(re *syntax.Regexp)
	visit = func(re *syntax.Regexp) {
		if re.Op == syntax.OpStar || re.Op == syntax.OpPlus || re.Op == syntax.OpQuest || re.Op == syntax.OpRepeat && re.Min != re.Max {
			isLazy := re.Flags&syntax.NonGreedy != 0
			switch { // the first quantifier decides for the whole expression
			case isLazy && !greedy && !lazy:
				prefers = shortestMatch
			case !isLazy && prefers == shortestMatch && !strings.HasSuffix(pattern, "$"):
				prefers = mixedMatch
			}
			greedy, lazy = greedy || !isLazy, lazy || isLazy
		}
		for _, sub := range re.Sub {
			visit(sub)
		}
		if fold {
			foldASCII(re)
		}
	}
	if visit(tree); fold {
		return tree.String(), prefers, nil
	}
	return b.String(), prefers, nil
}

// foldASCII makes a literal or a class match both cases of ASCII letters.
func foldASCII(re *syntax.Regexp) {
	switch re.Op {
	case syntax.OpLiteral:
		var parts []*syntax.Regexp
		for _, r := range re.Rune {
			part := &syntax.Regexp{Op: syntax.OpLiteral, Rune: []rune{r}}
			if lower := r | 0x20; lower >= 'a' && lower <= 'z' {
				part.Op, part.Rune = syntax.OpCharClass, []rune{lower - 0x20, lower - 0x20, lower, lower}
			}
			parts = append(parts, part)
		}
		*re = syntax.Regexp{Op: syntax.OpConcat, Sub: parts}
	case syntax.OpCharClass:
		has := func(r rune) bool {
			for i := 0; i < len(re.Rune); i += 2 {
				if re.Rune[i] <= r && r <= re.Rune[i+1] {
					return true
				}
			}
			return false
		}
		negated := has(unicode.MaxRune) // the parser has already turned [^a] into the ranges around a
		var ranges []rune
		for r := rune(0); r <= unicode.MaxASCII; r++ {
			in := has(r)
			if lower := r | 0x20; lower >= 'a' && lower <= 'z' && has(r^0x20) != in {
				in = !negated
			}
			if n := len(ranges); in && n > 0 && ranges[n-1] == r-1 {
				ranges[n-1] = r
			} else if in {
				ranges = append(ranges, r, r)
			}
		}
		for i := 0; i < len(re.Rune); i += 2 {
			low, high := max(re.Rune[i], unicode.MaxASCII+1), re.Rune[i+1]
			if n := len(ranges); low <= high && n > 0 && ranges[n-1] == low-1 {
				ranges[n-1] = high
			} else if low <= high {
				ranges = append(ranges, low, high)
			}
		}
		re.Rune = ranges
	}
}

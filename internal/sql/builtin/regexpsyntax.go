package builtin

import (
	"errors"
	"regexp"
	"regexp/syntax"
	"strings"

	"graven/internal/sql/ctype"
	"graven/internal/sql/regex"
	"graven/internal/sql/sqlstate"
)

// preference says which of the matches at one place wins.
type preference uint8

const (
	longestMatch  preference = iota
	shortestMatch            // all quantifiers are non-greedy, or the end of the match is fixed
	mixedMatch               // the shortest, in spite of greedy quantifiers; package regexp cannot find it
)

// finder finds the matches of a regular expression in one text.
type finder struct {
	groups int
	find   func(limit int) ([][]int, error)
}

// compileToExtract is [Compile] for a caller that uses the text of the match.
func compileToExtract(e *Env, flags, pattern, text string) (finder, error) {
	if e.EarlierRegexps {
		re, err := compileEarlier(flags, pattern, text)
		if err != nil {
			return finder{}, err
		}
		return finder{re.NumSubexp(), func(limit int) ([][]int, error) { return re.FindAllStringSubmatchIndex(text, limit), nil }}, nil
	}
	re, err := e.regexps.compile(e.Ctype, flags, pattern, text)
	if err != nil {
		return finder{}, err
	}
	return finder{re.Groups, func(limit int) ([][]int, error) { return re.Find(e.Context(), text, limit) }}, nil
}

// regexpCache keeps the first few short patterns of a statement, so that they are not compiled again for each row.
type regexpCache map[[2]string]checkedRegexp

type checkedRegexp struct {
	*regex.Regexp
	textBytes int // [Compile] has allowed it for a text of this length
}

func (c *regexpCache) compile(rule ctype.Rule, flags, pattern, text string) (*regex.Regexp, error) {
	const maxPatterns, maxBytes = 8, 200
	key := [2]string{flags, pattern}
	cached, found := (*c)[key]
	if found && len(text) <= cached.textBytes {
		return cached.Regexp, nil
	}
	re, err := compileExact(rule, flags, pattern, text)
	if err == nil && (found || len(*c) < maxPatterns && len(pattern) <= maxBytes) {
		if *c == nil {
			*c = regexpCache{}
		}
		(*c)[key] = checkedRegexp{re, len(text)}
	}
	return re, err
}

func compileExact(rule ctype.Rule, flags, pattern, text string) (*regex.Regexp, error) {
	pattern = regex.WithVerticalTab(pattern)
	checkedFlags, checked := flags, pattern
	if rule != ctype.C { // letter case is then left to package regex alone
		checkedFlags, checked = "", strings.TrimPrefix(pattern, "(?i)")
	}
	if _, err := Compile(checkedFlags, checked, text); err != nil { // for its checks of syntax and size
		return nil, err
	}
	pattern, fold, _ := respellRegexp(pattern, flags != "")
	re, err := regex.Compile(pattern, fold, rule)
	if err != nil {
		return nil, sqlstate.New(sqlstate.BadRegexp, "invalid regular expression: %.300v", err)
	}
	return re, nil
}

// MatchesAsBefore reports whether [Env.EarlierRegexps] is certain to make no difference for a pattern.
func MatchesAsBefore(pattern string) bool {
	re, err := compileExact(ctype.C, "", pattern, "")
	return err == nil && re.AgreesWithRegexp() && TestsAsBefore(pattern)
}

// TestsAsBefore is [MatchesAsBefore] for a caller that asks only whether there is a match.
func TestsAsBefore(pattern string) bool { return regex.WithVerticalTab(pattern) == pattern }

// hasMatch serves such a caller.
func hasMatch(e *Env, flags, pattern, text string) (bool, error) {
	if e.Ctype != ctype.C { // package regexp knows no other classes
		re, err := e.regexps.compile(e.Ctype, flags, pattern, text)
		if err != nil {
			return false, err
		}
		return re.Matches(e.Context(), text)
	}
	if !e.EarlierRegexps {
		pattern = regex.WithVerticalTab(pattern)
	}
	re, err := Compile(flags, pattern, text)
	return err == nil && re.MatchString(text), err
}

// compileEarlier serves [Env.EarlierRegexps].
func compileEarlier(flags, pattern, text string) (*regexp.Regexp, error) {
	re, err := Compile(flags, pattern, text)
	if err != nil || !strings.Contains(pattern, "?") {
		return re, err
	}
	if _, prefers, _ := translateRegexp(pattern, false); prefers == mixedMatch {
		return nil, sqlstate.New(sqlstate.FeatureNotSupported, "a regular expression with a greedy quantifier after a leading non-greedy one is supported only if it ends with $")
	}
	return re, nil
}

// respellRegexp writes the escapes of PostgreSQL as package regexp does, and turns a leading (?i) into fold.
func respellRegexp(pattern string, fold bool) (respelled string, folds bool, err error) {
	unsupported := func(what string) error {
		return sqlstate.New(sqlstate.FeatureNotSupported, "%s in a regular expression is not supported", what)
	}
	if rest, ok := strings.CutPrefix(pattern, "(?i)"); ok {
		pattern, fold = rest, true
	}
	if strings.HasPrefix(pattern, "***") || strings.Contains(pattern, "[[:<:]]") || strings.Contains(pattern, "[[:>:]]") || strings.Contains(pattern, "[[.") || strings.Contains(pattern, "[[=") {
		return "", false, unsupported("a director, a word boundary in brackets or a collating element")
	}
	var b strings.Builder
	inClass := false
	for i := 0; i < len(pattern); i++ {
		c, rest := pattern[i], pattern[i+1:]
		switch {
		case c == '[' && !inClass, c == ']' && !strings.HasSuffix(pattern[:i], ":"):
			inClass = c == '['
		case c == '(' && !inClass && strings.HasPrefix(rest, "?") && !strings.HasPrefix(rest, "?:"):
			return "", false, unsupported("lookaround or an embedded option")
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
			return "", false, unsupported(`\` + rest[:1])
		case strings.IndexByte("pPQEzCx", rest[0]) >= 0:
			return "", false, sqlstate.New(sqlstate.BadRegexp, `invalid regular expression: invalid escape \ sequence`)
		default:
			b.WriteString(pattern[i-1 : i+1])
		}
	}
	return b.String(), fold, nil
}

// translateRegexp turns a regular expression of PostgreSQL into one for package regexp. With fold, it ignores the case
// of ASCII letters only, as C collation does. It also returns which match [compileEarlier] prefers.
func translateRegexp(pattern string, fold bool) (translated string, prefers preference, err error) {
	if translated, fold, err = respellRegexp(pattern, fold); err != nil {
		return "", 0, err
	}
	translated = "(?s)" + translated
	tree, err := syntax.Parse(translated, syntax.Perl)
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
			regex.FoldASCII(re)
		}
	}
	if visit(tree); fold {
		return tree.String(), prefers, nil
	}
	return translated, prefers, nil
}

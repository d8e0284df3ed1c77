package builtin

import (
	"math"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"graven/internal/sql/ctype"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// MoreTexts are functions that take texts apart and put them together.
func MoreTexts(m Registry) {
	m.Add("format", "text anytext ...", "text", func(_ *Env, a []any) (any, error) {
		if a[0] == nil {
			return nil, nil
		}
		return formatted(a[0].(string), a[1:])
	})
	m["format"][0].Lenient, m["format"][0].Shown = true, true
	m.Add("string_to_array", "text text", "text[]", split).Lenient = true
	m.Add("string_to_array", "text text text", "text[]", split).Lenient = true
	m.Add("parse_ident", "text", "text[]", func(_ *Env, a []any) (any, error) { return NameParts(a[0].(string)) })

	m.Add("substring", "text text", "text", func(e *Env, a []any) (any, error) {
		re, err := compileToExtract(e, "", a[1].(string), a[0].(string))
		if err != nil {
			return nil, err
		}
		found, err := fits(re, false)
		if len(found) == 0 {
			return nil, err
		}
		return captured(a[0].(string), found[0])[0], nil
	})
	m.Add("substring", "text text text", "text", func(*Env, []any) (any, error) {
		return nil, sqlstate.New(sqlstate.FeatureNotSupported, "substring with a SIMILAR pattern is not supported; use a regular expression")
	})
	m.Add("translate", "text text text", "text", func(_ *Env, a []any) (any, error) {
		to, becomes := []rune(a[2].(string)), map[rune]rune{}
		for i, r := range []rune(a[1].(string)) {
			if _, known := becomes[r]; known {
				continue
			}
			if becomes[r] = -1; i < len(to) { // what has no letter to become goes
				becomes[r] = to[i]
			}
		}
		return strings.Map(func(r rune) rune {
			if other, known := becomes[r]; known {
				return other
			}
			return r
		}, a[0].(string)), nil
	})
	m.Add("overlay", "text text integer", "text", overlay)
	m.Add("overlay", "text text integer integer", "text", overlay)
	m.Add("to_hex", "integer", "text", func(_ *Env, a []any) (any, error) { return strconv.FormatUint(uint64(uint32(a[0].(int64))), 16), nil })
	m.Add("to_hex", "bigint", "text", func(_ *Env, a []any) (any, error) { return strconv.FormatUint(uint64(a[0].(int64)), 16), nil })
	m.Add("quote_nullable", "anytext", "text", func(_ *Env, a []any) (any, error) {
		if a[0] == nil {
			return "NULL", nil
		}
		return quoteLiteral(a[0].(string)), nil
	}).Lenient = true
	regexps(m)
	m.Add("regexp_replace", "text text text", "text", func(e *Env, a []any) (any, error) {
		return replaced(e, a[0].(string), a[1].(string), a[2].(string), "")
	})
	m.Add("regexp_replace", "text text text text", "text", func(e *Env, a []any) (any, error) {
		return replaced(e, a[0].(string), a[1].(string), a[2].(string), a[3].(string))
	})
}

// split cuts a text at a delimiter, or with NULL into its letters. What equals a third argument becomes NULL.
func split(_ *Env, a []any) (any, error) {
	if a[0] == nil {
		return nil, nil
	}
	text, n := a[0].(string), len(a[0].(string))
	if a[1] != nil {
		n = strings.Count(text, a[1].(string))
	}
	if err := Short(16 * n); err != nil { // each part takes so much, if it is empty too
		return nil, err
	}
	var parts []string
	switch {
	case text == "":
	case a[1] == nil:
		parts = strings.Split(text, "")
	case a[1] == "":
		parts = []string{text}
	default:
		parts = strings.Split(text, a[1].(string))
	}
	list := make([]any, len(parts))
	for i, p := range parts {
		if len(a) < 3 || a[2] != p {
			list[i] = p
		}
	}
	return list, nil
}

// placeholder is what may stand between % and its letter: the number of a value, a minus, and a width or * for one that
// is a value too, which may have its number.
var placeholder = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(?:(\d+)\$)?(-*)(\*(?:(\d+)\$)?|\d+)?`) })

// formatted puts values into a text: %s as they are, %I as names, %L as literals.
func formatted(text string, values []any) (any, error) {
	var b strings.Builder
	next := 0
	value := func(number string) (any, error) { // the one with that number, or the next
		if number != "" {
			n, err := strconv.Atoi(number)
			if err != nil || n == 0 {
				return nil, sqlstate.New(sqlstate.InvalidParameter, "format specifies argument %s, but arguments are numbered from 1", number)
			}
			next = n - 1
		}
		if next >= len(values) {
			return nil, sqlstate.New(sqlstate.InvalidParameter, "too few arguments for format()")
		}
		next++
		return values[next-1], nil
	}
	for {
		before, rest, found := strings.Cut(text, "%")
		b.WriteString(before)
		if err := Short(b.Len()); err != nil {
			return nil, err
		}
		if !found {
			return b.String(), nil
		}
		if text, found = strings.CutPrefix(rest, "%"); found {
			b.WriteByte('%')
			continue
		}
		how := placeholder().FindStringSubmatch(rest)
		letter, size := utf8.DecodeRuneInString(rest[len(how[0]):])
		if size == 0 {
			return nil, sqlstate.New(sqlstate.InvalidParameter, "unterminated format() type specifier")
		}
		if !strings.ContainsRune("sIL", letter) {
			return nil, sqlstate.New(sqlstate.InvalidParameter, "unrecognized format() type specifier %q", string(letter))
		}
		width := how[3]
		if strings.HasPrefix(width, "*") {
			v, err := value(how[4])
			if err != nil {
				return nil, err
			}
			width, _ = v.(string)
		}
		v, err := value(how[1])
		if err != nil {
			return nil, err
		}
		if v, err = written(v, letter); err != nil {
			return nil, err
		}
		if v, err = filled(v.(string), width, how[2] != ""); err != nil {
			return nil, err
		}
		b.WriteString(v.(string))
		text = rest[len(how[0])+size:]
	}
}

// written is a value as a letter of format wants it.
func written(v any, letter rune) (any, error) {
	text, isText := v.(string)
	switch {
	case letter == 'I' && !isText:
		return nil, sqlstate.New(sqlstate.NullNotAllowed, "null values cannot be formatted as an SQL identifier")
	case letter == 'I':
		return QuoteName(text), nil
	case letter == 'L' && !isText:
		return "NULL", nil
	case letter == 'L':
		return quoteLiteral(text), nil
	}
	return text, nil
}

// filled adds spaces before a text up to a width, or behind it if left says so, or the width is below 0.
func filled(text, width string, left bool) (any, error) {
	if width == "" {
		return text, nil
	}
	n, err := types.Parse(types.Of(types.Int4), width)
	if err != nil {
		return nil, err
	}
	size := int(n.(int64))
	left, size = left || size < 0, max(size, -size)
	if err := Short(size); err != nil {
		return nil, err
	}
	spaces := strings.Repeat(" ", max(size-utf8.RuneCountInString(text), 0))
	if left {
		return text + spaces, nil
	}
	return spaces + text, nil
}

// overlay puts a text in the place of a part of another one, which is as long as that, unless it is said.
func overlay(_ *Env, a []any) (any, error) {
	from, length := a[2].(int64), int64(utf8.RuneCountInString(a[1].(string)))
	if len(a) > 3 {
		length = a[3].(int64)
	}
	if _, err := types.FitInt(types.Of(types.Int4), from+length); err != nil {
		return nil, err
	}
	before, err := substring(a[0].(string), 1, from-1)
	if err != nil {
		return nil, err
	}
	behind, err := substring(a[0].(string), max(from+length, 1), math.MaxInt32)
	if err != nil {
		return nil, err
	}
	return before.(string) + a[1].(string) + behind.(string), nil
}

// NameParts takes a name apart: one."Two" is {one,Two}.
func NameParts(text string) (any, error) {
	wrong := sqlstate.New(sqlstate.InvalidParameter, "string is not a valid identifier: %q", text)
	var list []any
	for rest := strings.TrimSpace(text); ; {
		part := ""
		if strings.HasPrefix(rest, `"`) {
			end := 1
			for ; end < len(rest) && (rest[end] != '"' || strings.HasPrefix(rest[end:], `""`)); end++ {
				if rest[end] == '"' {
					end++
				}
			}
			if end >= len(rest) || end == 1 {
				return nil, wrong
			}
			part, rest = strings.ReplaceAll(rest[1:end], `""`, `"`), rest[end+1:]
		} else {
			end := strings.IndexFunc(rest, func(r rune) bool {
				return r < 0x80 && r != '_' && r != '$' && (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z')
			})
			if end < 0 {
				end = len(rest)
			}
			if end == 0 || rest[0] == '$' || rest[0] >= '0' && rest[0] <= '9' {
				return nil, wrong
			}
			part, rest = ctype.C.Lower(rest[:end]), rest[end:]
		}
		list = append(list, part)
		if rest = strings.TrimSpace(rest); rest == "" {
			return list, nil
		}
		behind, more := strings.CutPrefix(rest, ".")
		if !more {
			return nil, wrong
		}
		rest = strings.TrimSpace(behind)
	}
}

// replaced puts another text where a pattern fits first, or with g among the options everywhere. In it \1 is what the
// first parentheses hold, and \& all that fits.
func replaced(e *Env, text, pattern, by, options string) (any, error) {
	re, all, err := expression(e, text, pattern, options)
	if err != nil {
		return nil, err
	}
	found, err := fits(re, all)
	if err != nil {
		return nil, err
	}
	var b strings.Builder
	last := 0
	for _, at := range found {
		b.WriteString(text[last:at[0]])
		for i := 0; i < len(by); i++ {
			if by[i] != '\\' || i+1 == len(by) {
				b.WriteByte(by[i])
				continue
			}
			i++
			n := int(by[i] - '0')
			switch {
			case by[i] == '&':
				b.WriteString(text[at[0]:at[1]])
			case by[i] >= '1' && by[i] <= '9':
				if 2*n < len(at) && at[2*n] >= 0 {
					b.WriteString(text[at[2*n]:at[2*n+1]])
				}
			default:
				if by[i] != '\\' {
					b.WriteByte('\\')
				}
				b.WriteByte(by[i])
			}
		}
		if err := Short(b.Len()); err != nil {
			return nil, err
		}
		last = at[1]
	}
	return b.String() + text[last:], nil
}

package syntax

import (
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"graven/internal/sql/sqlstate"
)

// token is the least part of a statement that means something.
type token struct {
	kind tokenKind
	text string // of a word in lower case; of a quoted thing without its quotes and escapes
	at   int    // where it begins, in bytes
}

type tokenKind uint8

const (
	end     tokenKind = iota
	word              // a name or a key word
	quoted            // a name in double quotes
	literal           // a string
	number
	param // $1: its text is the number
	operator
	punctuation // ( ) [ ] , ; .
)

// lexer cuts a text into tokens.
type lexer struct {
	text  string
	at    int
	signs int // up to this offset, each byte is a + or - that is an operator by itself
}

const operatorChars = "+-*/<>=~!@#%^&|`?"

// next returns the next token; at the end one of kind end.
func (l *lexer) next() (token, error) {
	if err := l.skip(); err != nil {
		return token{}, err
	}
	t := token{at: l.at}
	if l.at == len(l.text) {
		return t, nil
	}
	rest := l.text[l.at:]
	switch c := rest[0]; {
	case c == '\'':
		t.kind = literal
		return l.literal(t, false)
	case (c == 'e' || c == 'E') && strings.HasPrefix(rest[1:], "'"):
		l.at++
		t.kind = literal
		return l.literal(t, true)
	case (c == 'n' || c == 'N') && strings.HasPrefix(rest[1:], "'"): // N'text' is nchar 'text'
		l.at++
		t.kind, t.text = word, "nchar"
		return t, nil
	case (c == 'u' || c == 'U' || c == 'b' || c == 'B' || c == 'x' || c == 'X') && (strings.HasPrefix(rest[1:], "'") || strings.HasPrefix(rest[1:], "&'")):
		return t, wrongAt(l.text, l.at, sqlstate.FeatureNotSupported, "a string that begins with %s is not supported", rest[:2])
	case c == '"':
		t.kind = quoted
		text, n := unquote(rest, '"')
		if n == 0 || text == "" {
			return t, l.wrong(t.at, "unterminated quoted identifier")
		}
		l.at += n
		t.text = text
		return t, nil
	case isDigit(c) || c == '.' && len(rest) > 1 && isDigit(rest[1]):
		t.kind = number
		return l.number(t)
	case c == '$':
		return l.dollar(t)
	case isLetter(c):
		n := 1
		for n < len(rest) && (isLetter(rest[n]) || isDigit(rest[n]) || rest[n] == '$') {
			n++
		}
		t.kind, t.text = word, strings.ToLower(rest[:n])
		l.at += n
		return t, nil
	case strings.HasPrefix(rest, "::") || strings.HasPrefix(rest, ":="):
		t.kind, t.text = operator, rest[:2]
		l.at += 2
		return t, nil
	case strings.IndexByte("()[],;.:", c) >= 0:
		t.kind, t.text = punctuation, rest[:1]
		l.at++
		return t, nil
	case strings.IndexByte(operatorChars, c) >= 0:
		t.kind = operator
		return l.operator(t), nil
	}
	return t, l.wrong(l.at, "syntax error at or near %q", firstRune(rest))
}

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

func isLetter(c byte) bool { return c|0x20 >= 'a' && c|0x20 <= 'z' || c == '_' || c >= 0x80 }

func firstRune(s string) string {
	_, n := utf8.DecodeRuneInString(s)
	return s[:n]
}

// wrong makes an error about a place in the text.
func (l *lexer) wrong(at int, format string, args ...any) error {
	return wrongAt(l.text, at, sqlstate.Syntax, format, args...)
}

func wrongAt(text string, at int, code, format string, args ...any) error {
	err := sqlstate.New(code, format, args...)
	err.At = utf8.RuneCountInString(text[:min(at, len(text))]) + 1
	return err
}

// skip passes over white space and comments, which may lie in each other.
func (l *lexer) skip() error {
	for l.at < len(l.text) {
		rest := l.text[l.at:]
		switch {
		case strings.IndexByte(" \t\n\r\f\v", rest[0]) >= 0:
			l.at++
		case strings.HasPrefix(rest, "--"):
			n := strings.IndexAny(rest, "\r\n")
			if n < 0 {
				n = len(rest)
			}
			l.at += n
		case strings.HasPrefix(rest, "/*"):
			depth, n := 0, 0
			for {
				switch {
				case n >= len(rest):
					return l.wrong(l.at, "unterminated /* comment")
				case strings.HasPrefix(rest[n:], "/*"):
					depth, n = depth+1, n+2
				case strings.HasPrefix(rest[n:], "*/"):
					depth, n = depth-1, n+2
				default:
					n++
				}
				if depth == 0 {
					break
				}
			}
			l.at += n
		default:
			return nil
		}
	}
	return nil
}

// Plain writes a part of a statement so that it can stand within another one, and whoever reads a dump finds the same in
// it: without comments, and with all strings between plain quotes.
func Plain(text string) string {
	var b strings.Builder
	l := &lexer{text: text}
	for {
		last := l.at
		t, err := l.next()
		if err != nil || t.kind == end {
			return strings.TrimSpace(b.String())
		}
		if space := text[last:t.at]; strings.Trim(space, " \t\n") == "" {
			b.WriteString(space)
		} else {
			b.WriteByte(' ')
		}
		if t.kind == literal {
			b.WriteString("'" + strings.ReplaceAll(t.text, "'", "''") + "'")
		} else {
			b.WriteString(text[t.at:l.at])
		}
	}
}

// unquote reads text up to its closing quote, which stands for itself where it is doubled. n is 0 if it is missing.
func unquote(s string, quote byte) (text string, n int) {
	var b strings.Builder
	for i := 1; i < len(s); i++ {
		if s[i] != quote {
			b.WriteByte(s[i])
			continue
		}
		if i+1 < len(s) && s[i+1] == quote {
			b.WriteByte(quote)
			i++
			continue
		}
		return b.String(), i + 1
	}
	return "", 0
}

// ParseName reads a name that stands in a string, as in nextval('public."S 5"'). What is not in quotes is any text without
// points and white space, in lower case.
func ParseName(text string) (n Name, err error) {
	const space = " \t\n\r\f\v"
	for rest, more := strings.Trim(text, space), true; more; {
		part, size := namePart(rest, "."+space)
		if rest = strings.TrimLeft(rest[size:], space); part == "" || rest != "" && rest[0] != '.' {
			return n, sqlstate.New(sqlstate.BadName, "invalid name syntax")
		}
		n.Schema, n.Name = n.Name, part
		rest, more = strings.CutPrefix(rest, ".")
		rest = strings.TrimLeft(rest, space)
	}
	return n, nil
}

// namePart reads a name in quotes, or up to one of the characters in ends. size is its length in text.
func namePart(text, ends string) (part string, size int) {
	if strings.HasPrefix(text, `"`) {
		return unquote(text, '"')
	}
	if size = strings.IndexAny(text, ends); size < 0 {
		size = len(text)
	}
	return strings.ToLower(text[:size]), size
}

// literal reads a string. Two with only white space and a line's end between them are one.
func (l *lexer) literal(t token, escapes bool) (token, error) {
	var parts []string
	for {
		rest := l.text[l.at:]
		var text string
		var n int
		if escapes {
			var err error
			if text, n, err = l.escaped(rest); err != nil {
				return t, err
			}
		} else {
			text, n = unquote(rest, '\'')
		}
		if n == 0 {
			return t, l.wrong(t.at, "unterminated quoted string")
		}
		parts = append(parts, text)
		l.at += n
		after := l.at
		if err := l.skip(); err != nil || l.at == len(l.text) || l.text[l.at] != '\'' || !strings.Contains(l.text[after:l.at], "\n") {
			l.at, t.text = after, strings.Join(parts, "")
			if escapes && (!utf8.ValidString(t.text) || strings.Contains(t.text, "\x00")) {
				return t, wrongAt(l.text, t.at, sqlstate.BadBytes, "invalid byte sequence for encoding \"UTF8\" in a string")
			}
			return t, nil
		}
	}
}

// escaped reads a string with escapes, E'…'.
func (l *lexer) escaped(s string) (text string, n int, err error) {
	var b strings.Builder
	for i := 1; i < len(s); i++ {
		switch {
		case s[i] == '\'' && i+1 < len(s) && s[i+1] == '\'':
			b.WriteByte('\'')
			i++
		case s[i] == '\'':
			return b.String(), i + 1, nil
		case s[i] != '\\' || i+1 == len(s):
			b.WriteByte(s[i])
		default:
			i++
			digits := 0
			base, most := rune(16), map[byte]int{'x': 2, 'u': 4, 'U': 8}[s[i]]
			if s[i] >= '0' && s[i] <= '7' {
				base, most, i = 8, 3, i-1
			}
			if most == 0 {
				b.WriteByte(unescape(s[i]))
				continue
			}
			var r rune
			for digits < most && i+1 < len(s) && digitOf(s[i+1]) < base {
				r = r*base + digitOf(s[i+1])
				i, digits = i+1, digits+1
			}
			if most > 3 && digits == most && utf16.IsSurrogate(r) {
				low, size := lowSurrogate(s[i+1:])
				if r, i = utf16.DecodeRune(r, low), i+size; r == utf8.RuneError {
					return "", 0, l.wrong(l.at+i, "invalid Unicode surrogate pair")
				}
			}
			switch {
			case most > 3 && digits != most:
				return "", 0, wrongAt(l.text, l.at+i, sqlstate.BadEscape, "invalid Unicode escape: expected \\uXXXX or \\UXXXXXXXX")
			case most > 3 && (r <= 0 || r > utf8.MaxRune):
				return "", 0, l.wrong(l.at+i, "invalid Unicode escape value")
			case digits == 0:
				b.WriteByte('x')
			case most > 3:
				b.WriteRune(r)
			default:
				b.WriteByte(byte(r))
			}
		}
	}
	return "", 0, nil
}

// lowSurrogate reads the Unicode escape at the start of s, and returns its length; 0: there is none.
func lowSurrogate(s string) (r rune, size int) {
	if size = map[string]int{`\u`: 6, `\U`: 10}[s[:min(2, len(s))]]; size == 0 || len(s) < size {
		return 0, 0
	}
	n, err := strconv.ParseUint(s[2:size], 16, 31)
	if err != nil {
		return 0, 0
	}
	return rune(n), size
}

func unescape(c byte) byte {
	switch c {
	case 'n':
		return '\n'
	case 't':
		return '\t'
	case 'r':
		return '\r'
	case 'b':
		return '\b'
	case 'f':
		return '\f'
	}
	return c
}

func digitOf(c byte) rune {
	switch {
	case isDigit(c):
		return rune(c - '0')
	case c|0x20 >= 'a' && c|0x20 <= 'f':
		return rune(c|0x20-'a') + 10
	}
	return 99
}

func (l *lexer) number(t token) (token, error) {
	rest := l.text[l.at:]
	n := 0
	digits := func() {
		for n < len(rest) && isDigit(rest[n]) {
			n++
		}
	}
	digits()
	if n < len(rest) && rest[n] == '.' && !strings.HasPrefix(rest[n:], "..") {
		n++
		digits()
	}
	if n < len(rest) && rest[n]|0x20 == 'e' {
		before := n
		if n++; n < len(rest) && (rest[n] == '+' || rest[n] == '-') {
			n++
		}
		if n == len(rest) || !isDigit(rest[n]) {
			n = before
		}
		digits()
	}
	if n < len(rest) && isLetter(rest[n]) {
		return t, l.wrong(l.at, "trailing junk after numeric literal at or near %q", rest[:n+1])
	}
	t.text = rest[:n]
	l.at += n
	return t, nil
}

// dollar reads a parameter, or a string between tags: $$…$$ or $tag$…$tag$.
func (l *lexer) dollar(t token) (token, error) {
	rest := l.text[l.at:]
	n := 1
	for n < len(rest) && isDigit(rest[n]) {
		n++
	}
	if n > 1 {
		t.kind, t.text = param, rest[1:n]
		l.at += n
		return t, nil
	}
	for n < len(rest) && (isLetter(rest[n]) || isDigit(rest[n])) {
		n++
	}
	if n < len(rest) && rest[n] == '$' {
		tag := rest[:n+1]
		text, _, whole := strings.Cut(rest[len(tag):], tag)
		if !whole {
			return t, l.wrong(t.at, "unterminated dollar-quoted string")
		}
		t.kind, t.text = literal, text
		l.at += 2*len(tag) + len(text)
		return t, nil
	}
	return t, l.wrong(t.at, "syntax error at or near \"$\"")
}

// operator reads as many operator characters as belong together: no comment begins in it, and it ends with + or -
// only if it has a character that no operator of the standard has.
func (l *lexer) operator(t token) token {
	rest := l.text[l.at:]
	if l.at < l.signs { // the run has been scanned before
		t.text = rest[:1]
		l.at++
		return t
	}
	n := 0
	for n < len(rest) && strings.IndexByte(operatorChars, rest[n]) >= 0 && !strings.HasPrefix(rest[n:], "--") && !strings.HasPrefix(rest[n:], "/*") {
		n++
	}
	if n > 1 && !strings.ContainsAny(rest[:n], "~!@#%^&|`?") {
		l.signs = l.at + n
		n = max(1, len(strings.TrimRight(rest[:n], "+-")))
	}
	t.text = rest[:n]
	l.at += n
	if t.text == "!=" {
		t.text = "<>"
	}
	return t
}

// Tokens counts the tokens of a text without keeping them, so that a caller can estimate the memory that [Parse] will
// need. It stops at the first error, and at the number of tokens at which Parse gives up.
func Tokens(text string) (n int) {
	for l := (&lexer{text: text}); n <= maxTokens; {
		n++
		if t, err := l.next(); err != nil || t.kind == end {
			break
		}
	}
	return n
}

// tokenSpace is the capacity to allocate for the tokens of a text. A long text is counted first, since a slice that
// grows leaves several times its size as garbage.
func tokenSpace(text string) int {
	if len(text) > 256<<10 {
		return Tokens(text)
	}
	return len(text)/4 + 4
}

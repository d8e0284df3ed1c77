package sqlscript

import (
	"bytes"
	"strings"
)

// untilSemicolon consumes a statement, up to a semicolon that is not in quotes or in a comment.
func (s *Scanner) untilSemicolon() error {
	word := 0        // the length of the name or number that the last byte belongs to
	name := false    // it is a name, in which $ is a letter
	escapes := false // the last token was a string with backslash escapes, which the next line may continue
	for {
		before := s.last
		c, err := s.read()
		if err != nil {
			return err
		}
		if isLetter(c) || isDigit(c) || word > 0 && (c == '.' && !name || c == '$' && name) {
			if word++; word == 1 {
				s.tokens++
				name, escapes = isLetter(c), false
			}
			continue
		}
		prefixed := word == 1 && before|0x20 == 'e'
		if word = 0; strings.IndexByte(`(),;"`, c) >= 0 {
			s.tokens++
		}
		switch {
		case s.tokens > maxTokens:
			return s.wrong("the statement has more than %d tokens; look for a missing semicolon, split the statement, or use COPY", maxTokens)
		case isSpace(c):
		case c == ';':
			return nil
		case c == '-' && s.takes('-'):
			err = s.restOfLine()
		case c == '/' && s.takes('*'):
			err = s.comment()
		case c == '\'':
			escapes = escapes || prefixed
			err = s.quoted(c, escapes)
		case c == '"':
			escapes, err = false, s.quoted(c, false)
		case c == '$':
			escapes, err = false, s.dollarQuoted()
		case c == '\\':
			if err := s.restOfLine(); err != nil {
				return err
			}
			return s.wrong("a backslash command is not supported inside a statement; end the statement with a semicolon first")
		default:
			escapes = false
		}
		if err != nil {
			return err
		}
	}
}

// quoted consumes the rest of a string or a name. A doubled quote stands for itself.
func (s *Scanner) quoted(quote byte, escapes bool) error {
	for {
		c, err := s.read()
		if escapes && c == '\\' {
			_, err = s.read()
		}
		if err != nil || c == quote && !s.takes(quote) {
			return err
		}
	}
}

// dollarQuoted consumes the rest of $tag$…$tag$, if the dollar sign that was read begins that.
func (s *Scanner) dollarQuoted() error {
	var tag []byte
	for n := 1; tag == nil; n++ {
		next, _ := s.in.Peek(n)
		switch {
		case len(next) < n:
			return nil
		case next[n-1] == '$':
			tag = bytes.Clone(next)
		case !isLetter(next[n-1]) && (n == 1 || !isDigit(next[n-1])):
			return nil
		}
	}
	// tag is the delimiter without its first dollar sign. matched counts the bytes of it that were
	// just read, and is -1 if they do not follow a dollar sign.
	for _, c := range tag {
		s.takes(c)
	}
	for matched := -1; matched < len(tag); {
		switch c, err := s.read(); {
		case err != nil:
			return err
		case matched >= 0 && c == tag[matched]:
			matched++
		case c == '$':
			matched = 0
		default:
			matched = -1
		}
	}
	return nil
}

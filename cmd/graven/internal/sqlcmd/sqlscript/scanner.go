package sqlscript

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"graven/internal/sql/syntax"
)

// MaxStatement limits the bytes of one statement, with the comments and white space before it. It
// leaves room for the largest value, 64 MiB, in hexadecimal.
const MaxStatement = 160 << 20

// maxTokens is the parser's limit. The scanner applies it too, to refuse endless text early.
const maxTokens = 2_000_000

// A Scanner splits a script into commands. It never reads past the line on which a command ends.
type Scanner struct {
	in    *bufio.Reader
	opts  Options
	line  int // of the next byte
	crlfs int // lines that have ended in CRLF
	last  byte

	// The command that is being read. Its text is kept in pieces, because one growing buffer would
	// hold several copies of it.
	begun  bool
	pieces [][]byte
	piece  []byte
	size   int
	tokens int // never more than the parser counts

	rows        *rows  // of the last COPY; nil: it had none
	dump        bool   // pg_dump wrote the script
	restriction string // the key of \restrict; empty: none is in force
	database    string // that \connect has named
	stdinTaken  bool
}

// NewScanner returns a scanner for the UTF-8 text in r.
func NewScanner(r io.Reader, o Options) *Scanner {
	return &Scanner{in: bufio.NewReaderSize(r, 64<<10), opts: o, line: 1}
}

// Pending reports whether the scanner is in the middle of a statement or of the rows of a COPY.
func (s *Scanner) Pending() bool { return s.begun || s.rows != nil && !s.rows.ended }

// Next returns the next command, or [io.EOF]. After an [*Error] it can be called again.
func (s *Scanner) Next() (Command, error) {
	if rows := s.rows; rows != nil {
		_, err := io.Copy(io.Discard, rows)
		if s.rows = nil; err != nil {
			return Command{}, err
		}
	}
	defer func() { s.begun, s.pieces, s.piece = false, nil, s.piece[:0] }()
	for s.size, s.tokens = 0, 0; ; {
		first, err := s.skipSpace()
		if errors.Is(err, io.EOF) && s.restriction != "" {
			s.restriction = ""
			return Command{}, s.wrong(`the script ends before \unrestrict, so the dump is incomplete; run pg_dump again`)
		} else if err != nil {
			return Command{}, err
		}
		c := Command{Line: s.line}
		if s.begun = true; first != '\\' {
			return s.statement(c)
		}
		if err := s.restOfLine(); err != nil {
			return c, err
		}
		if found, err := s.backslash(&c, s.text()); found || err != nil {
			return c, err
		}
	}
}

func (s *Scanner) wrong(format string, args ...any) error {
	return &Error{s.line, fmt.Errorf(format, args...)}
}

// read consumes one byte, which becomes part of the command if one has begun.
func (s *Scanner) read() (byte, error) {
	c, err := s.in.ReadByte()
	if err != nil {
		return 0, err
	}
	if s.size++; s.size > MaxStatement {
		return 0, s.wrong("the statement has more than %d bytes; look for a missing semicolon or quote", MaxStatement)
	}
	if c == '\n' {
		if s.line++; s.last == '\r' {
			s.crlfs++
		}
	}
	if s.last = c; s.begun {
		const pieceSize = 64 << 10
		if len(s.piece) == pieceSize {
			s.pieces, s.piece = append(s.pieces, s.piece), make([]byte, 0, pieceSize)
		}
		s.piece = append(s.piece, c)
	}
	return c, nil
}

// takes consumes the next byte if it is c. Any error is left for the next read.
func (s *Scanner) takes(c byte) bool {
	if next, _ := s.in.Peek(1); len(next) == 0 || next[0] != c {
		return false
	}
	_, err := s.read()
	return err == nil
}

// follows reports whether the unread input begins with prefix. It looks no further than the first difference.
func (s *Scanner) follows(prefix string) bool {
	for i := range len(prefix) {
		if next, _ := s.in.Peek(i + 1); len(next) <= i || next[i] != prefix[i] {
			return false
		}
	}
	return true
}

// text returns the command that was read, and starts on the next.
func (s *Scanner) text() string {
	var b strings.Builder
	pieces := append(s.pieces, s.piece)
	b.Grow(len(s.pieces)*len(pieces[0]) + len(s.piece))
	for _, p := range pieces {
		b.Write(p)
	}
	s.begun, s.pieces, s.piece = false, nil, s.piece[:0]
	return b.String()
}

func isSpace(c byte) bool { return c == ' ' || c >= '\t' && c <= '\r' }

func isLetter(c byte) bool { return c|0x20 >= 'a' && c|0x20 <= 'z' || c == '_' || c >= 0x80 }

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

// skipSpace passes over white space, comments and semicolons, and returns the next byte unread.
func (s *Scanner) skipSpace() (byte, error) {
	for {
		next, err := s.in.Peek(1)
		if err != nil {
			return 0, err
		}
		c := next[0]
		if c == '-' || c == '/' {
			next, _ = s.in.Peek(2)
		}
		switch line := s.line; {
		case isSpace(c) || c == ';':
			_, err = s.read()
		case string(next) == "--":
			s.dump = s.dump || s.follows("-- PostgreSQL database ")
			err = s.restOfLine()
		case string(next) == "/*":
			_ = s.takes('/') && s.takes('*')
			if err = s.comment(); errors.Is(err, io.EOF) {
				err = &Error{line, errors.New("unterminated /* comment")}
			}
		default:
			return c, nil
		}
		if err != nil {
			return 0, err
		}
	}
}

// restOfLine consumes the bytes before the next line end, or before the end of the script.
func (s *Scanner) restOfLine() error {
	for {
		next, err := s.in.Peek(1)
		if errors.Is(err, io.EOF) || err == nil && (next[0] == '\n' || next[0] == '\r') {
			return nil
		} else if err != nil {
			return err
		}
		if _, err := s.read(); err != nil {
			return err
		}
	}
}

// comment consumes the rest of a comment in /* */, with the comments inside it.
func (s *Scanner) comment() error {
	for depth := 1; depth > 0; {
		switch c, err := s.read(); {
		case err != nil:
			return err
		case c == '/' && s.takes('*'):
			depth++
		case c == '*' && s.takes('/'):
			depth--
		}
	}
	return nil
}

// wholeDatabase matches what pg_dump --create writes before it connects to the new database.
var wholeDatabase = regexp.MustCompile(`^(CREATE DATABASE |ALTER DATABASE .* OWNER TO )`)

// statement reads a statement, and the beginning of its rows if it has any.
func (s *Scanner) statement(c Command) (Command, error) {
	// At the end of the script, the parser reports an open quote or comment.
	if err := s.untilSemicolon(); err != nil && !errors.Is(err, io.EOF) {
		return c, err
	}
	c.Text = s.text()
	if s.dump && wholeDatabase.MatchString(c.Text) {
		c.Kind = Skip
	}
	if len(c.Text) < 4 || !strings.EqualFold(c.Text[:4], "copy") {
		return c, nil
	}
	return c, s.findRows(&c, !s.opts.Argument)
}

// findRows connects a COPY FROM to its rows: those that follow in the script, or standard input.
func (s *Scanner) findRows(c *Command, inline bool) error {
	st, err := c.Parse()
	if err != nil {
		return err
	}
	switch cp, ok := st.Statement.(*syntax.Copy); {
	case !ok || !cp.From:
		return nil
	case !inline && s.stdinTaken:
		return &Error{c.Line, errors.New(`only one COPY can read standard input; give the others a file with \copy`)}
	case !inline:
		s.stdinTaken = true
		return nil
	case cp.Binary:
		return &Error{c.Line, errors.New(`binary rows cannot be part of a script; load them from a file with \copy`)}
	}
	s.begun = true
	if err := s.restOfLine(); err != nil {
		return err
	}
	if rest := strings.TrimSpace(s.text()); rest != "" && !strings.HasPrefix(rest, "--") {
		return s.wrong("COPY FROM STDIN must be the last statement on its line, and its rows begin on the next")
	}
	s.takes('\r')
	s.takes('\n')
	s.rows = &rows{scanner: s, copyLine: c.Line}
	c.Data, c.DataLine = s.rows, s.line
	return nil
}

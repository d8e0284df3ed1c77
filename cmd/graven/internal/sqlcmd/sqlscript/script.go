// Package sqlscript reads SQL scripts as psql does, one command at a time.
//
// A script consists of statements that end with a semicolon, rows of COPY FROM STDIN that end with
// the line \., and backslash commands. Of those it knows \copy, and what pg_dump writes: \restrict,
// \unrestrict and \connect. A script can have any size. Only one statement is limited, by [MaxStatement].
//
// [Open] reads ahead and checks the syntax, so that a mistake in a script of ordinary size is found
// before anything runs. A [Scanner] alone does not read ahead, and suits a terminal.
//
//	script, err := sqlscript.Open(file, sqlscript.Options{})
//	for {
//		command, err := script.Next() // io.EOF after the last one
//		…
//	}
package sqlscript

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
)

// Kind says what a command asks for.
type Kind uint8

// The kinds of commands.
const (
	Statement Kind = iota // run Text
	Connect               // start a new session; Text names the database
	Skip                  // Text is about a whole database of PostgreSQL, and does not apply to a vault
)

// Command is one step of a script.
type Command struct {
	Kind Kind
	Line int // on which it begins, from 1
	Text string

	// Where the rows of a COPY are. With neither, they are on standard input or output.
	File string
	Data io.Reader // the rows that follow in the script, from line DataLine on; valid until the next command is read

	DataLine int
}

// Error is a mistake in a script.
type Error struct {
	Line int
	Err  error
}

func (e *Error) Error() string { return fmt.Sprintf("line %d: %v", e.Line, e.Err) }
func (e *Error) Unwrap() error { return e.Err }

// Parse returns the statement of a command of kind [Statement]. A syntax error is an [*Error].
func (c *Command) Parse() (syntax.Parsed, error) {
	list, err := syntax.Parse(c.Text)
	if err == nil && len(list) != 1 {
		err = sqlstate.New(sqlstate.Syntax, "expected one statement, found %d", len(list))
	}
	if err == nil {
		return list[0], nil
	}
	line := c.Line
	if bad, ok := errors.AsType[*sqlstate.Error](err); ok {
		if offset, known := offsetOf(c.Text, bad); known {
			line += strings.Count(c.Text[:offset], "\n")
		}
	}
	return syntax.Parsed{}, &Error{line, err}
}

// offsetOf finds the byte of text that a parse error is about.
func offsetOf(text string, err *sqlstate.Error) (offset int, known bool) {
	character := 0
	for offset, r := range text {
		character++
		invalid := r == 0 || r == '\uFFFD' && !strings.HasPrefix(text[offset:], "\uFFFD")
		if character == err.At || invalid && err.Code == sqlstate.BadBytes {
			return offset, true
		}
	}
	return len(strings.TrimRight(text, " \t\r\n")), err.At > 0
}

// Options say how a script is read.
type Options struct {
	// Argument: the script is a command-line argument. The rows of COPY FROM STDIN are then not part
	// of it, and its line ends are kept as they are.
	Argument bool
	// OnStdin: the script comes from standard input, so that pstdin in \copy means the script too.
	OnStdin bool
	// Inspect is called for each statement that Open reads ahead; it may be nil.
	Inspect func(syntax.Parsed)
}

// aheadData is how many bytes of COPY rows Open reads ahead.
const aheadData = 16 << 20

// Script is a [Scanner] whose beginning was checked.
type Script struct {
	scanner *Scanner
	ahead   []Command
	whole   bool
	crlf    bool
}

// Open reads and checks the beginning of a script: as much SQL as one statement may have, with at
// most 16 MiB of rows.
func Open(r io.Reader, o Options) (*Script, error) {
	s := &Script{scanner: NewScanner(r, o)}
	if err := s.readAhead(o.Inspect); err != nil {
		return nil, err
	}
	// If only some lines end in CRLF, no editor converted the file, and the carriage returns are data.
	s.crlf = !o.Argument && s.scanner.crlfs == s.scanner.line-1
	return s, nil
}

func (s *Script) readAhead(inspect func(syntax.Parsed)) error {
	tokens, size, space := 0, 0, int64(aheadData)
	for tokens <= maxTokens && size <= MaxStatement && space > 0 {
		c, err := s.scanner.Next()
		if s.whole = errors.Is(err, io.EOF); s.whole {
			return nil
		} else if err != nil {
			return err
		}
		tokens, size = tokens+max(s.scanner.tokens, 2), size+len(c.Text)
		if c.Kind == Statement {
			st, err := c.Parse()
			if err != nil {
				return err
			}
			if inspect != nil {
				inspect(st)
			}
		}
		if c.Data != nil {
			var rows bytes.Buffer
			n, err := io.CopyN(&rows, c.Data, space)
			if err != nil && !errors.Is(err, io.EOF) {
				return err
			}
			c.Data, space = io.MultiReader(&rows, c.Data), space-n
		}
		s.ahead = append(s.ahead, c)
	}
	return nil
}

// Whole reports whether Open has read and checked all of the script.
func (s *Script) Whole() bool { return s.whole }

// Next returns the next command, or [io.EOF].
func (s *Script) Next() (c Command, err error) {
	switch {
	case len(s.ahead) > 0:
		c, s.ahead[0] = s.ahead[0], Command{}
		s.ahead = s.ahead[1:]
	case s.whole:
		return c, io.EOF
	default:
		c, err = s.scanner.Next()
	}
	if s.crlf {
		c.Text = strings.ReplaceAll(c.Text, "\r\n", "\n")
	}
	return c, err
}

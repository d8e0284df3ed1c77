package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"graven/sql"
	"graven/sql/sqlstate"
	"graven/sql/syntax"
	"graven/textfile"
)

// maxScript bounds an SQL script. It leaves room for the largest value, 64 MiB, in hexadecimal.
const maxScript = 160 << 20

// script is SQL text and the statements in it.
type script struct {
	text       string
	statements []sql.Statement
	numbered   bool // errors name their line
}

// readScript reads the SQL on standard input.
func (a *app) readScript(ctx context.Context) (string, error) {
	in, err := a.input(ctx, nil, 0)
	if err != nil {
		return "", err
	}
	defer in.Close()
	text, err := readPieces(textfile.NewReader(in), maxScript)
	if err != nil {
		return "", textError("the SQL script", err)
	}
	// If only some lines end in CRLF, no editor converted the file, and the carriage returns are data.
	if bytes.Count(text, []byte("\r\n")) == bytes.Count(text, []byte("\n")) {
		text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
	}
	return string(text), nil
}

// readPieces reads at most limit bytes. It holds them only once while it reads, so refusing endless
// input takes no more memory than the limit.
func readPieces(r io.Reader, limit int) ([]byte, error) {
	var pieces [][]byte
	for total := 0; total <= limit; {
		const size = 64 << 10
		piece := bytes.NewBuffer(make([]byte, 0, size))
		n, err := piece.ReadFrom(io.LimitReader(r, size-bytes.MinRead)) // so that it never grows
		if err != nil || n == 0 {
			return bytes.Join(pieces, nil), err
		}
		pieces = append(pieces, piece.Bytes())
		total += piece.Len()
	}
	return nil, &textfile.LimitError{Limit: limit}
}

// parseScript parses all statements, so that none runs if one has a syntax error.
func parseScript(text string, fromFile bool) (*script, error) {
	s := &script{text: text, numbered: fromFile || strings.Contains(strings.TrimSpace(text), "\n")}
	var err error
	if s.statements, err = sql.Parse(text); err == nil {
		return s, nil
	}
	if bad, ok := errors.AsType[*sqlstate.Error](err); ok {
		if offset, known := offsetOf(text, bad); known {
			err = s.at(offset, err)
		}
	}
	return nil, usage("%w", err)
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

// failed adds to err the line on which statement i begins.
func (s *script) failed(i int, err error) error {
	return s.at(syntax.StatementOffset(s.text, s.statements, i), err)
}

func (s *script) at(offset int, err error) error {
	if !s.numbered {
		return err
	}
	return fmt.Errorf("line %d: %w", 1+strings.Count(s.text[:offset], "\n"), err)
}

package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
)

// LimitError reports input that is longer than its reader allows.
type LimitError struct {
	Line  int // the line that is too long, from 1; 0 if the limit is on the whole text
	Limit int // in bytes of UTF-8
}

func (e *LimitError) Error() string {
	if e.Line > 0 {
		return fmt.Sprintf("line %d has more than %d bytes", e.Line, e.Limit)
	}
	return fmt.Sprintf("the file has more than %d bytes", e.Limit)
}

// A Scanner reads text line by line, in time linear in its length. Unlike [bufio.Scanner], it never
// returns an unfinished last line after a read error.
type Scanner struct {
	in     *bufio.Reader
	limit  int
	line   []byte
	number int
	err    error
}

// NewScanner returns a scanner for r that refuses a line of more than limit bytes.
func NewScanner(r io.Reader, limit int) *Scanner {
	return &Scanner{in: bufio.NewReaderSize(NewReader(r), 16<<10), limit: limit}
}

// Scan advances to the next line, which may be blank. It returns false at the end of the text or
// after an error.
func (s *Scanner) Scan() bool {
	if s.err != nil {
		return false
	}
	// A long line is collected in pieces, because growing one buffer would hold several copies of it.
	var pieces [][]byte
	size := 0
	piece, err := s.in.ReadSlice('\n')
	for errors.Is(err, bufio.ErrBufferFull) {
		if size += len(piece); size-len("\r") > s.limit {
			return s.tooLong()
		}
		pieces = append(pieces, bytes.Clone(piece))
		piece, err = s.in.ReadSlice('\n')
	}
	if s.err = err; err != nil && (!errors.Is(err, io.EOF) || size+len(piece) == 0) {
		return false
	}
	if len(pieces) > 0 {
		piece = bytes.Join(append(pieces, piece), nil)
	}
	s.line = bytes.TrimSuffix(bytes.TrimSuffix(piece, []byte("\n")), []byte("\r"))
	if len(s.line) > s.limit {
		return s.tooLong()
	}
	s.number++
	return true
}

func (s *Scanner) tooLong() bool {
	s.err = &LimitError{Line: s.number + 1, Limit: s.limit}
	return false
}

// Bytes returns the current line without its line ending. It is valid until the next Scan.
func (s *Scanner) Bytes() []byte { return s.line }

// Line returns the number of the current line in the file, from 1.
func (s *Scanner) Line() int { return s.number }

// Err returns the error that ended the scan, or nil at the end of the text.
func (s *Scanner) Err() error {
	if errors.Is(s.err, io.EOF) {
		return nil
	}
	return s.err
}

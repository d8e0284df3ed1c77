package sqlscript

import (
	"bufio"
	"bytes"
	"errors"
	"io"
)

// rows reads the lines of a script up to \., which it leaves out.
type rows struct {
	scanner  *Scanner
	copyLine int
	rest     []byte // of the current line, in the scanner's buffer
	midLine  bool
	filled   bool // there was more than white space
	ended    bool
}

func (r *rows) Read(p []byte) (int, error) {
	for len(r.rest) == 0 {
		if r.ended {
			return 0, io.EOF
		}
		if err := r.next(); err != nil {
			r.ended, r.rest = true, nil
			return 0, err
		}
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

// next reads a line, or a piece of a long one.
func (r *rows) next() error {
	s := r.scanner
	piece, err := s.in.ReadSlice('\n')
	if err == nil {
		if s.line++; bytes.HasSuffix(piece, []byte("\r\n")) || len(piece) == 1 && r.midLine && s.last == '\r' {
			s.crlfs++
		}
	}
	if len(piece) > 0 {
		s.last = piece[len(piece)-1]
	}
	if !r.midLine && len(piece) <= 4 && string(bytes.TrimRight(piece, "\r\n")) == `\.` {
		r.ended = true
		return nil
	}
	r.rest, r.midLine = piece, errors.Is(err, bufio.ErrBufferFull)
	r.filled = r.filled || len(bytes.TrimSpace(piece)) > 0
	switch r.ended = errors.Is(err, io.EOF); {
	case r.ended && s.dump:
		return &Error{s.line, errors.New("the script ends in the rows of a COPY, so the dump is incomplete; run pg_dump again")}
	case r.ended && !r.filled:
		return &Error{r.copyLine, errors.New(`no rows follow COPY FROM STDIN; put them on the next lines and end them with \., or name a file with \copy`)}
	case r.ended:
		return &Error{s.line, errors.New(`the script ends in the rows of a COPY, so it may be incomplete; if no row is missing, put the line \. after them`)}
	case r.midLine:
		return nil
	}
	return err
}

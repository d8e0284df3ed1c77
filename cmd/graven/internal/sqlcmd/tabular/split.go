package tabular

import (
	"bufio"
	"io"
)

// maxColumns bounds the memory that a line of delimiters takes. A sheet of Excel has 16,384 columns.
const maxColumns = 1 << 15

// splitter cuts text into lines or records. LF, CRLF and CR all end a line.
type splitter struct {
	in        *bufio.Reader
	delimiter byte // 0: none
	quote     byte // 0: none
	padded    bool // spaces at the start of a value do not count
	line      int  // lines that were read
	buf       []byte
}

func (s *splitter) takes(c byte) bool {
	next, _ := s.in.Peek(1) // an error comes again with the next read
	if len(next) == 0 || next[0] != c {
		return false
	}
	_, _ = s.in.Discard(1)
	return true
}

// wholeLine reads one line without looking into it.
func (s *splitter) wholeLine() (string, error) {
	plain := splitter{in: s.in, line: s.line, buf: s.buf}
	row, err := plain.record()
	if s.line, s.buf = plain.line, plain.buf; err != nil {
		return "", err
	}
	return row.Cells[0].Text, nil
}

// record reads one record of RFC 4180. A quote that is not at the start of a value is an ordinary character.
func (s *splitter) record() (Row, error) {
	if _, err := s.in.Peek(1); err != nil {
		return Row{}, err
	}
	s.line++
	row := Row{Line: s.line}
	var ends []int
	s.buf = s.buf[:0]
	for more := true; more; {
		for s.padded && s.takes(' ') {
			continue
		}
		cell := Cell{Kind: Plain}
		if s.quote != 0 && s.takes(s.quote) {
			cell.Kind = Quoted
			if err := s.quoted(); err != nil {
				return row, err
			}
		}
		var err error
		if more, err = s.rest(cell.Kind == Quoted, len(ends)+1); err != nil {
			return row, err
		}
		if row.Cells, ends = append(row.Cells, cell), append(ends, len(s.buf)); len(ends) > maxColumns {
			return row, Errorf(row.Line, "", "the row has more than %d values", maxColumns)
		}
	}
	text, from := string(s.buf), 0
	for i, end := range ends {
		row.Cells[i].Text, from = text[from:end], end
	}
	return row, nil
}

// quoted reads a value up to its closing quote.
func (s *splitter) quoted() error {
	for start := s.line; ; {
		c, err := s.in.ReadByte()
		switch {
		case isEOF(err) || len(s.buf) > maxRow:
			return Errorf(start, "", "a quote is opened and not closed; correct it, or if quotes are ordinary characters in this file, set --quote none")
		case err != nil:
			return err
		case c == s.quote && !s.takes(c):
			return nil
		case c == '\r', c == '\n' && (len(s.buf) == 0 || s.buf[len(s.buf)-1] != '\r'):
			s.line++
		}
		s.buf = append(s.buf, c)
	}
}

// rest reads up to the end of a value, and reports whether another one follows in the record.
func (s *splitter) rest(closed bool, position int) (more bool, err error) {
	for {
		c, err := s.in.ReadByte()
		switch {
		case err == io.EOF || err == nil && c == '\n':
			return false, nil
		case err != nil:
			return false, err
		case c == '\r':
			s.takes('\n')
			return false, nil
		case c == s.delimiter && c != 0:
			return true, nil
		case closed && c != ' ':
			return false, Errorf(s.line, "", "value %d continues after its closing quote; double each quote inside a value, or set --quote none", position)
		case len(s.buf) > maxRow:
			return false, Errorf(s.line, "", "the row has more than %d bytes", maxRow)
		case !closed:
			s.buf = append(s.buf, c)
		}
	}
}

package logscan

import (
	"bufio"
	"errors"
	"io"

	"graven/internal/format/record"
)

// ErrLongLine reports that a line has more than [record.MaxLine] bytes.
var ErrLongLine = bufio.ErrBufferFull

// LineReader reads the lines of a log file, with the memory of one line.
type LineReader struct{ in *bufio.Reader }

// NewLineReader reads lines from r.
func NewLineReader(r io.Reader) LineReader {
	return LineReader{bufio.NewReaderSize(r, record.MaxLine+1)}
}

// Next returns the next line with its line feed. It is valid until the next call.
//
// At the end of the file the error is [io.EOF], and line has the bytes after the last line feed. With [ErrLongLine],
// line is the beginning of the long line, and the next call continues after it.
func (r LineReader) Next() (line []byte, err error) { return r.in.ReadSlice('\n') }

// More reports whether any byte follows.
func (r LineReader) More() (bool, error) {
	_, err := r.in.Peek(1)
	if errors.Is(err, io.EOF) {
		return false, nil
	}
	return err == nil, err
}

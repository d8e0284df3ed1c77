package textfile

import (
	"bytes"
	"errors"
	"io"
)

// blankAllowance is how many bytes of trailing blank lines may follow a text that fills its limit.
const blankAllowance = 4 << 10

// blank holds the bytes that blank lines consist of.
const blank = " \t\r\n"

// Read returns the text of r as UTF-8 in which every line ends with one line feed. It drops trailing
// blank lines, so a blank file gives no bytes. All other lines keep their numbers. Text of more than
// limit bytes is refused with a [*LimitError], without reading the rest of r and without holding much
// more than limit bytes.
func Read(r io.Reader, limit int) ([]byte, error) {
	var pieces [][]byte // growing one slice would leave several times its size to the garbage collector
	in := NewReader(r)
	buf := make([]byte, 16<<10)
	for held, size := 0, 0; ; {
		n, err := in.Read(buf[held:])
		// A carriage return at the end waits for the next read, which may bring its line feed.
		piece, waits := bytes.CutSuffix(buf[:held+n], []byte("\r"))
		piece = dropCR(piece)
		filled := len(bytes.TrimRight(piece, blank))
		if filled > 0 && size+filled >= limit || size+len(piece)-blankAllowance > limit {
			return nil, &LimitError{Limit: limit}
		}
		pieces, size = append(pieces, bytes.Clone(piece)), size+len(piece)
		if held = 0; waits {
			buf[0], held = '\r', 1
		}
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, err
		}
	}
	all := endOnce(bytes.Join(pieces, nil))
	if len(all) > limit {
		return nil, &LimitError{Limit: limit}
	}
	return all, nil
}

// Decode is the first half of [Read]: it returns the text of r as UTF-8 without a byte order mark,
// and leaves line endings as they are. Text of more than limit bytes is refused as by Read.
func Decode(r io.Reader, limit int) ([]byte, error) {
	var pieces [][]byte
	in := NewReader(r)
	buf := make([]byte, 16<<10)
	for size := 0; ; {
		n, err := in.Read(buf)
		if size += n; size > limit {
			return nil, &LimitError{Limit: limit}
		}
		pieces = append(pieces, bytes.Clone(buf[:n]))
		if errors.Is(err, io.EOF) {
			return bytes.Join(pieces, nil), nil
		} else if err != nil {
			return nil, err
		}
	}
}

// Normalize is the second half of [Read]: it ends every line of UTF-8 text with one line feed and
// drops trailing blank lines. It overwrites text.
func Normalize(text []byte) []byte {
	return endOnce(dropCR(bytes.TrimSuffix(text, []byte("\r"))))
}

// dropCR removes, in place, the carriage return before each line feed.
func dropCR(text []byte) []byte {
	out := text[:0]
	for rest, found := text, true; found; {
		var line []byte
		line, rest, found = bytes.Cut(rest, []byte("\r\n"))
		if out = append(out, line...); found {
			out = append(out, '\n')
		}
	}
	return out
}

// endOnce ends text with the line feed of its last line that is not blank.
func endOnce(text []byte) []byte {
	filled := len(bytes.TrimRight(text, blank))
	if filled == 0 {
		return nil
	}
	if i := bytes.IndexByte(text[filled:], '\n'); i >= 0 {
		return text[:filled+i+1]
	}
	return append(text, '\n')
}

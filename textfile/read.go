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
	var text blocks
	in := NewReader(r)
	buf := make([]byte, 16<<10)
	for held := 0; ; {
		n, err := in.Read(buf[held:])
		// A carriage return at the end waits for the next read, which may bring its line feed.
		piece, waits := bytes.CutSuffix(buf[:held+n], []byte("\r"))
		piece = dropCR(piece)
		filled := len(bytes.TrimRight(piece, blank))
		if filled > 0 && text.size+filled >= limit || text.size+len(piece)-blankAllowance > limit {
			return nil, &LimitError{Limit: limit}
		}
		text.add(piece)
		if held = 0; waits {
			buf[0], held = '\r', 1
		}
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, err
		}
	}
	all := endOnce(text.join())
	if len(all) > limit {
		return nil, &LimitError{Limit: limit}
	}
	return all, nil
}

// Decode is the first half of [Read]: it returns the text of r as UTF-8 without a byte order mark,
// and leaves line endings as they are. Text of more than limit bytes is refused as by Read.
func Decode(r io.Reader, limit int) ([]byte, error) {
	var text blocks
	in := NewReader(r)
	buf := make([]byte, 16<<10)
	for {
		n, err := in.Read(buf)
		if text.size+n > limit {
			return nil, &LimitError{Limit: limit}
		}
		text.add(buf[:n])
		if errors.Is(err, io.EOF) {
			return text.join(), nil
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

// blocks collects text of unknown length. Growing one slice instead would leave several times its
// size to the garbage collector.
type blocks struct {
	full [][]byte
	last []byte
	size int
}

func (b *blocks) add(p []byte) {
	const blockSize = 1 << 20
	if len(b.last)+len(p) > blockSize {
		b.full, b.last = append(b.full, b.last), make([]byte, 0, blockSize)
	}
	b.last = append(b.last, p...)
	b.size += len(p)
}

// join returns the text, with capacity for a final line feed.
func (b *blocks) join() []byte {
	text := make([]byte, 0, b.size+1)
	for _, block := range b.full {
		text = append(text, block...)
	}
	return append(text, b.last...)
}

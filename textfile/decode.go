package textfile

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"unicode/utf16"
	"unicode/utf8"
)

// ErrEncoding is wrapped by every error about text that is neither UTF-8 nor valid UTF-16 with a
// byte order mark.
var ErrEncoding = errors.New("unreadable text encoding")

// NewReader returns the text of r as UTF-8 without a byte order mark. It leaves line endings as
// they are, and does not check that input without a UTF-16 mark is valid UTF-8.
func NewReader(r io.Reader) io.Reader { return &decoder{in: bufio.NewReader(r), line: 1} }

// decoder finds the encoding on its first read.
type decoder struct {
	in      *bufio.Reader
	started bool
	order   binary.ByteOrder // of UTF-16; nil for UTF-8
	line    int              // of the next UTF-16 character
	pending []byte           // decoded, and not yet returned
	err     error            // follows pending
}

func (d *decoder) Read(p []byte) (int, error) {
	if !d.started {
		d.started = true
		d.err = d.detect()
	}
	if d.order == nil && d.err == nil {
		return d.in.Read(p)
	}
	// Once there is something to return, do not wait for a pipe to deliver more.
	for d.err == nil && len(d.pending) < len(p) && (len(d.pending) == 0 || d.in.Buffered() > 0) {
		if !d.decodeASCII() {
			d.err = d.decodeRune()
		}
	}
	if len(d.pending) == 0 {
		return 0, d.err
	}
	n := copy(p, d.pending)
	d.pending = d.pending[:copy(d.pending, d.pending[n:])]
	return n, nil
}

// detect reads the byte order mark, if there is one.
func (d *decoder) detect() error {
	head, err := d.in.Peek(4)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	mark := 0
	switch {
	case bytes.HasPrefix(head, []byte{0xff, 0xfe, 0, 0}), bytes.HasPrefix(head, []byte{0, 0, 0xfe, 0xff}):
		return fmt.Errorf("%w: the file is UTF-32; save it as UTF-8", ErrEncoding)
	case bytes.HasPrefix(head, []byte{0xef, 0xbb, 0xbf}):
		mark = 3
	case bytes.HasPrefix(head, []byte{0xff, 0xfe}):
		mark, d.order = 2, binary.LittleEndian
	case bytes.HasPrefix(head, []byte{0xfe, 0xff}):
		mark, d.order = 2, binary.BigEndian
	case len(head) == 4 && (head[0] == 0) == (head[2] == 0) && (head[1] == 0) == (head[3] == 0) && (head[0] == 0) != (head[1] == 0):
		return fmt.Errorf("%w: the file looks like UTF-16 without a byte order mark; save it as UTF-8", ErrEncoding)
	}
	_, err = d.in.Discard(mark)
	return err
}

// decodeASCII moves the ASCII characters at the start of the buffer to pending, and reports whether
// there were any. It is several times faster than decodeRune.
func (d *decoder) decodeASCII() bool {
	units, _ := d.in.Peek(d.in.Buffered()) // buffered bytes are there without a read
	low := 0
	if d.order == binary.BigEndian {
		low = 1
	}
	n := 0
	for ; n+1 < len(units) && units[n+1-low] == 0 && units[n+low] < utf8.RuneSelf; n += 2 {
		if units[n+low] == '\n' {
			d.line++
		}
		d.pending = append(d.pending, units[n+low])
	}
	_, _ = d.in.Discard(n)
	return n > 0
}

// decodeRune moves one UTF-16 character to pending.
func (d *decoder) decodeRune() error {
	r, err := d.codeUnit()
	if err != nil {
		return err
	}
	if utf16.IsSurrogate(r) {
		low, err := d.codeUnit()
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if r = utf16.DecodeRune(r, low); r == utf8.RuneError {
			return fmt.Errorf("line %d: %w: half of a UTF-16 surrogate pair", d.line, ErrEncoding)
		}
	}
	if r == '\n' {
		d.line++
	}
	d.pending = utf8.AppendRune(d.pending, r)
	return nil
}

func (d *decoder) codeUnit() (rune, error) {
	unit, err := d.in.Peek(2)
	if len(unit) == 1 && errors.Is(err, io.EOF) {
		return 0, fmt.Errorf("line %d: %w: the file ends in the middle of a UTF-16 character", d.line, ErrEncoding)
	}
	if err != nil {
		return 0, err
	}
	r := rune(d.order.Uint16(unit))
	_, err = d.in.Discard(2)
	return r, err
}

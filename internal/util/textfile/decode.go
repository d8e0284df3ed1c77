package textfile

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"
	"unicode/utf16"
	"unicode/utf8"
)

// ErrEncoding is wrapped by every error about text that is neither UTF-8 nor valid UTF-16 with a
// byte order mark.
var ErrEncoding = errors.New("unreadable text encoding")

var errBrokenUTF16 = fmt.Errorf("%w: the file is not valid UTF-16, and may be truncated", ErrEncoding)

// UTF16Order returns the byte order that the mark at the start of a file names, or nil for UTF-8. It
// refuses a file whose first four bytes have the NULs of UTF-32, or of UTF-16 without a mark.
//
// The rule also decides how a passphrase file is read, so refusing more would lock stored keys.
func UTF16Order(head []byte) (binary.ByteOrder, error) {
	switch start := string(head[:min(len(head), 4)]); {
	case start == "\xff\xfe\x00\x00", start == "\x00\x00\xfe\xff":
		return nil, fmt.Errorf("%w: the file is UTF-32; save it as UTF-8", ErrEncoding)
	case bytes.HasPrefix(head, []byte("\xff\xfe")):
		return binary.LittleEndian, nil
	case bytes.HasPrefix(head, []byte("\xfe\xff")):
		return binary.BigEndian, nil
	case bytes.HasPrefix(head, []byte(utf8Mark)):
	case len(start) == 4 && (head[0] == 0) == (head[2] == 0) && (head[1] == 0) == (head[3] == 0) && (head[0] == 0) != (head[1] == 0):
		return nil, fmt.Errorf("%w: the file looks like UTF-16 without a byte order mark; save it as UTF-8", ErrEncoding)
	}
	return nil, nil
}

const utf8Mark = "\ufeff"

// NewReader returns the text of r as UTF-8 without a byte order mark. It leaves line endings as
// they are, and does not check that input without a UTF-16 mark is valid UTF-8.
func NewReader(r io.Reader) io.Reader {
	return lazyReader(sync.OnceValue(func() io.Reader { return skipMark(r) }))
}

// lazyReader keeps NewReader from waiting for a pipe.
type lazyReader func() io.Reader

func (l lazyReader) Read(p []byte) (int, error) { return l().Read(p) }

func skipMark(r io.Reader) io.Reader {
	in := bufio.NewReader(r)
	head, err := in.Peek(4)
	if err != nil && !errors.Is(err, io.EOF) {
		return &utf16Reader{err: err}
	}
	order, err := UTF16Order(head)
	if order != nil || err != nil {
		_, _ = in.Discard(2) // the bytes are buffered
		return &utf16Reader{in: in, order: order, err: err}
	}
	if bytes.HasPrefix(head, []byte(utf8Mark)) {
		_, _ = in.Discard(len(utf8Mark))
	}
	return in
}

// utf16Reader refuses broken text. The decoder of golang.org/x/text would replace it by U+FFFD.
type utf16Reader struct {
	in    *bufio.Reader
	order binary.ByteOrder
	text  bytes.Buffer // decoded, and not yet returned
	err   error        // follows text
}

func (u *utf16Reader) Read(p []byte) (int, error) {
	// Once there is something to return, do not wait for a pipe to deliver more.
	for u.err == nil && u.text.Len() < len(p) && (u.text.Len() == 0 || u.in.Buffered() > 0) {
		u.err = u.decodeRune()
	}
	if u.text.Len() == 0 {
		return 0, u.err
	}
	return u.text.Read(p)
}

func (u *utf16Reader) decodeRune() error {
	units, err := u.in.Peek(2)
	if err == nil && utf16.IsSurrogate(rune(u.order.Uint16(units))) {
		units, err = u.in.Peek(4)
	}
	if len(units) > 0 && errors.Is(err, io.EOF) {
		return errBrokenUTF16
	} else if err != nil {
		return err
	}
	r := rune(u.order.Uint16(units))
	if len(units) == 4 {
		if r = utf16.DecodeRune(r, rune(u.order.Uint16(units[2:]))); r == utf8.RuneError {
			return errBrokenUTF16
		}
	}
	u.text.WriteRune(r)
	_, err = u.in.Discard(len(units))
	return err
}

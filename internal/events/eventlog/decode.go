package eventlog

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/gzip"

	"graven/internal/engine/base"
	"graven/internal/events/eventfiling"
	"graven/internal/format/notice"
	"graven/internal/util/textfile"
)

// ErrBinary means that an input has a format that is not text. It matches [base.ErrInvalid].
var ErrBinary = fmt.Errorf("%w", base.ErrInvalid)

// headOf returns enough of an input to tell its kind. It does not wait for more than the first line of a pipe.
func headOf(r *bufio.Reader) ([]byte, error) {
	for n := 1; ; n++ {
		head, err := r.Peek(max(n, min(r.Buffered(), eventfiling.BinarySample)))
		if errors.Is(err, io.EOF) {
			return head, nil
		}
		if err != nil || len(head) >= 10 || len(head) > 1 && bytes.ContainsAny(head, "\r\n") {
			return head, err
		}
	}
}

// Decompress undoes gzip, zstd and bzip2, and passes any other input on.
func Decompress(from io.Reader) (io.Reader, error) {
	_, arrived := from.(Arrived)
	r := bufio.NewReader(from)
	head, err := headOf(r)
	switch {
	case err != nil:
		return nil, err
	case bytes.HasPrefix(head, []byte("\x1f\x8b")):
		plain, err := gzip.NewReader(r)
		return &decompressed{plain, "gzip"}, compressionError("gzip", err)
	case bytes.HasPrefix(head, []byte(zstdMagic)) && arrived:
		plain, err := unpackZstd(r)
		return &decompressed{plain, "zstd"}, compressionError("zstd", err)
	case bytes.HasPrefix(head, []byte(zstdMagic)):
		plain, err := newZstd(r)
		return &decompressed{plain, "zstd"}, compressionError("zstd", err)
	case len(head) >= 10 && string(head[:3]) == "BZh" && string(head[4:10]) == "1AY&SY":
		return &decompressed{bzip2.NewReader(r), "bzip2"}, nil
	}
	return r, nil
}

// decompressed names the format in its errors.
type decompressed struct {
	from   io.Reader
	format string
}

func (d *decompressed) Read(p []byte) (int, error) {
	n, err := d.from.Read(p)
	if errors.Is(err, io.EOF) {
		return n, io.EOF
	}
	return n, compressionError(d.format, err)
}

func compressionError(format string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: the %s data is damaged or cut off: %v", base.ErrInvalid, format, err)
}

// Decode returns an input as it was before it was compressed or saved as UTF-16. It refuses archives and binary logs with an
// error that matches [ErrBinary].
func Decode(from io.Reader) (io.Reader, error) {
	plain, err := Decompress(from)
	if err != nil {
		return nil, err
	}
	r := bufio.NewReader(plain)
	head, err := headOf(r)
	if err != nil {
		return nil, err
	}
	if what := binaryFormat(head); what.Text != "" {
		return nil, fmt.Errorf("%w: the input is %w", ErrBinary, what)
	}
	if order, err := textfile.UTF16Order(head); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBinary, err)
	} else if order != nil { // other text is stored byte for byte
		return &decompressed{textfile.NewReader(r), "UTF-16"}, nil
	}
	return r, checkText(head)
}

// RequireText is [Decode] for an input that must be plain lines.
func RequireText(from io.Reader) (io.Reader, error) {
	r := bufio.NewReader(from)
	head, err := headOf(r)
	if err != nil {
		return nil, err
	}
	return r, checkText(head)
}

func checkText(head []byte) error {
	if eventfiling.IsBinary(head) {
		return fmt.Errorf("%w: the input is binary, as MessagePack and Protocol Buffers are; write the events as JSON or text, or store a file with %w", ErrBinary, notice.Run("graven put KEY FILE"))
	}
	return nil
}

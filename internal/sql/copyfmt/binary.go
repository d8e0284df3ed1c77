package copyfmt

import (
	"errors"
	"io"
)

// take returns the next n bytes, which are valid until the next call. short is the message for input
// that ends before them.
func (r *Reader) take(n int, short string) ([]byte, error) {
	// The buffer grows with the data that arrives, not with the length that the data claims.
	for r.buf = r.buf[:0]; len(r.buf) < n; {
		piece, err := r.in.Peek(min(n-len(r.buf), r.in.Size()))
		if errors.Is(err, io.EOF) {
			return nil, badData("%s", short)
		} else if err != nil {
			return nil, err
		}
		r.buf = append(r.buf, piece...)
		_, _ = r.in.Discard(len(piece))
	}
	return r.buf, nil
}

// integer reads a signed big-endian integer of size bytes.
func (r *Reader) integer(size int, short string) (int, error) {
	b, err := r.take(size, short)
	if err != nil {
		return 0, err
	}
	n := int(int8(b[0]))
	for _, c := range b[1:] {
		n = n<<8 | int(c)
	}
	return n, nil
}

func (r *Reader) binaryHeader() error {
	const unknown, noLength = "COPY file signature not recognized", "invalid COPY file header (missing length)"
	if b, err := r.take(len(signature), unknown); err != nil {
		return err
	} else if string(b) != signature {
		return badData(unknown)
	}
	// A reader must know the upper 16 flags, and may ignore the lower ones.
	flags, err := r.integer(4, "invalid COPY file header (missing flags)")
	switch {
	case err != nil:
		return err
	case flags&(1<<16) != 0:
		return badData("invalid COPY file header (WITH OIDS)")
	case flags>>16 != 0:
		return badData("unrecognized critical flags in COPY file header")
	}
	extension, err := r.integer(4, noLength)
	if err != nil {
		return err
	} else if extension < 0 {
		return badData(noLength)
	}
	if _, err = r.in.Discard(extension); errors.Is(err, io.EOF) {
		return badData("invalid COPY file header (wrong length)")
	}
	return err
}

func (r *Reader) binaryRow() (Row, error) {
	const short = "unexpected EOF in COPY data"
	r.line++
	row := Row{Line: r.line, Size: 2}
	if _, err := r.in.Peek(1); err != nil {
		return row, err
	}
	count, err := r.integer(2, short)
	if err != nil {
		return row, err
	}
	if count == -1 {
		if _, err := r.in.Peek(1); err != nil {
			return row, err
		}
		return row, badData("received copy data after EOF marker")
	}
	if count != len(r.opts.Columns) {
		return row, badData("row field count is %d, expected %d", count, len(r.opts.Columns))
	}
	texts, values := make([]string, count), make([]*string, count)
	for i := range values {
		size, err := r.integer(4, short)
		switch row.Size += 4; {
		case err != nil:
			return row, err
		case size == -1:
			continue
		case size < 0:
			return row, badData("invalid field size")
		case size > MaxRow-row.Size:
			return row, rowTooLong()
		}
		value, err := r.take(size, short)
		if err != nil {
			return row, err
		}
		row.Size += size
		texts[i], values[i] = string(value), &texts[i]
	}
	row.Values = values
	return row, nil
}

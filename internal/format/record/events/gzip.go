package events

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
)

// MaxRatio bounds the lines of a compressed batch, as a multiple of its value. So a small proof cannot cause much work.
const MaxRatio = 32

const (
	gzipStart = "\x1f\x8b\x08\x00" // DEFLATE, and no optional fields
	gzipFrame = 18                 // bytes of the header and the trailer
)

// GzipReader is the Reader of compress/gzip, or one that behaves like it.
type GzipReader interface {
	io.Reader
	Reset(from io.Reader) error
	Multistream(ok bool)
}

var gzipReaders = sync.Pool{New: func() any { return new(gzip.Reader) }}

// unpacker decompresses batches into one buffer.
type unpacker struct {
	reader GzipReader
	buffer []byte
}

// Lines returns the lines in the batch's value, which is the value itself unless it is compressed. They have at most [MaxBatch]
// bytes. The error matches [ErrMisfiled].
func (b *Batch) Lines(value []byte) (lines []byte, err error) {
	r := gzipReaders.Get().(*gzip.Reader)
	defer gzipReaders.Put(r)
	return (&unpacker{reader: r}).lines(b, value)
}

// lines is [Batch.Lines]. Its next call overwrites the result.
func (u *unpacker) lines(b *Batch, value []byte) (lines []byte, err error) {
	lines = value
	if b.Compress {
		lines, err = u.gunzip(value)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: its gzip is invalid: %v", ErrMisfiled, err)
	}
	if len(value) > MaxBatch || !bytes.HasSuffix(lines, []byte("\n")) {
		return nil, fmt.Errorf("%w: a batch must have 1 to %d bytes, and end with a line feed", ErrMisfiled, MaxBatch)
	}
	return lines, nil
}

// gunzip reads one member of RFC 1952, and no more bytes than its trailer announces.
func (u *unpacker) gunzip(value []byte) ([]byte, error) {
	if len(value) < gzipFrame || !bytes.HasPrefix(value, []byte(gzipStart)) {
		return nil, errors.New("expected a header without optional fields")
	}
	size := int64(binary.LittleEndian.Uint32(value[len(value)-4:]))
	if most := min(MaxBatch, MaxRatio*int64(len(value))); size > most {
		return nil, fmt.Errorf("it announces %d bytes, and may have %d", size, most)
	}
	from, r := bytes.NewReader(value), u.reader
	if err := r.Reset(from); err != nil {
		return nil, err
	}
	r.Multistream(false)
	u.buffer = slices.Grow(u.buffer[:0], int(size)+1)
	lines := u.buffer[:size+1]
	if _, err := io.ReadFull(r, lines[:size]); err != nil {
		return nil, err
	}
	if _, err := io.ReadFull(r, lines[size:]); !errors.Is(err, io.EOF) || from.Len() > 0 {
		return nil, errors.New("it does not end as its trailer says")
	}
	return lines[:size], nil
}

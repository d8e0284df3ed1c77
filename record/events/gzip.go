package events

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"
)

// MaxRatio bounds the lines of a compressed batch, as a multiple of its value. So a small proof cannot cause much work.
const MaxRatio = 32

const (
	gzipStart = "\x1f\x8b\x08\x00" // DEFLATE, and no optional fields
	gzipFrame = 18                 // bytes of the header and the trailer
)

var gzipReaders = sync.Pool{New: func() any { return new(gzip.Reader) }}

// Lines returns the lines in the batch's value, which is the value itself unless it is compressed. They have at most [MaxBatch]
// bytes. The error matches [ErrMisfiled].
func (b *Batch) Lines(value []byte) (lines []byte, err error) {
	lines = value
	if b.Compress {
		lines, err = gunzip(value)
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
func gunzip(value []byte) ([]byte, error) {
	if len(value) < gzipFrame || !bytes.HasPrefix(value, []byte(gzipStart)) {
		return nil, errors.New("expected a header without optional fields")
	}
	size := int64(binary.LittleEndian.Uint32(value[len(value)-4:]))
	if most := min(MaxBatch, MaxRatio*int64(len(value))); size > most {
		return nil, fmt.Errorf("it announces %d bytes, and may have %d", size, most)
	}
	from, r := bytes.NewReader(value), gzipReaders.Get().(*gzip.Reader)
	defer gzipReaders.Put(r)
	if err := r.Reset(from); err != nil {
		return nil, err
	}
	r.Multistream(false)
	lines := make([]byte, size+1)
	if _, err := io.ReadFull(r, lines[:size]); err != nil {
		return nil, err
	}
	if _, err := io.ReadFull(r, lines[size:]); !errors.Is(err, io.EOF) || from.Len() > 0 {
		return nil, errors.New("it does not end as its trailer says")
	}
	return lines[:size], nil
}

package eventlog

import (
	"bytes"
	"errors"
	"io"

	"github.com/klauspost/compress/zstd"
)

const (
	zstdMagic = "\x28\xb5\x2f\xfd"
	// maxWindow is the most history that an input may ask the decoder to keep.
	maxWindow = 32 << 20
	// smallZstd bounds an input that is decoded without a window, before and after decompression.
	smallZstd = 2 << 20
)

func newZstd(from io.Reader) (*zstd.Decoder, error) {
	return zstd.NewReader(from, zstd.WithDecoderConcurrency(1), // so it starts no goroutine
		zstd.WithDecoderMaxWindow(maxWindow), zstd.WithDecodeAllCapLimit(true))
}

// Arrived marks an input that is in memory, so that [Decompress] and [Decode] may read ahead in it.
type Arrived struct{ io.Reader }

// unpackZstd is for an input that has arrived. As a stream, even ten bytes would take all of the window that they declare.
func unpackZstd(from io.Reader) (io.Reader, error) {
	packed, err := io.ReadAll(io.LimitReader(from, smallZstd+1))
	if err != nil {
		return nil, err
	}
	d, err := newZstd(nil)
	if err != nil {
		return nil, err
	}
	const block = 128 << 10 // the most that one step of the decoder adds
	for room := min(8*len(packed)+2*block, smallZstd); len(packed) <= smallZstd; room = smallZstd {
		plain, err := d.DecodeAll(packed, make([]byte, 0, room))
		if err == nil {
			return bytes.NewReader(plain), nil
		}
		// The decoder has several errors for a full buffer.
		if full := errors.Is(err, zstd.ErrDecoderSizeExceeded) || len(plain)+block >= room; !full {
			return nil, err
		}
		if room == smallZstd {
			break
		}
	}
	return d, d.Reset(io.MultiReader(bytes.NewReader(packed), from))
}

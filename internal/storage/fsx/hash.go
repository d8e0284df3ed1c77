package fsx

import (
	"crypto/sha256"
	"fmt"
	"io"
	"math"
)

// WholeFile is the limit with which [Dir.Hash] reads all of a file.
const WholeFile = math.MaxInt64

// Hash returns the SHA-256 of a file's first limit bytes, or of all if it has fewer, and how many it has read. The bytes
// are also written to watch, whose error ends the reading. So watch can count them, or slow the reading down.
func (d Dir) Hash(name string, limit int64, watch io.Writer) (sum [sha256.Size]byte, n int64, err error) {
	f, err := d.Open(name)
	if err != nil {
		return sum, 0, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return sum, 0, err
	}
	size = min(size, limit)
	h, buffer := sha256.New(), make([]byte, max(1, min(size, 64<<10)))
	if n, err = io.CopyBuffer(io.MultiWriter(h, watch), io.NewSectionReader(f, 0, size), buffer); err != nil {
		return sum, n, fmt.Errorf("%s: %w", name, err)
	}
	return [sha256.Size]byte(h.Sum(nil)), n, nil
}

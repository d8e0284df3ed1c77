package vaultdir

import (
	"bytes"
	"errors"
	"io"

	"graven/internal/storage/fsx"
	"graven/internal/storage/journal"
)

// maxSpare is more than the room that is ever reserved behind the log's end.
const maxSpare = 1 << 30

// BehindEnd finds the first byte of the log behind a position that is not zero.
func BehindEnd(dir fsx.Dir, end journal.Pos) (*journal.Pos, error) {
	entries, err := dir.ReadDir("log")
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		first, ok := journal.ParseName(e.Name)
		if !ok || first < end.File {
			continue
		}
		at := journal.Pos{File: first}
		if first == end.File {
			at = end
		}
		f, err := dir.Open("log/" + e.Name)
		if err != nil {
			return nil, err
		}
		n, err := FirstNonzero(f, at.Offset)
		if err := errors.Join(err, f.Close()); err != nil {
			return nil, err
		}
		if n >= 0 {
			at.Offset = n
			return &at, nil
		}
	}
	return nil, nil
}

// FirstNonzero finds the first byte from an offset on that is not zero, or that
// is too far away to be reserved room; -1 if there is none.
func FirstNonzero(f fsx.File, from int64) (int64, error) {
	size, err := f.Size()
	if err != nil {
		return 0, err
	}
	buf := make([]byte, 256) // often the first byte decides
	for off := from; off < size; {
		if off-from > maxSpare {
			return off, nil
		}
		n, err := f.ReadAt(buf[:min(int64(len(buf)), size-off)], off)
		if i := bytes.IndexFunc(buf[:n], func(r rune) bool { return r != 0 }); i >= 0 {
			return off + int64(i), nil
		}
		if off += int64(n); err != nil && !errors.Is(err, io.EOF) {
			return 0, err
		}
		if n == 0 {
			break
		}
		if len(buf) < 64<<10 {
			buf = make([]byte, 64<<10)
		}
	}
	return -1, nil
}

package archive

import (
	"context"
	"crypto/sha256"
	"encoding"
	"encoding/hex"
	"errors"
	"hash"
	"io"
	"slices"
	"strings"

	"graven/internal/engine/base"
)

// The hash of a growing file is continued from its state, so the earlier bytes need not be read again. A state that does
// not give the file's hash only costs time.
//
// A state contains the bytes after the last full block of SHA-256. Those of an open block are part of a value, and an
// index is locked for longer than the value may be kept. So they are left out, and read back from the block's pieces.

// stateTail is the offset of those bytes in a state.
const stateTail = 4 + sha256.Size

// resumed returns the hash that has taken a growing file, or nil if the state is not that of its bytes.
func (f *file) resumed() hash.Hash {
	h := sha256.New()
	if h.(encoding.BinaryUnmarshaler).UnmarshalBinary(f.State) != nil || hex.EncodeToString(h.Sum(nil)) != f.SHA256 {
		return nil
	}
	return h
}

func (f *file) hasTail() bool {
	return strings.HasPrefix(f.Name, openFolder) && len(f.State) >= stateTail+sha256.BlockSize
}

func (f *file) dropTail() {
	if f.hasTail() {
		f.State = slices.Clone(f.State)
		clear(f.State[stateTail:][:sha256.BlockSize])
	}
}

// fetchTail undoes dropTail. It returns only errors of the bucket, and none for what is missing or damaged.
func (d folder) fetchTail(ctx context.Context, f *file) error {
	if !f.hasTail() {
		return nil
	}
	tail := f.State[stateTail:][:f.Size%sha256.BlockSize]
	for _, p := range slices.Backward(f.Parts) {
		n := min(int64(len(tail)), p.Size)
		if n == 0 {
			break
		}
		body, _, err := d.objects.Get(ctx, d.full(p.Object), p.Size-n, n)
		if err == nil {
			_, err = io.ReadFull(body, tail[int64(len(tail))-n:])
			_ = body.Close() // it was only read
		}
		if err != nil && !slices.ContainsFunc([]error{ErrNoObject, base.ErrDamaged, io.EOF, io.ErrUnexpectedEOF}, func(e error) bool { return errors.Is(err, e) }) {
			return err
		}
		tail = tail[:int64(len(tail))-n]
	}
	return nil
}

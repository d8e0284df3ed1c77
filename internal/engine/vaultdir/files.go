package vaultdir

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// ReplaceIfOther replaces a file, unless it is as it should be; nil: it goes.
func ReplaceIfOther(dir fsx.Dir, name string, text []byte) error {
	if text == nil {
		return dir.Discard(name)
	}
	if old, err := dir.ReadFile(name, MaxSetAside); err == nil && bytes.Equal(old, text) {
		return nil
	}
	return dir.Replace(name, text)
}

// SizeBelow is the length of all files below a folder. What cannot be read counts as empty.
func SizeBelow(dir fsx.Dir, folder string) (n int64) {
	entries, _ := dir.ReadDir(folder)
	for _, e := range entries {
		if e.Dir {
			n += SizeBelow(dir, folder+"/"+e.Name)
		} else if info, err := dir.Stat(folder + "/" + e.Name); err == nil {
			n += info.Size
		}
	}
	return n
}

// HashFile reads a file and returns its SHA-256 and how long it is.
func HashFile(ctx context.Context, dir fsx.Dir, name string) (id record.ID, size int64, err error) {
	f, err := dir.Open(name)
	if err != nil {
		return id, 0, err
	}
	defer f.Close()
	if size, err = f.Size(); err != nil {
		return id, 0, err
	}
	h := sha256.New()
	const step = 1 << 20
	for off := int64(0); off < size; off += step {
		if err := ctx.Err(); err != nil {
			return id, off, err
		}
		if _, err := io.Copy(h, io.NewSectionReader(f, off, min(step, size-off))); err != nil {
			return id, off, fmt.Errorf("%s: %w", name, err)
		}
	}
	return record.ID(h.Sum(nil)), size, nil
}

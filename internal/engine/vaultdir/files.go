package vaultdir

import (
	"bytes"
	"context"
	"io"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/util/iox"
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
	_ = dir.FilesBelow(folder, func(name string) {
		if info, err := dir.Stat(name); err == nil {
			n += info.Size
		}
	})
	return n
}

// HashFile reads a file and returns its SHA-256 and how long it is.
func HashFile(ctx context.Context, dir fsx.Dir, name string) (id record.ID, size int64, err error) {
	return dir.Hash(name, fsx.WholeFile, iox.ContextWriter(ctx, io.Discard))
}

// HashFirst returns the SHA-256 of a file's first bytes.
func HashFirst(ctx context.Context, dir fsx.Dir, name string, size int64) (record.ID, error) {
	id, _, err := dir.Hash(name, size, iox.ContextWriter(ctx, io.Discard))
	return id, err
}

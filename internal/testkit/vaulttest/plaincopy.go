package vaulttest

import (
	"errors"
	"io/fs"
	"testing"

	"graven/internal/storage/fsx"
)

// WritePlain makes a file and the folders that it lies in.
func WritePlain(t testing.TB, d fsx.Disk, name string, data []byte, private bool) {
	t.Helper()
	for i, r := range name {
		if r == '/' {
			if err := d.Mkdir(name[:i], false); err != nil && !errors.Is(err, fs.ErrExist) {
				t.Fatal(err)
			}
		}
	}
	if err := d.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	mode := fsx.Create
	if private {
		mode = fsx.CreatePrivate
	}
	f, err := d.Open(name, mode)
	if err == nil {
		_, err = f.WriteAt(data, 0)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
}

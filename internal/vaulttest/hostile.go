package vaulttest

import (
	"testing"

	"graven/internal/fsx"
)

// SetFile gives a file other content.
func SetFile(t testing.TB, d fsx.Disk, name string, content []byte) {
	t.Helper()
	if err := d.Remove(name); err != nil && content == nil {
		t.Fatal(err)
	}
	f, err := d.Open(name, fsx.Create)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt(content, 0); err != nil {
		t.Fatal(err)
	}
}

package main

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"
)

// TestTempDirInStore checks that temporary files which a killed process left in
// the store's directory do not stop init or check.
func TestTempDirInStore(t *testing.T) {
	store := t.TempDir()
	t.Setenv("TMPDIR", store+"/")
	t.Setenv("GRAVEN_STORE", store)
	if _, err := makeTempDir("graven-demo-"); err != nil {
		t.Fatal(err)
	}
	f, err := makeTempFile("graven-")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	mustRun(t, store, "init")
	mustRun(t, store, "check")
}

func TestTempDirMissing(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing")
	t.Setenv("TMPDIR", missing)
	_, dirErr := makeTempDir("graven-")
	_, fileErr := makeTempFile("graven-")
	for _, err := range []error{dirErr, fileErr} {
		if !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), missing+"; set TMPDIR") {
			t.Errorf("got %v, expected the directory and advice to set TMPDIR", err)
		}
	}
}

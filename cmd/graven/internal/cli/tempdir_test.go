package cli

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"
)

func TestTempDirMissing(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing")
	t.Setenv("TMPDIR", missing)
	_, dirErr := MakeTempDir("graven-")
	_, fileErr := MakeTempFile("graven-")
	for _, err := range []error{dirErr, fileErr} {
		if !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), missing+"; set TMPDIR") {
			t.Errorf("got %v, expected the directory and advice to set TMPDIR", err)
		}
	}
}

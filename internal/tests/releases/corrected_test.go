package releases_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// applyCorrections replaces the wrong answers in one folder of an archive, which is unpacked in dir.
func applyCorrections(t *testing.T, archive, folder, dir string) {
	t.Helper()
	commit := strings.TrimSuffix(strings.TrimPrefix(filepath.Base(archive), "store-"), ".tar.xz")
	files, err := filepath.Glob(filepath.Join(repository, "testdata", "corrected", commit, folder, "expected", "*"))
	must(t, err)
	for _, file := range files {
		answer, err := os.ReadFile(file)
		must(t, err)
		must(t, os.WriteFile(filepath.Join(dir, "expected", filepath.Base(file)), answer, 0o600))
	}
}

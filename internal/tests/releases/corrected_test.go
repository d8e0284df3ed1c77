package releases_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// applyCorrections replaces the wrong answers of an archive that is unpacked in dir.
func applyCorrections(t *testing.T, archive, dir string) {
	t.Helper()
	commit := strings.TrimSuffix(strings.TrimPrefix(filepath.Base(archive), "store-"), ".tar.xz")
	root := filepath.Join(repository, "testdata", "corrected", commit)
	for _, folder := range []string{"expected", "*/expected"} {
		files, err := filepath.Glob(filepath.Join(root, folder, "*"))
		must(t, err)
		for _, file := range files {
			answer, err := os.ReadFile(file)
			must(t, err)
			must(t, os.WriteFile(filepath.Join(dir, strings.TrimPrefix(file, root)), answer, 0o600))
		}
	}
}

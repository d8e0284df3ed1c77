// Package inputs tells Go's test cache about files that only a child process of a test reads.
//
// The go command reuses a result until something that the test process itself opened changes. An opened folder
// stands for the names, sizes and times of its entries.
package inputs

import (
	"io/fs"
	"path/filepath"
	"strings"
	"testing"
)

// Tree makes the test's result depend on all files below a folder, except those in hidden folders and node_modules.
func Tree(t testing.TB, folder string) {
	t.Helper()
	err := filepath.WalkDir(folder, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() || path == folder {
			return err
		}
		if strings.HasPrefix(entry.Name(), ".") || entry.Name() == "node_modules" {
			return fs.SkipDir
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

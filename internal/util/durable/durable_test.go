package durable

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestWriteFilesChangesNothingIfOneFileFails(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	both := func(text string) map[string][]byte { return map[string][]byte{"a": []byte(text), "b": []byte(text)} }
	if err := WriteFiles(dir, both("old"), nil); err != nil {
		t.Fatal(err)
	}
	full, written := errors.New("disk full"), 0
	err := WriteFiles(dir, both("new"), func(*os.File, string) error {
		if written++; written == 2 {
			return full
		}
		return nil
	})
	entries, _ := os.ReadDir(dir)
	if !errors.Is(err, full) || len(entries) != 2 {
		t.Fatalf("got %v, and the files %v", err, entries)
	}
	for _, e := range entries {
		if text, err := os.ReadFile(filepath.Join(dir, e.Name())); string(text) != "old" {
			t.Errorf("%s has %q: %v", e.Name(), text, err)
		}
	}
}

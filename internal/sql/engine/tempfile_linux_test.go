package engine

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// unlinkedFiles returns the paths under /proc of the open files that have no name.
func unlinkedFiles() (paths []string) {
	all, _ := filepath.Glob("/proc/self/fd/*") // the pattern is valid
	for _, path := range all {
		if name, _ := os.Readlink(path); strings.HasSuffix(name, " (deleted)") {
			paths = append(paths, path)
		}
	}
	return paths
}

func TestTempFileIsEncryptedAndHasNoName(t *testing.T) {
	d, err := newDisk()
	if err != nil {
		t.Fatal(err)
	}
	others := unlinkedFiles()
	f, err := (&Engine{disk: d}).TempFile()
	if err != nil {
		t.Fatal(err)
	}
	want := bytes.Repeat([]byte("s3cr3t"), maxTransfer)
	got := make([]byte, len(want)-5)
	if _, err := f.WriteAt(want, 0); err != nil {
		t.Fatal(err)
	}
	if _, err := f.ReadAt(got, 5); err != nil || !bytes.Equal(got, want[5:]) {
		t.Errorf("the file reads back as %.30q, %v", got, err)
	}
	if _, err := f.ReadAt(got, 6); err == nil {
		t.Error("a read beyond the end succeeds")
	}
	open := slices.DeleteFunc(unlinkedFiles(), func(path string) bool { return slices.Contains(others, path) })
	if len(open) != 1 {
		t.Fatalf("the open files without a name are %q", open)
	}
	if raw, err := os.ReadFile(open[0]); err != nil || len(raw) != len(want) || bytes.Contains(raw, []byte("s3cr3t")) {
		t.Errorf("the disk has %d bytes: %.30q, %v", len(raw), raw, err)
	}
	if err := f.Close(); err != nil || slices.Contains(unlinkedFiles(), open[0]) {
		t.Errorf("after Close (%v), these are open: %q", err, unlinkedFiles())
	}
}

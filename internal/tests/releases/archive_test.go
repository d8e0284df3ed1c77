package releases_test

import (
	"archive/tar"
	"bufio"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ulikunitz/xz"
)

// additions is the folder of an archive with the data that 0.1.0 could not store.
const additions = "more/"

// unpack extracts a .tar.xz archive into dir, without the archive's top-level folder and its additions.
func unpack(t *testing.T, archive, dir string) {
	t.Helper()
	unpackFolder(t, archive, "", dir)
}

func unpackFolder(t *testing.T, archive, folder, dir string) {
	t.Helper()
	file, err := os.Open(archive)
	must(t, err)
	defer file.Close()
	stream, err := xz.NewReader(bufio.NewReader(file))
	must(t, err)
	entries := tar.NewReader(stream)
	for {
		header, err := entries.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		must(t, err)
		_, name, _ := strings.Cut(header.Name, "/")
		name, inside := strings.CutPrefix(name, folder)
		added := slices.ContainsFunc([]string{additions, additionsOf030, additionsOf040, additionsOf050}, func(folder string) bool {
			return strings.HasPrefix(name, folder)
		})
		if !inside || name == "" || added {
			continue
		}
		supported := []byte{tar.TypeDir, tar.TypeReg, tar.TypeGNUSparse}
		if !filepath.IsLocal(name) || !slices.Contains(supported, header.Typeflag) {
			t.Fatalf("%s: %s is not a file or folder inside the top-level folder", archive, header.Name)
		}
		data, err := io.ReadAll(entries)
		must(t, err)
		create(t, filepath.Join(dir, name), header.FileInfo().Mode(), data)
	}
	_, err = io.Copy(io.Discard, stream) // the last checksum follows the end of the tar data
	must(t, err)
}

// copyTree copies the contents of a folder. Unlike os.CopyFS, it keeps signing keys private.
func copyTree(t *testing.T, from, to string) {
	t.Helper()
	source := os.DirFS(from)
	must(t, fs.WalkDir(source, ".", func(name string, entry fs.DirEntry, err error) error {
		must(t, err)
		info, err := entry.Info()
		must(t, err)
		var data []byte
		if !entry.IsDir() {
			data, err = fs.ReadFile(source, name)
			must(t, err)
		}
		create(t, filepath.Join(to, name), info.Mode(), data)
		return nil
	}))
}

// create writes a file or folder. Trailing zeros become a hole, because the preallocated
// write-ahead logs are most of an archive's size.
func create(t *testing.T, path string, mode fs.FileMode, data []byte) {
	t.Helper()
	if mode.IsDir() {
		must(t, os.MkdirAll(path, mode.Perm()))
		return
	}
	must(t, os.WriteFile(path, bytes.TrimRight(data, "\x00"), mode.Perm()))
	must(t, os.Truncate(path, int64(len(data))))
}

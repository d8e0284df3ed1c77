package private_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"graven/internal/util/private"
)

func TestCreatedFilesArePrivate(t *testing.T) {
	dir := t.TempDir()
	file, err := private.Create(private.Paths{}, filepath.Join(dir, "key"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	temp, err := private.CreateTemp(dir, "temp-*")
	if err != nil {
		t.Fatal(err)
	}
	defer temp.Close()
	folder := filepath.Join(dir, "a", "b")
	if err := errors.Join(private.MkdirAll(folder), private.MkdirAll(folder)); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{file.Name(), temp.Name(), folder} {
		if info, err := os.Stat(name); err != nil || private.Exposed(name, info) != 0 {
			t.Errorf("%s is not private: %v", name, err)
		}
	}
	if _, err := private.Create(private.Paths{}, file.Name()); !errors.Is(err, fs.ErrExist) {
		t.Errorf("creating a file again: got %v, expected that it exists", err)
	}
	if private.MkdirAll(file.Name()) == nil {
		t.Error("a file was taken for a folder")
	}
	if err := os.Remove(temp.Name()); err != nil {
		t.Errorf("removing the open temporary file: %v", err)
	}
}

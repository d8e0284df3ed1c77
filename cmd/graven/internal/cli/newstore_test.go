package cli

import (
	"os"
	"testing"
	"testing/fstest"

	"graven/internal/service/creator"
)

func TestStoreCreator(t *testing.T) {
	const first, second = "vaults/a/" + createdFile, "vaults/b/" + createdFile
	mark := func(text string) *fstest.MapFile { return &fstest.MapFile{Data: []byte(text)} }
	for name, c := range map[string]struct {
		files    fstest.MapFS
		expected creator.Release
	}{
		"no mark":         {fstest.MapFS{}, ""},
		"earlier release": {fstest.MapFS{first: mark("0.4.0\n")}, "0.4.0"},
		"later release":   {fstest.MapFS{first: mark("99.0.0\n")}, ""},
		"torn mark":       {fstest.MapFS{first: mark("0.4")}, ""},
		"two marks":       {fstest.MapFS{first: mark(createdText), second: mark("0.4.0\n")}, "0.4.0"},
		"cluster node":    {fstest.MapFS{first: mark("0.4.0\n"), "cluster/file": {}}, ""},
	} {
		store := t.TempDir()
		if err := os.CopyFS(store, c.files); err != nil {
			t.Fatal(err)
		}
		if actual := StoreCreator(store); actual != c.expected {
			t.Errorf("%s: the creator is %q, expected %q", name, actual, c.expected)
		}
	}
}

package data

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/files/filetree"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/local"
)

// TestImportRaces: what the walk saw is not there any more, or something else
// is, when the file is to be read. It is listed and left out; the rest goes in.
func TestImportRaces(t *testing.T) {
	dir := t.TempDir()
	path := func(name string) string { return filepath.Join(dir, name) }
	for _, name := range []string{"good", "gone", "link", "pipe", "folder", "grown", "target"} {
		if err := os.WriteFile(path(name), []byte(name), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	elsewhere := t.TempDir() // holds another file of the same name
	for _, folder := range []string{path("sub"), elsewhere} {
		err := os.MkdirAll(folder, 0o777)
		if err == nil {
			err = os.WriteFile(filepath.Join(folder, "file"), []byte(folder), 0o666)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	store, err := local.Create(t.Context(), path("store"), base.CreateOptions{}, base.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	v, err := store.Vault(t.Context(), "main")
	if err != nil {
		t.Fatal(err)
	}
	var out, talk bytes.Buffer
	a := &cli.App{Out: &out, Err: &talk, Conf: cli.Config{Store: path("store")}}
	o := filetree.ImportOptions{Skipped: func(path, why string) { a.Talk("%s: %s", path, why) }}
	if o.Store, err = os.Stat(path("store")); err != nil {
		t.Fatal(err)
	}
	scanned, err := filetree.Scan(t.Context(), dir, o)
	if err != nil {
		t.Fatal(err)
	}
	defer scanned.Close()
	for _, err := range []error{
		os.Remove(path("gone")),
		os.Remove(path("link")), os.Symlink("target", path("link")),
		os.Remove(path("pipe")), syscall.Mkfifo(path("pipe"), 0o666),
		os.Remove(path("folder")), os.Mkdir(path("folder"), 0o777),
		os.RemoveAll(path("sub")), os.Symlink(elsewhere, path("sub")),
		os.WriteFile(path("grown"), []byte("grown since"), 0o666), // fine: it did not change while it was read
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	r, err := scanned.Import(t.Context(), treeVault{a: a, v: target.Stored{Vault: v, App: a}, ctx: t.Context(), records: map[uint64]bool{}})
	if err != nil {
		t.Fatal(err)
	}
	if r.Stored != 3 || r.Skipped != 5 || r.Failed != 1 { // and the store
		t.Errorf("stored %d, skipped %d, failed %d; want 3, 5, 1\n%s", r.Stored, r.Skipped, r.Failed, &talk)
	}
	for _, want := range []string{
		"gone: it no longer exists", "link: it is no longer a regular file", "pipe: it is no longer a regular file",
		"folder: it is no longer a regular file", "store: it is the store itself",
	} {
		if !strings.Contains(talk.String(), want+"\n") {
			t.Errorf("nothing says %q:\n%s", want, &talk)
		}
	}
	if !strings.Contains(talk.String(), "sub/file") {
		t.Errorf("nothing says that sub/file was left out:\n%s", &talk)
	}
	var keys []string
	for e, err := range v.View().List(ledger.Query{}) {
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, string(e.Key))
	}
	if got := strings.Join(keys, " "); got != "good grown target" {
		t.Errorf("keys %s", got)
	}
	if strings.Count(out.String(), "\n") != 1 {
		t.Errorf("receipts %q", &out)
	}
}

func TestBadName(t *testing.T) {
	for name, bad := range map[string]bool{
		"a": false, "a/b": false, "..a": false, "a..": false, ".a": false, "...": false, "a b": false, "-": false, "\xff": false, "a\nb": false,
		strings.Repeat("x", 255): false,
		"":                       true, "/": true, "/a": true, "a/": true, "a//b": true, ".": true, "..": true, "./a": true, "../a": true, "a/..": true,
		"a/../b": true, "a/./b": true, "a\x00": true, strings.Repeat("x", 256): true, "a/" + strings.Repeat("x", 256): true,
	} {
		if why := filetree.BadName(name); (why != "") != bad {
			t.Errorf("badName(%q) = %q", name, why)
		}
	}
}

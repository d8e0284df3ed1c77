package main

import (
	"archive/zip"
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
)

// zipOfFolder archives a folder with a prefix before each name, and then adds empty entries.
func zipOfFolder(dir, prefix string, method uint16, more ...zip.FileHeader) []byte {
	var out bytes.Buffer
	w := zip.NewWriter(&out)
	cli.Must(fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err1 := os.ReadFile(filepath.Join(dir, name))
		entry, err2 := w.CreateHeader(&zip.FileHeader{Name: prefix + name, Method: method})
		cli.Must(errors.Join(err1, err2))
		_, err = entry.Write(content)
		return err
	}))
	for _, header := range more {
		_, err := w.CreateHeader(&header)
		cli.Must(err)
	}
	cli.Must(w.Close())
	return out.Bytes()
}

func TestVerifyZip(t *testing.T) {
	s, dir, file := newScratchStore(t), t.TempDir(), filepath.Join(t.TempDir(), "package.ZIP")
	s.ok("signed by both", "put", "contract")
	s.ok("", "export", dir, "--audit-package")
	key := strings.Fields(s.ok("", "key"))[0]
	verdict := s.ok("", "verify", dir, "--vkey", key)

	with := func(prefix string, names ...string) []byte {
		var more []zip.FileHeader
		for _, name := range names {
			more = append(more, zip.FileHeader{Name: name})
		}
		return zipOfFolder(dir, prefix, zip.Store, more...)
	}
	plain := with("")
	link := zip.FileHeader{Name: ".DS_Store"}
	link.SetMode(fs.ModeSymlink)
	alias := zip.FileHeader{Name: ".DS_Store", Extra: []byte("up\x0f\x00\x01....index.html")}
	deep := strings.Repeat("/a", 30_000)
	for _, c := range []struct {
		name    string
		archive []byte
		code    int
		says    string
	}{
		{"as downloaded", zipOfFolder(dir, "", zip.Deflate), cli.ExitOK, ""},
		{"from the Finder", with("case 7/", "case 7/", "case 7/files/", "__MACOSX/", "__MACOSX/case 7/._index.html"), cli.ExitOK, "ignored 1 file"},
		{"from PowerShell", with(`case\`), cli.ExitOK, ""},
		{"from bsdtar, inside the folder", with("./", "./", "./files/"), cli.ExitOK, ""},
		{"from bsdtar", with("./case/", "./case/"), cli.ExitOK, ""},
		{"a colon in the top folder", with("case 12:30/"), cli.ExitOK, ""},
		{"a colon elsewhere", with("case/", "case/._index.html:stream"), cli.ExitDamage, "lead out"},
		{"a duplicate with a dot", with("./", "index.html"), cli.ExitDamage, "twice"},
		{"a drive after a dot", with("./C:/"), cli.ExitDamage, "lead out"},
		{"a password", zipOfFolder(dir, "", zip.Store, zip.FileHeader{Name: "a", Flags: 1}), cli.ExitUsage, "unpack it"},
		{"an extra file", with("", "files/more.txt"), cli.ExitDamage, "not part of the package"},
		{"a document under __MACOSX", with("", "__MACOSX/more.txt"), cli.ExitDamage, "not part of the package"},
		{"a file next to the top folder", with("case/", "more.txt"), cli.ExitUsage, "a folder that holds everything"},
		{"a link", zipOfFolder(dir, "", zip.Store, link), cli.ExitDamage, "not part of the package"},
		{"a duplicate", with("", "index.html"), cli.ExitDamage, "twice"},
		{"a file as a folder", with("", "index.html/.DS_Store"), cli.ExitDamage, "both a file and a folder"},
		{"a parent folder", with("", `..\.DS_Store`), cli.ExitDamage, "lead out"},
		{"an absolute path", with("/"), cli.ExitDamage, "lead out"},
		{"a drive", with("C:/"), cli.ExitDamage, "lead out"},
		{"a second name", zipOfFolder(dir, "", zip.Store, alias), cli.ExitDamage, "does not match"},
		{"another name in the header", bytes.Replace(with("", "Thumbs.db"), []byte("Thumbs.db"), []byte("other.txt"), 1), cli.ExitDamage, "does not match"},
		{"unlisted entries", append(with("hidden/"), plain...), cli.ExitDamage, "does not match"},
		{"a changed value", bytes.ReplaceAll(plain, []byte("signed by both"), []byte("signed by none")), cli.ExitDamage, "contract"},
		{"incomplete", plain[:len(plain)/2], cli.ExitDamage, "not a valid zip"},
		{"too many folders", with("", strings.Fields(strings.ReplaceAll("0* 1* 2* 3* 4* 5* 6* 7* 8*", "*", deep))...), cli.ExitUsage, "raise --memory"},
	} {
		cli.Must(os.WriteFile(file, c.archive, 0o600))
		code, out, said := s.run(nil, "verify", file, "--vkey", key, "--memory", "64MiB")
		if code != c.code || !strings.Contains(said, c.says) || (out == verdict) != (code == cli.ExitOK) {
			t.Errorf("%s: exit code %d, expected %d and %q:\n%s%.500s", c.name, code, c.code, c.says, out, said)
		}
	}
}

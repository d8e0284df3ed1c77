package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"testing"
	"testing/fstest"
	"time"
)

func TestEntriesAreNormalized(t *testing.T) {
	files := fstest.MapFS{
		"bin/graven": {Data: []byte("program"), Mode: 0o700, ModTime: time.Unix(5, 0)},
		"README.md":  {Data: []byte("text"), Mode: 0o666, ModTime: time.Unix(6, 0)},
	}
	var out bytes.Buffer
	if err := writeTarball(&out, files, "top", time.Unix(1000, 0)); err != nil {
		t.Fatal(err)
	}
	uncompressed, err := gzip.NewReader(&out)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for archive := tar.NewReader(uncompressed); ; {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		content, err := io.ReadAll(archive)
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, fmt.Sprintf("%s %o %d:%d %d %q", h.Name, h.Mode, h.Uid, h.Gid, h.ModTime.Unix(), content))
	}
	want := []string{
		`top/ 755 0:0 1000 ""`,
		`top/README.md 644 0:0 1000 "text"`,
		`top/bin/ 755 0:0 1000 ""`,
		`top/bin/graven 755 0:0 1000 "program"`,
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, expected %q", got, want)
	}
}

func TestZipIsReproducible(t *testing.T) {
	var first, second bytes.Buffer
	modified := time.Unix(1_800_000_000, 0)
	if err := errors.Join(
		writeZip(&first, fstest.MapFS{"docs/a.md": {Data: []byte("text"), Mode: 0o600}}, "top", modified.In(time.FixedZone("east", 3600))),
		writeZip(&second, fstest.MapFS{"docs/a.md": {Data: []byte("text"), Mode: 0o666, ModTime: time.Unix(6, 0)}}, "top", modified.UTC()),
	); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(first.Bytes(), second.Bytes()) {
		t.Error("the archive depends on the time zone, or on the modes or times of the files")
	}
	archive, err := zip.NewReader(bytes.NewReader(first.Bytes()), int64(first.Len()))
	if err != nil {
		t.Fatal(err)
	}
	if text, err := fs.ReadFile(archive, "top/docs/a.md"); err != nil || string(text) != "text" {
		t.Errorf("got %q, %v; expected the file's text", text, err)
	}
}

func TestLinksAreRejected(t *testing.T) {
	files := fstest.MapFS{"file": {}, "link": {Data: []byte("file"), Mode: fs.ModeSymlink}}
	if err := writeTarball(io.Discard, files, "top", time.Unix(0, 0)); err == nil {
		t.Error("a symbolic link was accepted")
	}
}

package main

import (
	"archive/tar"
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

func TestLinksAreRejected(t *testing.T) {
	files := fstest.MapFS{"file": {}, "link": {Data: []byte("file"), Mode: fs.ModeSymlink}}
	if err := writeTarball(io.Discard, files, "top", time.Unix(0, 0)); err == nil {
		t.Error("a symbolic link was accepted")
	}
}

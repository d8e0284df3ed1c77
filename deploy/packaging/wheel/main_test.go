package main

import (
	"archive/zip"
	"bytes"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"
)

func project(extra string) fstest.MapFS {
	return fstest.MapFS{
		"pyproject.toml": {Data: []byte(`[project]
name = "demo"
version = "9"
readme = "README.md"
license = { text = "MIT" }
dependencies = ["a>=1", "b"]
` + extra)},
		"README.md":                  {Data: []byte("# Demo\n")},
		"src/demo/__init__.py":       {Data: []byte("abc"), Mode: 0o700, ModTime: time.Now()},
		"src/demo/py.typed":          {},
		"src/demo/.#__init__.py":     {},
		"src/demo/__pycache__/x.pyc": {},
		"tests/test_demo.py":         {},
	}
}

func TestContents(t *testing.T) {
	name, wheel, err := build(project(""), "0.2.0-dev", []byte("terms"), time.Unix(0, 0))
	if err != nil || name != "demo-0.2.0.dev0-py3-none-any.whl" {
		t.Fatalf("got %q, %v", name, err)
	}
	archive, err := zip.NewReader(bytes.NewReader(wheel), int64(len(wheel)))
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, f := range archive.File {
		names = append(names, f.Name)
		if f.Mode() != 0o644 || f.Modified.Year() != 1980 {
			t.Errorf("%s has the mode %v and the time %v", f.Name, f.Mode(), f.Modified)
		}
	}
	const info = "demo-0.2.0.dev0.dist-info/"
	if want := []string{"demo/__init__.py", "demo/py.typed", info + "LICENSE", info + "METADATA", info + "WHEEL", info + "RECORD"}; !slices.Equal(names, want) {
		t.Errorf("got %q, expected %q", names, want)
	}
	for file, want := range map[string]string{
		"METADATA": "Metadata-Version: 2.1\nName: demo\nVersion: 0.2.0.dev0\nRequires-Dist: a>=1\nRequires-Dist: b\nLicense: MIT\nDescription-Content-Type: text/markdown\n\n# Demo\n",
		"RECORD":   "demo/__init__.py,sha256=ungWv48Bz-pBQUDeXa4iI7ADYaOWF3qctBD_YfIAFa0,3\n",
	} {
		if got, err := fs.ReadFile(archive, info+file); err != nil || !strings.HasPrefix(string(got), want) {
			t.Errorf("%s: got %q, %v; expected %q", file, got, err, want)
		}
	}
}

func TestVersions(t *testing.T) {
	for release, want := range map[string]string{"0.2.0": "0.2.0", "1.0.0-rc.2": "1.0.0rc2", "1.0.0-rc2-dev": "1.0.0rc2.dev0", "v1.0.0": "", "1.0.0-beta": ""} {
		if got, err := pythonVersion(release); got != want || (err != nil) != (want == "") {
			t.Errorf("%s: got %q, %v; expected %q", release, got, err, want)
		}
	}
}

func TestUnknownMetadataIsRefused(t *testing.T) {
	for _, line := range []string{`scripts = { demo = "demo:main" }`, `keywords = ["a"]`, `description = "two\nlines"`} {
		if _, _, err := build(project(line), "0.2.0", nil, time.Unix(0, 0)); err == nil || !strings.Contains(err.Error(), "not supported") {
			t.Errorf("%s: %v", line, err)
		}
	}
}

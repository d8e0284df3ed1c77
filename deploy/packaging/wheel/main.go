// Command wheel writes a pure Python project as a reproducible wheel.
//
//	wheel UNIX_TIME VERSION PROJECT_DIR LICENSE_FILE OUT_DIR
//
// It reads pyproject.toml and the package src/NAME. It needs no Python, so that make dist does not.
// The format is https://packaging.python.org/specifications/binary-distribution-format/.
package main

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/csv"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "wheel:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 5 {
		return errors.New("usage: wheel UNIX_TIME VERSION PROJECT_DIR LICENSE_FILE OUT_DIR")
	}
	seconds, err := strconv.ParseInt(args[0], 10, 64)
	if err != nil {
		return fmt.Errorf("time %q: expected seconds since 1970", args[0])
	}
	license, err := os.ReadFile(args[3])
	if err != nil {
		return err
	}
	name, wheel, err := build(os.DirFS(args[2]), args[1], license, time.Unix(seconds, 0))
	if err != nil {
		return fmt.Errorf("%s: %w", args[2], err)
	}
	return os.WriteFile(filepath.Join(args[4], name), wheel, 0o644)
}

type file struct {
	name    string
	content []byte
}

const tag = "py3-none-any"

// build returns the wheel's file name and bytes.
func build(project fs.FS, release string, license []byte, modified time.Time) (string, []byte, error) {
	version, err := pythonVersion(release)
	if err != nil {
		return "", nil, err
	}
	name, metadata, err := readMetadata(project, version)
	if err != nil {
		return "", nil, err
	}
	source, err := fs.Sub(project, "src")
	if err != nil {
		return "", nil, err
	}
	files, err := readPackage(source, name)
	if err != nil {
		return "", nil, err
	}
	stem := name + "-" + version
	info := stem + ".dist-info/"
	files = append(files,
		file{info + "LICENSE", license},
		file{info + "METADATA", metadata},
		file{info + "WHEEL", []byte("Wheel-Version: 1.0\nGenerator: graven\nRoot-Is-Purelib: true\nTag: " + tag + "\n")})
	record, err := recordOf(files, info+"RECORD")
	if err != nil {
		return "", nil, err
	}
	wheel, err := zipped(append(files, record), modified)
	return stem + "-" + tag + ".whl", wheel, err
}

// readPackage returns the source files of a package in order, without caches and editors' files.
func readPackage(project fs.FS, dir string) (files []file, err error) {
	err = fs.WalkDir(project, dir, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || strings.HasPrefix(entry.Name(), ".") {
			return err
		}
		if ext := path.Ext(name); ext != ".py" && ext != ".pyi" && entry.Name() != "py.typed" {
			return nil
		}
		content, err := fs.ReadFile(project, name)
		files = append(files, file{name, content})
		return err
	})
	return files, err
}

// recordOf lists the files with their hashes and sizes, and itself without.
func recordOf(files []file, name string) (file, error) {
	var rows [][]string
	for _, f := range files {
		sum := sha256.Sum256(f.content)
		rows = append(rows, []string{f.name, "sha256=" + base64.RawURLEncoding.EncodeToString(sum[:]), strconv.Itoa(len(f.content))})
	}
	var text bytes.Buffer
	err := csv.NewWriter(&text).WriteAll(append(rows, []string{name, "", ""}))
	return file{name, text.Bytes()}, err
}

func zipped(files []file, modified time.Time) ([]byte, error) {
	if first := time.Date(1980, 1, 1, 0, 0, 0, 0, time.UTC); modified.Before(first) {
		modified = first // ZIP has no earlier date, and SOURCE_DATE_EPOCH is often 0
	}
	var out bytes.Buffer
	archive := zip.NewWriter(&out)
	for _, f := range files {
		header := &zip.FileHeader{Name: f.name, Method: zip.Deflate, Modified: modified.UTC()}
		header.SetMode(0o644)
		w, err := archive.CreateHeader(header)
		if err == nil {
			_, err = w.Write(f.content)
		}
		if err != nil {
			return nil, err
		}
	}
	err := archive.Close()
	return out.Bytes(), err
}

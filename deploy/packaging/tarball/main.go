// Command tarball writes a directory to standard output as a reproducible .tar.gz, or as a .zip.
//
//	tarball [-zip] UNIX_TIME DIR
//
// Entries are sorted, belong to root and all have the given modification time.
// The tar programs of macOS and the BSDs lack the options for this.
package main

import (
	"archive/tar"
	"archive/zip"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"time"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "tarball:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	write := writeTarball
	if len(args) > 0 && args[0] == "-zip" {
		write, args = writeZip, args[1:]
	}
	if len(args) != 2 {
		return errors.New("usage: tarball [-zip] UNIX_TIME DIR")
	}
	seconds, err := strconv.ParseInt(args[0], 10, 64)
	if err != nil {
		return fmt.Errorf("time %q: expected seconds since 1970", args[0])
	}
	return write(os.Stdout, os.DirFS(args[1]), filepath.Base(args[1]), time.Unix(seconds, 0))
}

// writeTarball writes files under the top-level directory top.
func writeTarball(w io.Writer, files fs.FS, top string, modified time.Time) error {
	compressed := gzip.NewWriter(w)
	archive := tar.NewWriter(compressed)
	err := walk(files, top, modified, func(header *tar.Header, content []byte) error {
		if err := archive.WriteHeader(header); err != nil {
			return err
		}
		_, err := archive.Write(content)
		return err
	})
	return errors.Join(err, archive.Close(), compressed.Close())
}

// writeZip is like writeTarball.
func writeZip(w io.Writer, files fs.FS, top string, modified time.Time) error {
	archive := zip.NewWriter(w)
	err := walk(files, top, modified, func(header *tar.Header, content []byte) error {
		// A zip file has wall-clock times, which must not depend on the builder's time zone.
		entry := &zip.FileHeader{Name: header.Name, Method: zip.Deflate, Modified: modified.UTC()}
		entry.SetMode(header.FileInfo().Mode())
		to, err := archive.CreateHeader(entry)
		if err == nil {
			_, err = to.Write(content)
		}
		return err
	})
	return errors.Join(err, archive.Close())
}

// walk calls add for each entry of the archive, in order.
func walk(files fs.FS, top string, modified time.Time, add func(header *tar.Header, content []byte) error) error {
	return fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		header := &tar.Header{Name: path.Join(top, name), Mode: 0o755, Uname: "root", Gname: "root", ModTime: modified}
		if entry.IsDir() {
			header.Name, header.Typeflag = header.Name+"/", tar.TypeDir
			return add(header, nil)
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		if !info.Mode().IsRegular() {
			return fmt.Errorf("%s is neither a regular file nor a directory", name)
		}
		if info.Mode()&0o100 == 0 {
			header.Mode = 0o644
		}
		content, err := fs.ReadFile(files, name)
		if err != nil {
			return err
		}
		header.Size = int64(len(content))
		return add(header, content)
	})
}

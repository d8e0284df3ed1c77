// Command tarball writes a directory to standard output as a reproducible .tar.gz.
//
//	tarball UNIX_TIME DIR
//
// Entries are sorted, belong to root and all have the given modification time.
// The tar programs of macOS and the BSDs lack the options for this.
package main

import (
	"archive/tar"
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
	if len(args) != 2 {
		return errors.New("usage: tarball UNIX_TIME DIR")
	}
	seconds, err := strconv.ParseInt(args[0], 10, 64)
	if err != nil {
		return fmt.Errorf("time %q: expected seconds since 1970", args[0])
	}
	return writeTarball(os.Stdout, os.DirFS(args[1]), filepath.Base(args[1]), time.Unix(seconds, 0))
}

// writeTarball writes files under the top-level directory top.
func writeTarball(w io.Writer, files fs.FS, top string, modified time.Time) error {
	compressed := gzip.NewWriter(w)
	archive := tar.NewWriter(compressed)
	err := fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		header := &tar.Header{Name: path.Join(top, name), Mode: 0o755, Uname: "root", Gname: "root", ModTime: modified}
		if entry.IsDir() {
			header.Name, header.Typeflag = header.Name+"/", tar.TypeDir
			return archive.WriteHeader(header)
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
		if err := archive.WriteHeader(header); err != nil {
			return err
		}
		_, err = archive.Write(content)
		return err
	})
	return errors.Join(err, archive.Close(), compressed.Close())
}

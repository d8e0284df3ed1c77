// Package manyfiles opens regular files with fewer system calls than package os, for jobs with very many small ones.
package manyfiles

import (
	"io/fs"
	"os"
	"path/filepath"
)

// Create makes a file that must not exist, and opens it for writing.
func Create(name string) (*os.File, error) {
	return os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL|openFlags, 0o666)
}

// Dir is like [os.DirFS]. It is safe for concurrent use.
type Dir struct {
	fs.ReadLinkFS
	path string
}

// NewDir returns the files below a folder.
func NewDir(path string) *Dir { return &Dir{os.DirFS(path).(fs.ReadLinkFS), path} }

// Open implements [fs.FS].
func (d *Dir) Open(name string) (fs.File, error) {
	local, err := filepath.Localize(name)
	if err != nil || d.path == "" || openFlags == 0 {
		return d.ReadLinkFS.Open(name)
	}
	file, err := os.OpenFile(d.path+string(filepath.Separator)+local, os.O_RDONLY|openFlags, 0)
	if err != nil {
		return d.ReadLinkFS.Open(name) // it waits for a lease, and words the error
	}
	return file, nil
}

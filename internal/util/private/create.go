package private

import (
	"io/fs"
	"os"
)

// Dir is a folder in which names are created. An [*os.Root] is one.
type Dir interface {
	OpenFile(name string, flag int, perm fs.FileMode) (*os.File, error)
	Mkdir(name string, perm fs.FileMode) error
}

// Paths is the [Dir] whose names are the paths of the operating system.
type Paths struct{}

// OpenFile is [os.OpenFile].
func (Paths) OpenFile(name string, flag int, perm fs.FileMode) (*os.File, error) {
	return os.OpenFile(name, flag, perm)
}

// Mkdir is [os.Mkdir].
func (Paths) Mkdir(name string, perm fs.FileMode) error { return os.Mkdir(name, perm) }

// Create creates a file that is private from its first moment, and opens it for reading and writing. The error matches
// [fs.ErrExist] if the name is taken.
func Create(dir Dir, name string) (*os.File, error) { return create(dir, name) }

// CreateTemp is [os.CreateTemp] for a private file that can be removed while it is open. The pattern has no "*",
// except perhaps at its end.
func CreateTemp(dir, pattern string) (*os.File, error) { return createTemp(dir, pattern) }

// Mkdir creates a private folder. Other users cannot reach what is later created in it.
func Mkdir(dir Dir, name string) error { return mkdir(dir, name) }

// MkdirAll is [os.MkdirAll] for a private folder. A folder that exists is left as it is.
func MkdirAll(path string) error { return mkdirAll(path) }

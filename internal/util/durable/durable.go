// Package durable writes small private files so that they survive a crash. Package client uses it, so it
// must stay free of large dependencies.
package durable

import (
	"errors"
	"os"
	"path/filepath"

	"graven/internal/util/oserr"
	"graven/internal/util/private"
)

// WriteFiles creates or replaces files in dir, and syncs them and dir. It writes all of them under other names before it
// renames any, so that a full disk changes nothing. A crash leaves each file old or new, and perhaps temporary files.
//
// The files are private. If adjust is not nil, it is called for each open file with its final path.
func WriteFiles(dir string, files map[string][]byte, adjust func(f *os.File, path string) error) error {
	temps := map[string]string{}
	defer func() {
		for _, temp := range temps {
			_ = os.Remove(temp) // it is gone if it was renamed
		}
	}()
	for name, content := range files {
		f, err := private.CreateTemp(dir, "."+name+"-*")
		if err != nil {
			return err
		}
		path := filepath.Join(dir, name)
		temps[path] = f.Name()
		if _, err = f.Write(content); err == nil && adjust != nil {
			err = adjust(f, path)
		}
		if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
			return err
		}
	}
	for path, temp := range temps {
		if err := oserr.RetryRename(func() error { return os.Rename(temp, path) }); err != nil {
			return err
		}
	}
	folder, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(Sync(folder), folder.Close())
}

// SyncPath makes a file or a folder durable.
func SyncPath(name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	return errors.Join(Sync(f), f.Close())
}

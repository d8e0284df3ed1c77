package filetree

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"graven/cmd/graven/internal/files/treemeta"
	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/util/iox"
	"graven/internal/util/platform"
	"graven/internal/util/replace"
)

// makeRoom prepares a name in f for something of the given kind, or says why it cannot be used.
//
// Something of another type may be in the way, typically from an earlier export. If the metadata
// describes the name, a file or link gives way, as any file of the same name does. Otherwise a file
// gives way only if the vault holds its bytes. A folder gives way only if that is true of all its files.
func (ex *exporter) makeRoom(f *folder, name string, kind treemeta.Kind, described bool) error {
	if err := f.names.Check(name); err != nil {
		if c, ok := errors.AsType[*replace.CollisionError](err); ok && c.Other != "" {
			return fmt.Errorf("this disk does not distinguish %q from %q, which is already there", f.stem+name, f.stem+c.Other)
		}
		return err
	}
	info, err := f.root.Lstat(name)
	if err != nil {
		return nil // it is free, or creating it will say what is wrong
	}
	regular, isLink := info.Mode().IsRegular(), info.Mode()&fs.ModeSymlink != 0
	shown := strings.TrimPrefix(f.stem, ex.o.Prefix) + name
	switch {
	case kind == treemeta.File && regular, kind == treemeta.Dir && info.IsDir():
		return nil
	case kind != treemeta.Dir && info.IsDir():
		return ex.removeFolder(f, name, described)
	case kind != treemeta.Dir && described && (regular || isLink):
		return nil // the rename replaces it
	case kind != treemeta.Dir:
		return errTaken
	case described && (regular || isLink), regular && ex.obsolete(f.root, name, f.stem+name, 0):
		return f.root.Remove(name)
	case isLink:
		return fmt.Errorf("%s is a symbolic link", shown)
	}
	return fmt.Errorf("its folder cannot be created, because %s exists and is not a folder; move it away and export again", shown)
}

var errTaken = errors.New("its name is taken by something that is not a regular file")

// removeFolder removes a folder that has become a file or link, unless that would lose data.
func (ex *exporter) removeFolder(f *folder, name string, described bool) error {
	var paths, folders []string
	var visit func(at string) error
	visit = func(at string) error {
		info, err := f.root.Lstat(at)
		if err != nil {
			return err
		}
		paths = append(paths, at)
		if !info.IsDir() {
			if described && info.Mode()&fs.ModeSymlink != 0 || info.Mode().IsRegular() && ex.obsolete(f.root, at, f.stem+at, f.entries[name].seq) {
				return nil
			}
			return fmt.Errorf("%w: the folder holds %s, which export will not remove; move it away and export again", errTaken, filepath.Join(f.path, at))
		}
		if err := ex.checkProtected(filepath.Join(f.path, at), f.stem+at); err != nil {
			return err
		}
		folders = append(folders, at)
		dir, err := f.root.OpenFile(at, os.O_RDONLY|platform.OnlyDirectory, 0)
		if err != nil {
			return err
		}
		children, err := dir.Readdirnames(-1)
		err = errors.Join(err, dir.Close(), ex.ctx.Err())
		for i := 0; i < len(children) && err == nil; i++ {
			err = visit(path.Join(at, children[i]))
		}
		return err
	}
	if err := visit(name); err != nil {
		return err
	}
	if !described && len(paths) == len(folders) {
		return errTaken // nothing shows that an export made this folder
	}
	for _, at := range folders {
		_ = f.root.Chmod(at, 0o700) // it may have been restored read-only; Remove reports what matters
	}
	// Only what was examined is removed. A file that has appeared since makes this fail.
	for _, at := range slices.Backward(paths) {
		if err := f.root.Remove(at); err != nil {
			return err
		}
	}
	return nil
}

// obsolete reports whether a file holds a version of key that does not belong in this export: the key
// is absent, or was replaced by record replacedAt.
func (ex *exporter) obsolete(dir *os.Root, name, key string, replacedAt uint64) bool {
	if e, err := ex.source.Get([]byte(key)); err == nil && e.Seq >= replacedAt || err != nil && !errors.Is(err, base.ErrNotFound) {
		return false
	}
	in, err := dir.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return false
	}
	defer in.Close()
	h := sha256.New()
	size, err := io.Copy(iox.ContextWriter(ex.ctx, h), in)
	if err != nil {
		return false
	}
	return ex.source.EverHeld([]byte(key), record.ID(h.Sum(nil)), uint64(size))
}

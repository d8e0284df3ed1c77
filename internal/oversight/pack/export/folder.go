package export

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"sync"

	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/layout"
	"graven/internal/util/durable"
	"graven/internal/util/filename"
	"graven/internal/util/manyfiles"
	"graven/internal/util/oserr"
	"graven/internal/util/private"
)

// Folder is a [Sink] that writes to a directory. The files wait in a hidden folder until [Folder.Commit], so the
// directory never holds a report without the rest of its package.
type Folder struct {
	dir     string
	staging string // empty after Commit
	inside  bool   // dir existed, so staging is in it: dir may be a mount point, or have its own permissions
	early   writeBack

	mu   sync.Mutex // tasks create files concurrently
	made map[string]bool
	open map[*folderFile]bool
}

// CreateFolder prepares a directory, which must be empty or not exist; otherwise the error wraps [fs.ErrExist]. Only
// the current user can enter a directory that it makes, because a package holds decrypted values.
func CreateFolder(dir string) (*Folder, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	f := &Folder{dir: dir, made: map[string]bool{".": true}, open: map[*folderFile]bool{}}
	if f.inside, err = existsEmpty(dir); err != nil {
		return nil, err
	}
	parent := dir
	if !f.inside {
		parent = filepath.Dir(dir)
	}
	if f.inside {
		err = private.Folder(dir)
	} else {
		err = os.MkdirAll(parent, 0o777)
	}
	if err != nil {
		return nil, err
	}
	f.staging = filepath.Join(parent, ".graven-partial-"+rand.Text()[:8])
	if err := private.Mkdir(private.Paths{}, f.staging); err != nil {
		return nil, err
	}
	return f, nil
}

// Sub prepares a folder inside f for one of several packages. Commit it before f, which moves them all into place.
func (f *Folder) Sub(name string) (*Folder, error) {
	if !filepath.IsLocal(name) {
		return nil, &fs.PathError{Op: "mkdir", Path: name, Err: fs.ErrInvalid}
	}
	return CreateFolder(filepath.Join(f.staging, name))
}

func existsEmpty(dir string) (bool, error) {
	if _, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if info, err := os.Stat(dir); err != nil {
		return false, err
	} else if !info.IsDir() {
		return false, fmt.Errorf("%s: %w, and is not a folder", dir, fs.ErrExist)
	}
	d, err := os.Open(dir)
	if err != nil {
		return false, err
	}
	defer d.Close()
	names, err := d.Readdirnames(1)
	if len(names) > 0 {
		return false, fmt.Errorf("%s: %w: the folder holds %q; an audit package needs a new or empty folder", dir, fs.ErrExist, names[0])
	}
	if err != io.EOF {
		return false, err
	}
	return true, nil
}

// Create implements [Sink]. It refuses a name that was used before.
func (f *Folder) Create(name string, _ int64) (io.WriteCloser, error) {
	if !filepath.IsLocal(name) {
		return nil, &fs.PathError{Op: "create", Path: name, Err: fs.ErrInvalid}
	}
	if err := filename.Check(name); err != nil {
		return nil, err
	}
	if err := f.makeFolder(path.Dir(name)); err != nil {
		return nil, err
	}
	file, err := manyfiles.Create(filepath.Join(f.staging, name))
	if err != nil {
		return nil, err
	}
	f.early.add(f.staging)
	w := &folderFile{file, f}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.open[w] = true
	return w, nil
}

func (f *Folder) makeFolder(name string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.made[name] {
		return nil
	}
	err := os.MkdirAll(filepath.Join(f.staging, name), 0o777)
	f.made[name] = err == nil
	return err
}

type folderFile struct {
	*os.File
	folder *Folder
}

func (w *folderFile) Close() error {
	w.folder.mu.Lock()
	delete(w.folder.open, w)
	w.folder.mu.Unlock()
	return w.File.Close()
}

// FS returns the files that were written so far, for a verification before [Folder.Commit].
func (f *Folder) FS() fs.FS { return manyfiles.NewDir(f.staging) }

// DropProofs keeps only the values, their evidence, the trail and the list of what is left out. The folder is then no
// package, and no longer names the other keys and rows of the selected transactions.
func (f *Folder) DropProofs() (err error) {
	for _, name := range []string{"proofs", "pages", layout.Checkpoint, layout.Page, layout.Readme, layout.Sums, pack.ReportFile} {
		err = errors.Join(err, os.RemoveAll(filepath.Join(f.staging, name)))
	}
	return err
}

// Commit makes the files durable and moves them into place.
func (f *Folder) Commit() error {
	if err := errors.Join(f.early.wait(), syncTree(f.staging)); err != nil {
		return err
	}
	parent := filepath.Dir(f.staging)
	var err error
	if f.inside {
		err = f.moveUp()
	} else {
		err = rename(f.staging, f.dir) // the commit point: a crash before it leaves only the hidden folder
	}
	if err != nil {
		return err
	}
	f.staging = ""
	return durable.SyncPath(parent)
}

// moveUp moves the few top entries into the existing directory, the report last. After an error it moves them back.
func (f *Folder) moveUp() error {
	entries, err := os.ReadDir(f.staging)
	if err != nil {
		return err
	}
	var names []string
	for _, e := range entries {
		if e.Name() != pack.ReportFile {
			names = append(names, e.Name())
		}
	}
	if len(names) < len(entries) {
		names = append(names, pack.ReportFile)
	}
	for i, name := range names {
		to := filepath.Join(f.dir, name)
		if _, err = os.Lstat(to); err == nil {
			err = fmt.Errorf("%s: %w", to, fs.ErrExist)
		} else {
			err = rename(filepath.Join(f.staging, name), to)
		}
		if err != nil {
			for _, moved := range slices.Backward(names[:i]) {
				err = errors.Join(err, rename(filepath.Join(f.dir, moved), filepath.Join(f.staging, moved)))
			}
			return err
		}
	}
	return os.Remove(f.staging)
}

// Abort removes what was written. After [Folder.Commit] it does nothing, so defer it.
func (f *Folder) Abort() error {
	for w := range f.open {
		_ = w.Close() // it is removed next
	}
	if f.staging == "" {
		return nil
	}
	err := os.RemoveAll(f.staging)
	_ = f.early.wait() // nothing needs to be durable
	return err
}

func rename(from, to string) error {
	return oserr.RetryRename(func() error { return os.Rename(from, to) })
}

// syncTree makes a folder durable. A large one is synced with its whole file system where that is possible, because
// a sync for each of a million files would take hours.
func syncTree(dir string) error {
	const few = 100
	var names []string
	err := filepath.WalkDir(dir, func(name string, _ fs.DirEntry, err error) error {
		if names = append(names, name); err == nil && len(names) > few {
			return fs.SkipAll
		}
		return err
	})
	if err != nil {
		return err
	}
	if len(names) > few {
		return durable.SyncAll(dir)
	}
	for _, name := range names {
		if err := durable.SyncPath(name); err != nil {
			return err
		}
	}
	return nil
}

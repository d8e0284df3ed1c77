package backupset

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/storage/fsx"
)

// Writer is a folder that a backup of several vaults is being written to.
type Writer struct {
	*Folder
	// Extended is true if the folder had no list before.
	Extended bool

	lock io.Closer
}

// Begin locks a folder and adds vaults of a store to its list. names[0] goes to the top if no vault is
// there yet. all names every vault of the store. A folder that holds anything but a backup of this store
// is refused unchanged, with [base.ErrNotEmpty], [base.ErrConflict] or [base.ErrDamaged].
func Begin(s Store, dir string, names, all []string) (_ *Writer, err error) {
	f, err := Open(dir)
	if err != nil {
		return nil, err
	}
	w := &Writer{Folder: f}
	if err := w.begin(s, names, all); err != nil {
		if errors.Is(err, fsx.ErrNoSpace) && !errors.Is(err, base.ErrFull) {
			err = fmt.Errorf("%w: %w", base.ErrFull, err)
		}
		return nil, errors.Join(fmt.Errorf("%s: %w", dir, err), w.Close())
	}
	return w, nil
}

func (w *Writer) begin(s Store, names, all []string) (err error) {
	if _, err := w.plan(s, names, all); err != nil {
		return err // before anything is written
	}
	if len(w.List) == 0 {
		if err := markUnfinished(s, w.disk); err != nil {
			return err
		}
	}
	if err := w.mkdir(".", Others); err != nil {
		return err
	}
	if w.lock, err = w.disk.Lock(Others+"/.lock", "another graven backup"); err != nil {
		return err
	}
	if err := w.load(); err != nil { // another backup may have changed it before the lock
		return err
	}
	list, err := w.plan(s, names, all)
	if err != nil {
		return err
	}
	if err := w.files().Sweep("."); err != nil {
		return err
	}
	// A crash before this line leaves the earlier backup. After it, a restore reports each new vault as
	// missing until its backup is complete.
	if stored, _ := w.readList(); !slices.Equal(stored, list) {
		if err := w.files().Replace(ListFile, list.Text()); err != nil {
			return err
		}
	}
	w.Extended, w.List = len(w.List) == 0, list
	for _, name := range names {
		if path := list.Path(name); path != "." {
			if err := w.mkdir(Others, path); err != nil {
				return err
			}
		}
	}
	return nil
}

// plan returns the new list. A vault that the store no longer has stays in it while its backup exists.
func (w *Writer) plan(s Store, names, all []string) (List, error) {
	owner, known := w.Owner(s, all)
	if !known && !slices.ContainsFunc(w.List, func(name string) bool {
		id := s.Identify(name).ID
		return id != "" && id == identify(fsx.Under(w.disk, w.List.Path(name))).ID
	}) {
		top := w.top()
		return nil, fmt.Errorf("%w: the target holds a backup of vault %s (%s), which this store does not have; choose another directory", base.ErrConflict, top.ID, top.Name)
	}
	switch {
	case len(w.List) > 0:
		kept := slices.DeleteFunc(slices.Clone(w.List), func(name string) bool {
			_, err := w.disk.Stat(w.List.Path(name) + "/backup.txt")
			return errors.Is(err, fs.ErrNotExist) && !slices.Contains(all, name)
		})
		return NewList(w.List[0], append(kept, names...)...), nil
	case owner != "":
		return NewList(owner, names...), nil
	}
	return NewList(names[0], names...), nil
}

// mkdir makes a folder in parent durably, unless it exists.
func (w *Writer) mkdir(parent, path string) error {
	if err := w.disk.Mkdir(path, false); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return w.disk.SyncDir(parent)
}

// Undo removes the list and the empty folders that Begin added to the backup of a single vault. Call it
// only if Extended is true and no other vault was written.
func (w *Writer) Undo() error {
	errs := []error{w.files().Discard(ListFile)}
	for _, name := range w.List[1:] {
		errs = append(errs, w.disk.Remove(w.List.Path(name)))
	}
	return errors.Join(append(errs, w.disk.Remove(Others+"/.lock"), w.disk.Remove(Others))...)
}

// Close releases the lock and the folder.
func (w *Writer) Close() error {
	var err error
	if w.lock != nil {
		err = w.lock.Close()
	}
	return errors.Join(err, w.Folder.Close())
}

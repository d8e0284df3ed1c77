package backupset

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"graven/internal/format/record/retention"
	"graven/internal/storage/fsx"
)

// Removal says that a vault of a backup was removed from its store later. Nothing in it is verified.
type Removal struct {
	ID  string
	Seq uint64 // of the record; 0 for a mirror that lacked it
}

// Tombstones returns what is left of a removed vault, or nil, as [store.Store.Tombstone] does.
type Tombstones func(name string) (*retention.End, error)

// RemovalPrefix and a vault's name are the path of its [Removal]. No vault's name begins with an underscore.
const RemovalPrefix = Others + "/_removed-"

const removalLine = "graven-removed 1 %s %d\n"

// Text returns the contents of the file.
func (r Removal) Text() []byte { return fmt.Appendf(nil, removalLine, r.ID, r.Seq) }

// ReadRemoval reads what [Removal.Text] returns.
func ReadRemoval(file io.Reader) (*Removal, error) {
	var r Removal
	if _, err := fmt.Fscanf(io.LimitReader(file, 256), removalLine, &r.ID, &r.Seq); err != nil {
		return nil, fmt.Errorf("the note of its removal cannot be read: %w", err)
	}
	return &r, nil
}

// Removal returns the note of a vault's removal, or nil.
func (f *Folder) Removal(name string) (*Removal, error) {
	file, err := f.files().Open(RemovalPrefix + name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer file.Close()
	return ReadRemoval(io.NewSectionReader(file, 0, 256))
}

// WithoutRemoved returns the vaults of the list that have no note of their removal. A restored store has no tombstones of the others.
func (f *Folder) WithoutRemoved() List {
	return slices.DeleteFunc(slices.Clone(f.List), func(name string) bool {
		noted, _ := f.Removal(name) // an unreadable note is written again
		return noted != nil
	})
}

// NoteRemovals writes a note for each vault of the list that is not among present, and has a tombstone. A note about a
// present vault came from another copy of the store, and is deleted.
func (w *Writer) NoteRemovals(present []string, tombstone Tombstones) error {
	files := fsx.NewDir(w.disk, fsx.Rules{{Pattern: RemovalPrefix + "*", Verbs: fsx.Replace | fsx.Discard}})
	for _, name := range present {
		if noted, _ := files.Exists(RemovalPrefix + name); noted {
			if err := files.Discard(RemovalPrefix + name); err != nil {
				return err
			}
		}
	}
	return w.WithoutRemoved().EachRemoved(present, tombstone, func(name string, r Removal) error {
		return files.Replace(RemovalPrefix+name, r.Text())
	})
}

// EachRemoved calls note for each vault of the list that is not among present, and has a tombstone.
func (l List) EachRemoved(present []string, tombstone Tombstones, note func(name string, r Removal) error) error {
	var errs []error
	for _, name := range l {
		if slices.Contains(present, name) {
			continue
		}
		end, err := tombstone(name)
		if err == nil && end != nil {
			err = note(name, Removal{end.ID, end.Removed})
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("noting whether vault %q was removed: %w", name, err))
		}
	}
	return errors.Join(errs...)
}

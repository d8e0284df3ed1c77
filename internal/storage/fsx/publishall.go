package fsx

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"
)

// syncedTogether is how many files PublishAll writes before it syncs the first of them. A
// journaling file system then commits their allocations together, instead of once for each file.
const syncedTogether = 16

// PublishAll publishes many files and syncs each folder once, at the end. Names
// that are taken are left alone and returned, in the order of items; they are
// no error, and need not be durable (see Sync). After an error any of the items
// may be there, each whole.
func (d Dir) PublishAll(items []Item) (taken []string, err error) {
	var folders []string
	for some := range slices.Chunk(items, syncedTogether) {
		drafts := d.draftAll(some)
		for i := range drafts {
			drafts[i].sync()
		}
		for i := range drafts {
			folder, _ := split(drafts[i].name)
			switch failed := drafts[i].publish(d); {
			case errors.Is(failed, fs.ErrExist):
				taken = append(taken, some[i].Name)
			case failed != nil:
				err = cmp.Or(err, failed)
			case !slices.Contains(folders, folder):
				folders = append(folders, folder)
			}
		}
		if err != nil {
			return taken, err
		}
	}
	for _, folder := range folders {
		if err := d.syncFolder(folder); err != nil {
			return taken, err
		}
	}
	return taken, nil
}

// draft is a file on its way to its name.
type draft struct {
	name    string
	temp    string // empty if none was reserved
	release func() // of temp
	file    File   // nil if it is not open
	err     error  // why it will not be published
}

// draftAll writes items to temporary files. It stops after the first one that fails for another
// reason than that its name is taken.
func (d Dir) draftAll(items []Item) []draft {
	drafts := make([]draft, len(items))
	for i, item := range items {
		t := &drafts[i]
		if t.err = t.write(d, item); t.err != nil && !errors.Is(t.err, fs.ErrExist) {
			return drafts[:i+1]
		}
	}
	return drafts
}

func (t *draft) write(d Dir, item Item) (err error) {
	if t.name, err = d.allow(Publish, item.Name); err != nil {
		return err
	}
	if err := d.vacant(t.name); err != nil {
		return err
	}
	folder, _ := split(t.name)
	if err := d.makeFolder(folder); err != nil {
		return err
	}
	t.temp, t.release = d.book.temp(t.name)
	file, err := d.createTemp(t.temp, d.createMode(t.name))
	if err != nil {
		return err
	}
	t.file = file
	if err := fillWith(item.Data)(file); err != nil {
		return err
	}
	return startWriteback(file)
}

// sync makes the temporary file durable, and closes it.
func (t *draft) sync() {
	if t.file == nil {
		return
	}
	if t.err == nil {
		t.err = t.file.Sync()
	}
	t.err = errors.Join(t.err, t.file.Close())
}

// publish gives a synced file its name. A crash before that leaves only a temporary file.
func (t *draft) publish(d Dir) error {
	if t.temp == "" {
		return t.err
	}
	defer t.release()
	if t.err != nil {
		_ = d.disk.Remove(t.temp) // best effort; the next Publish removes it too
		return t.err
	}
	return d.nameTemp(t.temp, t.name)
}

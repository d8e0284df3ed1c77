package image

import (
	"errors"
	"io"
	"io/fs"

	"graven/internal/storage/fsx"
)

// maxOwnerBytes is how much of a lock file an error quotes.
const maxOwnerBytes = 1024

// Lock implements fsx.Disk. Locks exclude users of this Disk; [OpenFile] excludes other processes.
func (d *Disk) Lock(name, text string) (io.Closer, error) { return d.lock(name, text, true) }

// LockShared implements fsx.Disk.
func (d *Disk) LockShared(name string) (io.Closer, error) { return d.lock(name, "", false) }

func (d *Disk) lock(name, text string, exclusive bool) (io.Closer, error) {
	if err := fsx.CheckEntry("lock", name); err != nil {
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if exclusive && d.readOnly {
		return nil, named("lock", name, fsx.ErrReadOnly)
	}
	e, err := d.findEntry(name)
	if err != nil {
		return nil, named("lock", name, err)
	}
	n, err := d.findFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		n, err = d.create(name, false, false)
	}
	if err != nil {
		return nil, named("lock", name, err)
	}
	if e.folder.lockers < 0 || exclusive && e.folder.lockers > 0 {
		owner := make([]byte, min(n.size, maxOwnerBytes))
		_ = d.read(n, owner, 0) // the text is only a hint
		return nil, &fsx.LockedError{Name: name, Owner: string(owner)}
	}
	if exclusive {
		e.folder.lockers = -1
		d.writers++
		d.setOwner(n, text)
	} else {
		e.folder.lockers++
	}
	return &lock{disk: d, folder: e.folder, file: n}, nil
}

// setOwner replaces the text of a lock file if it can. A full image must still be lockable.
func (d *Disk) setOwner(n *node, text string) {
	if d.writable() == nil && d.truncate(n, 0) == nil {
		_ = d.write(n, []byte(text), 0)
	}
}

type lock struct {
	disk         *Disk
	folder, file *node
	closed       bool
}

func (l *lock) Close() error {
	l.disk.mu.Lock()
	defer l.disk.mu.Unlock()
	if l.closed {
		return fs.ErrClosed
	}
	l.closed = true
	if l.folder.lockers > 0 {
		l.folder.lockers--
		return nil
	}
	l.folder.lockers = 0
	l.disk.writers--
	l.disk.setOwner(l.file, "")
	return nil
}

package image

import (
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"graven/internal/storage/fsx"
)

// named adds the call and the name to an error. A nil error stays nil.
func named(op, name string, err error) error {
	if err == nil {
		return nil
	}
	return &fs.PathError{Op: op, Path: name, Err: err}
}

func nameCost(name string) int64 { return nameRecordSize + int64(len(name)) }

// find returns the node of a checked name.
func (d *Disk) find(name string) (*node, error) {
	if d.closed {
		return nil, fs.ErrClosed
	}
	n := d.root
	if name == "." {
		return n, nil
	}
	for part := range strings.SplitSeq(name, "/") {
		if !n.isFolder() {
			return nil, fsx.ErrNotFolder
		}
		if n = n.children[part]; n == nil {
			return nil, fs.ErrNotExist
		}
	}
	return n, nil
}

func (d *Disk) findFolder(name string) (*node, error) {
	n, err := d.find(name)
	if err == nil && !n.isFolder() {
		return nil, fsx.ErrNotFolder
	}
	return n, err
}

func (d *Disk) findFile(name string) (*node, error) {
	n, err := d.find(name)
	if err == nil && n.isFolder() {
		return nil, fsx.ErrNotRegular
	}
	return n, err
}

// findEntry returns the place of a checked name in its folder.
func (d *Disk) findEntry(name string) (entry, error) {
	base := path.Base(name)
	if len(base) > maxNameBytes {
		return entry{}, fmt.Errorf("%w: the name has %d bytes, and the limit is %d", fs.ErrInvalid, len(base), maxNameBytes)
	}
	folder, err := d.findFolder(path.Dir(name))
	return entry{folder, strings.Clone(base)}, err
}

// vacantEntry is findEntry for a name that must not exist.
func (d *Disk) vacantEntry(name string) (entry, error) {
	e, err := d.findEntry(name)
	if err == nil && (name == "." || e.node() != nil) {
		err = fs.ErrExist
	}
	return e, err
}

// link gives a node a name that is vacant.
func (d *Disk) link(e entry, n *node) {
	e.folder.children[e.name] = n
	d.changedNames[e] = true
	d.treeBytes += nameCost(e.name)
	if n.links++; n.links == 1 {
		d.treeBytes += nodeRecordSize
		d.touch(n, 0)
	}
}

// unlink removes a name that exists.
func (d *Disk) unlink(e entry) {
	n := e.node()
	delete(e.folder.children, e.name)
	d.changedNames[e] = true
	d.treeBytes -= nameCost(e.name)
	if n.links--; n.links == 0 {
		d.treeBytes -= nodeRecordSize
		delete(d.changedNodes, n)
		d.collect(n)
	}
}

// collect frees the blocks of a node that has neither a name nor an open handle.
func (d *Disk) collect(n *node) {
	if n.links == 0 && n.handles == 0 {
		d.freed = append(d.freed, n.extents.cut(0)...)
	}
}

// create makes an empty file or folder.
func (d *Disk) create(name string, folder, private bool) (*node, error) {
	if err := d.writable(); err != nil {
		return nil, err
	}
	e, err := d.vacantEntry(name)
	if err != nil {
		return nil, err
	}
	if err := d.makeRoom(0, nodeRecordSize+nameCost(e.name)); err != nil {
		return nil, err
	}
	d.lastID++
	n := &node{id: d.lastID}
	if folder {
		n = newFolder(d.lastID)
	}
	n.private = private
	d.link(e, n)
	return n, nil
}

// change checks the names of a call, and runs it with the lock held.
func (d *Disk) change(op string, call func() error, names ...string) error {
	for _, name := range names {
		if err := fsx.CheckEntry(op, name); err != nil {
			return err
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	err := d.writable()
	if err == nil {
		err = call()
	}
	return named(op, strings.Join(names, " to "), err)
}

// Open implements fsx.Disk.
func (d *Disk) Open(name string, mode fsx.Mode) (fsx.File, error) {
	if err := fsx.CheckName("open", name); err != nil {
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	var n *node
	var err error
	switch {
	case mode == fsx.Create || mode == fsx.CreatePrivate:
		n, err = d.create(name, false, mode == fsx.CreatePrivate)
	case mode == fsx.ReadWrite && d.readOnly:
		err = fsx.ErrReadOnly
	case mode == fsx.ReadWrite || mode == fsx.Read:
		n, err = d.findFile(name)
	default:
		err = fs.ErrInvalid
	}
	if err != nil {
		return nil, named("open", name, err)
	}
	n.handles++
	return &file{disk: d, node: n, name: name, writable: mode != fsx.Read}, nil
}

// Mkdir implements fsx.Disk.
func (d *Disk) Mkdir(name string, private bool) error {
	return d.change("mkdir", func() error {
		_, err := d.create(name, true, private)
		return err
	}, name)
}

// Link implements fsx.Disk.
func (d *Disk) Link(old, new string) error {
	return d.change("link", func() error {
		n, err := d.findFile(old)
		if err != nil {
			return err
		}
		to, err := d.vacantEntry(new)
		if err != nil {
			return err
		}
		if err := d.makeRoom(0, nameCost(to.name)); err != nil {
			return err
		}
		d.link(to, n)
		return nil
	}, old, new)
}

// Rename implements fsx.Disk.
func (d *Disk) Rename(old, new string) error {
	return d.change("rename", func() error {
		from, err := d.findEntry(old)
		if err != nil {
			return err
		}
		to, err := d.findEntry(new)
		if err != nil {
			return err
		}
		n, target := from.node(), to.node()
		switch {
		case n == nil:
			return fs.ErrNotExist
		case target != nil && target.isFolder():
			return fs.ErrExist
		case n.isFolder() && strings.HasPrefix(new, old+"/"):
			return fs.ErrInvalid
		case n == target:
			return nil // two names of one file; POSIX keeps both
		case n.isFolder() && target != nil:
			return fsx.ErrNotFolder
		case target != nil:
			d.unlink(to)
		default:
			if err := d.makeRoom(0, nameCost(to.name)-nameCost(from.name)); err != nil {
				return err
			}
		}
		d.link(to, n)
		d.unlink(from)
		return nil
	}, old, new)
}

// Remove implements fsx.Disk.
func (d *Disk) Remove(name string) error {
	return d.change("remove", func() error {
		e, err := d.findEntry(name)
		switch {
		case err != nil:
			return err
		case e.node() == nil:
			return fs.ErrNotExist
		case len(e.node().children) > 0:
			return fsx.ErrNotEmpty
		}
		d.unlink(e)
		return nil
	}, name)
}

// ReadDir implements fsx.Disk.
func (d *Disk) ReadDir(name string) ([]fsx.Entry, error) {
	if err := fsx.CheckName("readdir", name); err != nil {
		return nil, err
	}
	d.mu.RLock()
	defer d.mu.RUnlock()
	folder, err := d.findFolder(name)
	if err != nil {
		return nil, named("readdir", name, err)
	}
	list := make([]fsx.Entry, 0, len(folder.children))
	for _, child := range slices.Sorted(maps.Keys(folder.children)) {
		isFolder := folder.children[child].isFolder()
		list = append(list, fsx.Entry{Name: child, Dir: isFolder, Regular: !isFolder})
	}
	return list, nil
}

// Stat implements fsx.Disk.
func (d *Disk) Stat(name string) (fsx.Info, error) {
	if err := fsx.CheckName("stat", name); err != nil {
		return fsx.Info{}, err
	}
	d.mu.RLock()
	defer d.mu.RUnlock()
	n, err := d.find(name)
	if err != nil {
		return fsx.Info{}, named("stat", name, err)
	}
	return fsx.Info{Size: n.size, Dir: n.isFolder(), Regular: !n.isFolder(), Private: n.private}, nil
}

// SyncDir implements fsx.Disk. It makes the names in all folders durable.
func (d *Disk) SyncDir(name string) error {
	if err := fsx.CheckName("syncdir", name); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	_, err := d.findFolder(name)
	if err == nil && len(d.changedNames) > 0 {
		err = d.commit()
	}
	return named("syncdir", name, err)
}

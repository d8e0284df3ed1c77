// This program keeps a store in memory, on a graven.Disk of its own. It uses only the public API.
package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"graven"
)

// disk maps each name to a file or a folder. Nothing survives the process, so syncing does nothing.
type disk struct {
	mu      sync.Mutex
	names   map[string]*node
	full    bool
	owner   *string // of the exclusive lock
	sharers int
}

// node is a folder or a file. Several names can lead to one file.
type node struct {
	disk         *disk
	dir, private bool
	data         []byte
}

func newDisk() *disk { return &disk{names: map[string]*node{".": {dir: true}}} }

func (d *disk) add(name string, n *node) error {
	if parent := d.names[path.Dir(name)]; parent == nil || !parent.dir {
		return fs.ErrNotExist
	}
	if d.names[name] != nil {
		return fs.ErrExist
	}
	d.names[name] = n
	return nil
}

// below returns the names of all that a folder contains, at any depth, in order.
func (d *disk) below(folder string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(d.names)), func(name string) bool {
		return name == "." || folder != "." && !strings.HasPrefix(name, folder+"/")
	})
}

func (d *disk) Open(name string, mode graven.OpenMode) (graven.File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if mode == graven.OpenCreate || mode == graven.OpenCreatePrivate {
		if err := d.add(name, &node{disk: d, private: mode == graven.OpenCreatePrivate}); err != nil {
			return nil, err
		}
	}
	switch n := d.names[name]; {
	case n == nil:
		return nil, fs.ErrNotExist
	case n.dir:
		return nil, graven.ErrNotRegular
	default:
		return n, nil
	}
}

func (d *disk) Link(from, to string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.names[from] == nil {
		return fs.ErrNotExist
	}
	return d.add(to, d.names[from])
}

func (d *disk) Rename(from, to string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	n := d.names[from]
	if n == nil {
		return fs.ErrNotExist
	}
	if old := d.names[to]; old != nil && !old.dir && !n.dir {
		delete(d.names, to)
	}
	if err := d.add(to, n); err != nil {
		return err
	}
	for _, name := range d.below(from) {
		d.names[to+name[len(from):]] = d.names[name]
		delete(d.names, name)
	}
	delete(d.names, from)
	return nil
}

func (d *disk) Remove(name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.names[name] == nil {
		return fs.ErrNotExist
	}
	if len(d.below(name)) > 0 {
		return fmt.Errorf("folder %s is not empty", name)
	}
	delete(d.names, name)
	return nil
}

func (d *disk) Mkdir(name string, private bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.add(name, &node{dir: true, private: private})
}

func (d *disk) ReadDir(folder string) (entries []graven.DirEntry, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.names[folder] == nil {
		return nil, fs.ErrNotExist
	}
	for _, name := range d.below(folder) {
		if n := d.names[name]; path.Dir(name) == folder {
			entries = append(entries, graven.DirEntry{Name: path.Base(name), Dir: n.dir, Regular: !n.dir})
		}
	}
	return entries, nil
}

func (d *disk) Stat(name string) (graven.FileInfo, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	n := d.names[name]
	if n == nil {
		return graven.FileInfo{}, fs.ErrNotExist
	}
	return graven.FileInfo{Size: int64(len(n.data)), Dir: n.dir, Regular: !n.dir, Private: n.private}, nil
}

func (d *disk) SyncDir(name string) error {
	_, err := d.Stat(name)
	return err
}

func (d *disk) Lock(name, text string) (io.Closer, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.owner != nil || d.sharers > 0 {
		return nil, d.locked(name)
	}
	d.owner = &text
	return &lock{disk: d, release: sync.OnceFunc(func() { d.owner = nil })}, nil
}

func (d *disk) LockShared(name string) (io.Closer, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.owner != nil {
		return nil, d.locked(name)
	}
	d.sharers++
	return &lock{disk: d, release: sync.OnceFunc(func() { d.sharers-- })}, nil
}

func (d *disk) locked(name string) error {
	err := &graven.LockedError{Name: name}
	if d.owner != nil {
		err.Owner = *d.owner
	}
	return err
}

func (d *disk) setFull(full bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.full = full
}

type lock struct {
	disk    *disk
	release func()
}

func (l *lock) Close() error {
	l.disk.mu.Lock()
	defer l.disk.mu.Unlock()
	l.release()
	return nil
}

func (n *node) ReadAt(p []byte, off int64) (int, error) {
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	if len(p) == 0 {
		return 0, nil
	}
	return bytes.NewReader(n.data).ReadAt(p, off)
}

func (n *node) WriteAt(p []byte, off int64) (int, error) {
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	n.resize(max(len(n.data), int(off)+len(p)))
	return copy(n.data[off:], p), nil
}

func (n *node) Truncate(size int64) error {
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	n.resize(int(size))
	return nil
}

func (n *node) resize(size int) {
	n.data = append(n.data, make([]byte, max(0, size-len(n.data)))...)[:size]
}

func (n *node) Size() (int64, error) {
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	return int64(len(n.data)), nil
}

// Reserve is where a disk says that it is full: the store reserves space before it writes a group.
func (n *node) Reserve(_, _ int64) error {
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	if n.disk.full {
		return graven.ErrNoSpace
	}
	return nil
}

func (n *node) Sync() error  { return nil }
func (n *node) Close() error { return nil }

func main() {
	ctx := context.Background()
	memory := newDisk()
	host := graven.Host{Disk: memory, Now: time.Now, After: time.After, Rand: rand.Reader, Owner: "example"}

	store := must(graven.Create(ctx, host, graven.CreateOptions{}, graven.Options{}))
	vault := must(store.Vault(ctx, "main"))
	must(put(ctx, vault, "large", bytes.Repeat([]byte("abc"), 1_000_000)))
	_, err := graven.Open(ctx, host, graven.Options{})
	fmt.Println("a second open is refused:", errors.Is(err, graven.ErrLocked))
	must(0, store.Close())

	store = must(graven.Open(ctx, host, graven.Options{}))
	vault = must(store.Vault(ctx, "main"))
	view := vault.View()
	value := must(view.Value(must(view.Get([]byte("large")))))
	fmt.Println("read", len(must(value.Bytes())), "bytes after reopening")

	memory.setFull(true)
	_, err = put(ctx, vault, "small", []byte("value"))
	fmt.Println("a full disk refuses the write:", errors.Is(err, graven.ErrFull))
	memory.setFull(false)
	fmt.Println("the next write is record", must(put(ctx, vault, "small", []byte("value"))).Seq)

	fmt.Println("damaged:", must(store.Check(ctx, "main", graven.CheckOptions{})).Damaged())
	must(0, store.Close())
}

func put(ctx context.Context, vault *graven.Vault, key string, value []byte) (*graven.Receipt, error) {
	content, err := vault.StageBytes(ctx, value, "")
	if err != nil {
		return nil, err
	}
	defer content.Discard()
	tx := &graven.Tx{}
	tx.Put([]byte(key), content, graven.PutOptions{})
	return vault.Commit(ctx, tx)
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

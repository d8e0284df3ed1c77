package host

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"unicode"

	"graven/internal/envelope/port"
	"graven/internal/storage/fsx"
	"graven/internal/storage/journal"
	"graven/internal/storage/keeper"
)

const lockName = "lock"

// fixed are the prefixes of names in a vault that a guest cannot change, although the keeper's
// worker can: keys, what disposals, restores and mirrors record, and the script that people run.
var fixed = []string{
	"meta/keys/", "blocks/disposed/", "meta/host/restored", "meta/host/mirror", "meta/host/incoming", "meta/host/fork/",
	"README.txt", "rescue.sh",
}

// guard is a store's disk as a guest may use it. Only its syncs are safe for concurrent use.
type guard struct {
	disk   fsx.Disk
	owner  bool               // the guest holds the exclusive lock
	files  map[*file]struct{} // those that are open for writing
	newest map[string]string  // the last file in each log folder, once it was listed under the lock
	recent []string           // the blocks that were sealed last, the newest first; only a shortcut
}

func newGuard(disk fsx.Disk) *guard {
	return &guard{disk: disk, files: map[*file]struct{}{}, newest: map[string]string{}}
}

func denied(op, name, why string) error {
	return fmt.Errorf("%s %q: %w: %s", op, name, port.ErrDenied, why)
}

// The reasons that several refusals share.
const (
	noRule = "no rule allows this change"
	noLock = "the guest does not hold the store's lock"
)

// visible reports whether a name exists for the guest. Only one spelling of each name does, because
// some file systems ignore case or normalize Unicode.
func visible(name string) bool {
	n, ok := keeper.ParseName(name)
	if !ok {
		return name == "." || name == lockName || name == "vaults"
	}
	if strings.HasPrefix(n.Rest, "meta/keys/") && !strings.HasPrefix(n.Rest+"/", "meta/keys/pub/") {
		return false
	}
	return n.Rest == "README.txt" || !strings.ContainsFunc(n.Rest, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < '0' || r > '9') && !strings.ContainsRune("./_-", r)
	})
}

// changeable parses a name that the guest is about to change.
func (g *guard) changeable(op, name string) (keeper.Name, error) {
	n, ok := keeper.ParseName(name)
	if !ok || n.Rest == "" || !visible(name) || isFixed(n) {
		return n, denied(op, name, noRule)
	}
	if !g.owner {
		return n, denied(op, name, noLock)
	}
	return n, nil
}

// isFixed leaves out temporary names, because recovery removes those that a crash has left.
func isFixed(n keeper.Name) bool {
	return !isTemporary(n) && slices.ContainsFunc(fixed, func(prefix string) bool { return strings.HasPrefix(n.Rest, prefix) })
}

func isTemporary(n keeper.Name) bool { return strings.HasPrefix(path.Base(n.Rest), ".new-") }

func isLog(n keeper.Name) bool { return strings.HasPrefix(n.Rest, "log/log-") }

func isOpenBlock(n keeper.Name) bool {
	return strings.HasPrefix(n.Rest, "blocks/open/") && strings.HasSuffix(n.Rest, ".blk")
}

func (g *guard) Open(name string, mode fsx.Mode) (fsx.File, error) {
	if mode == fsx.Read {
		if !visible(name) {
			return nil, fs.ErrNotExist
		}
		return g.disk.Open(name, mode)
	}
	n, err := g.changeable("open", name)
	if err != nil {
		return nil, err
	}
	if err := g.mayOpen(n, mode != fsx.ReadWrite); err != nil {
		return nil, err
	}
	raw, err := g.disk.Open(name, mode)
	if isLog(n) {
		delete(g.newest, path.Dir(name)) // also after an error, which may have left the file
	}
	if err != nil {
		return nil, err
	}
	f := &file{File: raw, guard: g, name: n}
	if isOpenBlock(n) {
		if f.finished, err = g.isPublished(n, raw); err != nil {
			return nil, errors.Join(err, raw.Close())
		}
	}
	g.files[f] = struct{}{}
	return f, nil
}

// mayOpen decides on opening a file for writing. Of the files that exist, only the log, the
// write-ahead log and open blocks qualify. Any other may be a second name of a published file.
func (g *guard) mayOpen(n keeper.Name, create bool) error {
	if !n.MayCreate() {
		return denied("open", n.Full, noRule)
	}
	if !create && !isLog(n) && !isOpenBlock(n) && !strings.HasPrefix(n.Rest, "wal/wal-") {
		if _, err := g.disk.Stat(n.Full); err != nil {
			return err // the engine tries to open a file before it creates it
		}
		return denied("open", n.Full, noRule)
	}
	if !isLog(n) {
		return nil
	}
	if _, ok := journal.ParseName(path.Base(n.Rest)); !ok {
		return denied("open", n.Full, "this is not the name of a log file")
	}
	if !create {
		return nil
	}
	followed, err := g.isFollowed(n)
	if followed {
		return denied("create", n.Full, "a later log file exists")
	}
	return err
}

// isFollowed reports whether there is a log file after n.
func (g *guard) isFollowed(n keeper.Name) (bool, error) {
	folder, base := path.Dir(n.Full), path.Base(n.Full)
	newest, ok := g.newest[folder]
	if !ok {
		entries, err := g.disk.ReadDir(folder)
		if err != nil {
			return false, err
		}
		for _, e := range entries {
			if _, ok := journal.ParseName(e.Name); ok {
				newest = e.Name
			}
		}
		g.newest[folder] = newest
	}
	return base < newest, nil
}

// pair parses the two names of a link or a rename.
func (g *guard) pair(op, old, new string) (from, to keeper.Name, err error) {
	if from, err = g.changeable(op, old); err == nil {
		to, err = g.changeable(op, new)
	}
	return from, to, err
}

// Link publishes a file. An open block can be opened again, so it must not get any second name
// but that of its hash, by which isPublished finds it.
func (g *guard) Link(old, new string) error {
	from, to, err := g.pair("link", old, new)
	if err != nil {
		return err
	}
	seals := strings.HasPrefix(to.Rest, "blocks/sealed/")
	if !from.MayLink(to) || isOpenBlock(to) || isOpenBlock(from) && !seals {
		return denied("link", new, noRule)
	}
	if seals {
		if err := g.maySeal(from, to); err != nil {
			return err
		}
	}
	err = g.disk.Link(old, new)
	if !errors.Is(err, fs.ErrExist) { // after any other error the link may have been made
		g.finish(old)
	}
	if err == nil && seals {
		g.recent = slices.Insert(g.recent[:min(len(g.recent), maxRecent-1)], 0, new)
	}
	return err
}

func (g *guard) Rename(old, new string) error {
	from, to, err := g.pair("rename", old, new)
	if err != nil {
		return err
	}
	if !from.MayReplace(to) {
		return denied("rename", old, noRule)
	}
	g.finish(old)
	return g.disk.Rename(old, new)
}

// finish ends all changes to the files that were opened under a name, or below it.
func (g *guard) finish(name string) {
	for f := range g.files {
		if f.name.Full == name || strings.HasPrefix(f.name.Full, name+"/") {
			f.finished = true
		}
	}
}

func (g *guard) Remove(name string) error {
	if !visible(name) {
		return fs.ErrNotExist
	}
	n, err := g.changeable("remove", name)
	if err != nil {
		return err
	}
	if !n.MayRemove() || strings.HasPrefix(n.Rest, "tile/") && !isTemporary(n) {
		return denied("remove", name, noRule)
	}
	if isOpenBlock(n) {
		if err := g.mayDrop(n); err != nil {
			return err
		}
	}
	return g.disk.Remove(name)
}

// Mkdir makes a folder inside a vault. The engine also calls it to find out that one exists.
func (g *guard) Mkdir(name string, private bool) error {
	if _, err := g.changeable("mkdir", name); err != nil {
		if _, missing := g.Stat(name); missing == nil {
			return fs.ErrExist
		}
		return err
	}
	return g.disk.Mkdir(name, private)
}

func (g *guard) ReadDir(name string) ([]fsx.Entry, error) {
	if !visible(name) {
		return nil, fs.ErrNotExist
	}
	entries, err := g.disk.ReadDir(name)
	return slices.DeleteFunc(entries, func(e fsx.Entry) bool { return !visible(path.Join(name, e.Name)) }), err
}

func (g *guard) Stat(name string) (fsx.Info, error) {
	if !visible(name) {
		return fsx.Info{}, fs.ErrNotExist
	}
	return g.disk.Stat(name)
}

func (g *guard) SyncDir(name string) error {
	if !visible(name) {
		return fs.ErrNotExist
	}
	return g.disk.SyncDir(name)
}

// CopyOnWrite implements fsx.CopyOnWriter.
func (g *guard) CopyOnWrite(folder string) (copies bool, free int64, err error) {
	if !visible(folder) {
		return false, 0, fs.ErrNotExist
	}
	return copyOnWrite(g.disk, folder)
}

func (g *guard) LockShared(name string) (io.Closer, error) {
	if name != lockName {
		return nil, denied("lock", name, noRule)
	}
	return g.disk.LockShared(name)
}

// Lock makes the guest the store's only writer. The guard relies on that: no other process can
// publish a file that the guest has open.
func (g *guard) Lock(name, text string) (io.Closer, error) {
	if name != lockName {
		return nil, denied("lock", name, noRule)
	}
	if strings.ContainsFunc(text, unicode.IsControl) { // other programs print it
		return nil, denied("lock", name, "the owner's name has a control character")
	}
	lock, err := g.disk.Lock(name, text)
	if err != nil {
		return nil, err
	}
	if !fsx.HasLinks(g.disk, name) {
		return nil, errors.Join(fsx.ErrNoLinks, lock.Close())
	}
	g.owner = true
	return ownership{lock, g}, nil
}

// ownership is the exclusive lock.
type ownership struct {
	lock  io.Closer
	guard *guard
}

// Close forgets what another process may change from now on.
func (o ownership) Close() error {
	g := o.guard
	g.owner = false
	clear(g.newest)
	for f := range g.files {
		f.revoked = true
	}
	return o.lock.Close()
}

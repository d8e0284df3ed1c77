package filetree

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"graven/cmd/graven/internal/files/treemeta"
	"graven/internal/engine/base"
	"graven/internal/format/record"
)

// A Tree is a folder as [Scan] found it. It can be imported once.
type Tree struct {
	o      ImportOptions
	dir    string
	root   *os.Root // a folder that is swapped for a link cannot lead out of it
	top    node
	bytes  int64    // of all files
	used   []bool   // for each pattern, whether it matched
	deeper []string // for each pattern, a path that it would match if it were not relative to the top
	result ImportResult
}

// node is a file, folder or link of a tree.
type node struct {
	treemeta.Entry
	size     int64
	children []node // sorted by name
	// held means that the path exists but is not imported: it is excluded, unreadable or refused.
	// What the vault has at and below the path stays as it is.
	held    bool
	stored  bool // this import wrote the file's value
	undated bool // it is a mail whose header has no usable date
	erased  bool // it is a file that is left out because its value was erased
	mailed  bool // its time is from its header
}

// Scan lists the tree in dir, which may be named by a link. Links below dir are not followed.
func Scan(ctx context.Context, dir string, o ImportOptions) (*Tree, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	t := &Tree{o: o, dir: dir, root: root, used: make([]bool, len(o.Exclude)), deeper: make([]string, len(o.Exclude))}
	info, err := root.Stat(".")
	if err == nil {
		t.top.describe(info, treemeta.Dir)
		if !t.skipStore(&t.top, "", info) {
			err = t.scanFolder(ctx, root, &t.top, "")
		}
	}
	if err = errors.Join(err, ctx.Err()); err != nil {
		return nil, errors.Join(err, root.Close())
	}
	return t, nil
}

// Close releases the folder.
func (t *Tree) Close() error { return t.root.Close() }

// CheckExcludes refuses a pattern that matched nothing if it was probably written as a list, or relative to another folder.
func (t *Tree) CheckExcludes() error {
	for i, p := range t.o.Exclude {
		switch {
		case t.used[i], len(t.top.children) == 0:
		case p.looksLikeList():
			return fmt.Errorf(`--exclude %q matches nothing, and takes one pattern; repeat the flag for more, or put \ before a separator that is part of a name`, p.text)
		case t.deeper[i] != "":
			return fmt.Errorf("--exclude %q does not match %q, because a pattern with a / is relative to the imported folder; write %q", p.text, t.deeper[i], p.atAnyDepth().glob)
		case !slices.ContainsFunc(t.top.children, func(n node) bool { return p.mayBeBelow(n.Name) }):
			return fmt.Errorf("--exclude %q matches nothing, and its first folder does not exist; a pattern with a / is relative to the imported folder", p.text)
		}
	}
	return nil
}

func (n *node) describe(info fs.FileInfo, kind treemeta.Kind) {
	n.Kind, n.Time = kind, treemeta.Storable(info.ModTime())
	if kind != treemeta.Link {
		n.Mode = info.Mode() & treemeta.ModeBits
		if runtime.GOOS == "windows" { // Go reports 0666 there, which an export on Unix would open to everyone
			n.Mode &^= 0o022
		}
	}
}

// scanFolder lists a folder in byte order, so that the same tree gives the same transactions. base is
// its path with a trailing slash, or "" for the top.
func (t *Tree) scanFolder(ctx context.Context, dir *os.Root, folder *node, base string) error {
	f, err := dir.Open(".")
	if err != nil {
		return err
	}
	names, err := f.Readdirnames(-1)
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	slices.Sort(names)
	folder.children = make([]node, len(names))
	for i, name := range names {
		if ctx.Err() != nil {
			break
		}
		n := &folder.children[i]
		n.Name = name
		if err := t.scanNode(ctx, dir, n, base+name); err != nil {
			t.fail(n, base+name, err)
		}
	}
	return nil
}

func (t *Tree) scanNode(ctx context.Context, dir *os.Root, n *node, path string) error {
	info, err := dir.Lstat(n.Name)
	if t.excludes(path, err == nil && info.IsDir()) {
		n.held = true
		t.result.Excluded++
		return nil
	}
	if err != nil {
		return err
	}
	isLink := info.Mode()&fs.ModeSymlink != 0
	switch {
	case info.IsDir():
		n.describe(info, treemeta.Dir)
		return t.scanSubfolder(ctx, dir, n, path, info)
	case isLink && t.o.Metadata:
		n.describe(info, treemeta.Link)
		n.Target, err = dir.Readlink(n.Name)
		return err
	case isLink:
		t.skip(n, path, "it is not a regular file; --metadata records symbolic links")
	case !info.Mode().IsRegular():
		t.skip(n, path, "it is not a regular file")
	default:
		if err := checkKey(t.o.Prefix + path); err != nil {
			return err
		}
		n.describe(info, treemeta.File)
		n.size = info.Size()
		t.bytes += n.size
	}
	return nil
}

func (t *Tree) scanSubfolder(ctx context.Context, dir *os.Root, n *node, path string, info fs.FileInfo) error {
	if t.skipStore(n, path, info) {
		return nil
	}
	sub, err := openFolder(dir, n.Name, info)
	if err != nil {
		return err
	}
	defer sub.Close()
	if err := t.scanFolder(ctx, sub, n, path+"/"); err != nil {
		return err
	}
	if len(n.children) == 0 && !t.o.Metadata {
		t.result.Skipped++ // not held: the files that were in it are gone
		t.say(path, "it is an empty folder; --metadata records it")
	}
	return nil
}

// openFolder opens the folder that Lstat described as info, and not a link that has replaced it since.
func openFolder(dir *os.Root, name string, info fs.FileInfo) (*os.Root, error) {
	// With the trailing "/.", a pipe in the folder's place is an error and is not waited for.
	sub, err := dir.OpenRoot(name + "/.")
	if err != nil {
		return nil, err
	}
	opened, err := sub.Stat(".")
	if err == nil && !os.SameFile(info, opened) {
		err = errors.New("it was replaced while it was opened")
	}
	if err != nil {
		return nil, errors.Join(err, sub.Close())
	}
	return sub, nil
}

func (t *Tree) excludes(path string, isDir bool) (found bool) {
	for i, p := range t.o.Exclude {
		if p.match(path, isDir) {
			t.used[i], found = true, true
		} else if p.isRelative() && !t.used[i] && t.deeper[i] == "" && p.atAnyDepth().match(path, isDir) {
			t.deeper[i] = path
		}
	}
	return found
}

func (t *Tree) skipStore(n *node, path string, info fs.FileInfo) bool {
	if t.o.Store != nil && os.SameFile(info, t.o.Store) {
		t.skip(n, path, "it is the store itself")
	}
	return n.held
}

func checkKey(key string) error {
	if len(key) > record.MaxKey {
		return fmt.Errorf("its key would have %d bytes, the limit is %d", len(key), record.MaxKey)
	}
	return nil
}

// find returns the node at a path, or nil if the path is gone. For a path below a held node it
// returns that node.
func (t *Tree) find(path string) *node {
	n := &t.top
	for name := range strings.SplitSeq(path, "/") {
		if n.held || name == "" {
			break
		}
		i, ok := slices.BinarySearchFunc(n.children, name, func(c node, name string) int { return strings.Compare(c.Name, name) })
		if !ok {
			return nil
		}
		n = &n.children[i]
	}
	return n
}

// gone reports whether the scan showed that the tree no longer has something of this kind at path.
func (t *Tree) gone(path string, kind treemeta.Kind) bool {
	n := t.find(path)
	return (n == nil || !n.held && n.Kind != kind) && !excluded(t.o.Exclude, path, kind == treemeta.Dir)
}

// walk calls visit for each node below n that is not held, folders before their contents.
func (n *node) walk(base string, visit func(n *node, path string) error) error {
	for i := range n.children {
		c := &n.children[i]
		if c.held {
			continue
		}
		if err := visit(c, base+c.Name); err != nil {
			return err
		}
		if c.Kind == treemeta.Dir {
			if err := c.walk(base+c.Name+"/", visit); err != nil {
				return err
			}
		}
	}
	return nil
}

// skip reports a path that an import is not meant to store.
func (t *Tree) skip(n *node, path, why string) {
	n.held = true
	t.result.Skipped++
	t.say(path, why)
}

// fail reports a path that should have been imported. n is nil if there is no node to hold.
func (t *Tree) fail(n *node, path string, err error) {
	if n != nil && errors.Is(err, fs.ErrNotExist) {
		t.skip(n, path, "it no longer exists")
		return
	}
	if n != nil {
		n.held = true
	}
	t.result.Failed++
	if t.o.Failed != nil {
		t.o.Failed(err)
	}
	if errors.Is(err, base.ErrDenied) {
		t.result.Denied++
	}
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		err = e.Err // the report names the path
	}
	t.say(path, err.Error())
}

func (t *Tree) say(path, why string) {
	if t.o.Skipped != nil {
		t.o.Skipped(filepath.Join(t.dir, path), why)
	}
}

// Package zipped reads an untrusted ZIP archive as a folder, without unpacking it. The format is that of PKWARE's
// APPNOTE 6.3, and docs/format.md §31.12 has the rules, which internal/console/verifier/ui/zip.js follows too.
//
// A verdict about the folder should also hold for what another program unpacks. So [Open] refuses names that are
// repeated or lead out of the folder, and entries that the archive's directory hides or names differently. Those errors
// match [proof.ErrProof]. Damage, and features that only other programs have, match [ErrUnreadable] instead.
//
// Files are streamed. Only the list of entries is kept in memory, up to a limit.
package zipped

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"graven/internal/format/proof"
)

// ErrTooManyEntries means that the list of an archive's entries does not fit into the given memory.
var ErrTooManyEntries = errors.New("the archive has too many entries for the memory budget")

// ErrUnreadable means that an archive is incomplete, or needs another program. It says nothing about what was put into it.
var ErrUnreadable = errors.New("the archive cannot be read")

func unreadable(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrUnreadable, fmt.Sprintf(format, args...))
}

func ambiguous(format string, args ...any) error {
	return fmt.Errorf("%w: the ZIP archive is not accepted: %s", proof.ErrProof, fmt.Sprintf(format, args...))
}

const (
	// memoryPerByte is about the most that is kept for each byte of an archive's directory.
	memoryPerByte = 8
	// memoryPerFolder is the same for a folder, which needs no entry of its own.
	memoryPerFolder = 256
)

// Folder is the content of an archive. It is safe for concurrent use. If an entry is damaged, opening or reading it fails
// with [ErrUnreadable]. Names in an unknown code page have U+FFFD for each byte beyond ASCII.
type Folder struct {
	// Attributes is the number of files under __MACOSX that were left out. The Finder adds them to its archives.
	Attributes int

	in        source
	top       *node
	inflaters sync.Pool // of *inflater
}

// Open reads the directory of an archive of size bytes, with about memory bytes at most. If all entries are in one
// folder, it returns that folder. All reads end with ctx.
func Open(ctx context.Context, file io.ReaderAt, size, memory int64) (*Folder, error) {
	budget, f := allowance(memory), &Folder{in: source{ctx, file}}
	entries, end, err := readDirectory(f.in, size, &budget)
	if err != nil {
		return nil, err
	}
	if err := nameEntries(entries); err != nil {
		return nil, err
	}
	if f.top, f.Attributes, err = buildTree(entries, &budget); err != nil {
		return nil, err
	}
	if err := checkLayout(f.in, entries, end); err != nil {
		return nil, err
	}
	for _, e := range entries {
		if !e.suspect {
			continue
		}
		if err := f.test(&node{entry: e}); err != nil {
			return nil, err
		}
	}
	return f, nil
}

// test unpacks a file, and discards the content.
func (f *Folder) test(n *node) error {
	opened := f.open(n)
	_, err := io.Copy(io.Discard, opened)
	return errors.Join(err, opened.Close())
}

// A node is a file or a folder, and its [fs.FileInfo].
type node struct {
	name     string
	entry    *entry           // nil for a folder
	children map[string]*node // nil for a file
}

func (n *node) Name() string       { return n.name }
func (n *node) IsDir() bool        { return n.entry == nil }
func (n *node) ModTime() time.Time { return time.Time{} }
func (n *node) Sys() any           { return nil }

func (n *node) Size() int64 {
	if n.IsDir() {
		return 0
	}
	return n.entry.size
}

func (n *node) Mode() fs.FileMode {
	if n.IsDir() {
		return fs.ModeDir | 0o555
	}
	return 0o444
}

func (f *Folder) find(op, name string) (*node, error) {
	n := f.top
	if name == "." {
		return n, nil
	}
	for step := range strings.SplitSeq(name, "/") {
		if n = n.children[step]; n == nil {
			return nil, &fs.PathError{Op: op, Path: name, Err: fs.ErrNotExist}
		}
	}
	return n, nil
}

// Lstat implements [fs.ReadLinkFS].
func (f *Folder) Lstat(name string) (fs.FileInfo, error) {
	n, err := f.find("stat", name)
	if err != nil {
		return nil, err
	}
	return n, nil
}

// ReadLink implements [fs.ReadLinkFS]. A folder has no links.
func (f *Folder) ReadLink(name string) (string, error) {
	return "", &fs.PathError{Op: "readlink", Path: name, Err: fs.ErrInvalid}
}

// ReadDir implements [fs.ReadDirFS].
func (f *Folder) ReadDir(name string) ([]fs.DirEntry, error) {
	n, err := f.find("readdir", name)
	if err != nil {
		return nil, err
	}
	var list []fs.DirEntry
	for _, child := range slices.Sorted(maps.Keys(n.children)) {
		list = append(list, fs.FileInfoToDirEntry(n.children[child]))
	}
	return list, nil
}

// Open implements [fs.FS]. List a folder with [Folder.ReadDir].
func (f *Folder) Open(name string) (fs.File, error) {
	n, err := f.find("open", name)
	if err != nil {
		return nil, err
	}
	// A verifier judges the trail line by line. It must not take damage to the archive for a change, so the files at the
	// top are tested first.
	if !n.IsDir() && path.Dir(name) == "." {
		if err := f.test(n); err != nil {
			return nil, err
		}
	}
	return f.open(n), nil
}

// allowance is the memory that is left, in bytes.
type allowance int64

func (a *allowance) take(n int64) error {
	*a -= allowance(n)
	if *a < 0 {
		return ErrTooManyEntries
	}
	return nil
}

// source is the file of an archive.
type source struct {
	ctx  context.Context
	file io.ReaderAt
}

func (s source) ReadAt(p []byte, offset int64) (int, error) {
	if err := s.ctx.Err(); err != nil {
		return 0, err
	}
	return s.file.ReadAt(p, offset)
}

func (s source) read(offset, length int64) (fields, error) {
	data := make([]byte, length)
	n, err := s.ReadAt(data, offset)
	if n == len(data) {
		return data, nil
	}
	if err == io.EOF {
		err = errIncomplete
	}
	return nil, err
}

// Package zipped reads an untrusted ZIP archive as a folder, without unpacking it.
//
// A verdict about the folder should also hold for what another program unpacks. So [Open] refuses names that are
// repeated or lead out of the folder, and entries that the archive's directory hides or names differently.
//
// Files are streamed. Only the list of entries is kept in memory, up to a limit.
package zipped

import (
	"archive/zip"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"graven/proof"
)

// ErrTooManyEntries means that the list of an archive's entries does not fit into the given memory.
var ErrTooManyEntries = errors.New("the archive has too many entries for the memory budget")

// ErrUnreadable means that an archive may be intact, but needs another program to unpack it.
var ErrUnreadable = errors.New("the archive has a password or an unusual compression")

// drive matches a name that Windows would unpack on another drive.
var drive = regexp.MustCompile(`^[A-Za-z]:`)

const (
	// memoryPerByte is about the most that package zip keeps for each byte of an archive's directory.
	memoryPerByte = 8
	// memoryPerFolder is the same for a folder, which needs no entry of its own.
	memoryPerFolder = 256
)

// Folder is the content of an archive. It is safe for concurrent use. If an entry is damaged, reading it fails with
// [proof.ErrProof].
type Folder struct {
	// Attributes is the number of files under __MACOSX that were left out. The Finder adds them to its archives.
	Attributes int

	archive *zip.Reader
}

// Open reads the directory of an archive of size bytes, with about memory bytes at most. If all entries are in one
// folder, it returns that folder. A damaged or ambiguous archive is [proof.ErrProof]. All reads end with ctx.
func Open(ctx context.Context, file io.ReaderAt, size, memory int64) (*Folder, error) {
	budget := allowance(memory)
	in := &source{ctx: ctx, file: file, budget: &budget}
	archive, err := zip.NewReader(in, size)
	if err != nil {
		return nil, classify(err)
	}
	in.budget = nil
	if err := checkLayout(in, archive.File); err != nil {
		return nil, classify(err)
	}
	archive.File = normalize(archive.File)
	if err := checkNames(archive.File, &budget); err != nil {
		return nil, classify(err)
	}
	f := &Folder{archive: archive}
	f.dropAttributes()
	f.enterTop()
	for _, entry := range archive.File {
		if strings.Contains(entry.Name, ":") { // only the top folder is named by a person
			return nil, classify(leadsOut(entry))
		}
	}
	return f, nil
}

// normalize rewrites the backslashes of Windows PowerShell, and removes the leading "./" of bsdtar.
func normalize(entries []*zip.File) []*zip.File {
	entries = slices.DeleteFunc(entries, func(entry *zip.File) bool { return entry.Name == "./" })
	for _, entry := range entries {
		entry.Name = strings.TrimPrefix(strings.ReplaceAll(entry.Name, `\`, "/"), "./")
	}
	return entries
}

func leadsOut(entry *zip.File) error {
	return fmt.Errorf("the name %.200q may lead out of the folder", entry.Name)
}

// checkNames requires that each entry has a place of its own inside the folder.
func checkNames(entries []*zip.File, budget *allowance) error {
	isFile := make(map[string]bool, len(entries))
	for _, entry := range entries {
		name, folder := strings.CutSuffix(entry.Name, "/")
		if !fs.ValidPath(name) || name == "." || drive.MatchString(name) || strings.Contains(name, "\x00") {
			return leadsOut(entry)
		}
		if _, seen := isFile[name]; seen {
			return fmt.Errorf("it has %.200q twice", name)
		}
		isFile[name] = !folder
	}
	for _, entry := range entries {
		for name := parentOf(strings.TrimSuffix(entry.Name, "/")); name != ""; name = parentOf(name) {
			file, seen := isFile[name]
			if file {
				return fmt.Errorf("%.200q is both a file and a folder", name)
			}
			if seen {
				break
			}
			if err := budget.take(memoryPerFolder); err != nil {
				return err
			}
			isFile[name] = false
		}
	}
	return nil
}

func parentOf(name string) string { return name[:max(strings.LastIndexByte(name, '/'), 0)] }

func (f *Folder) dropAttributes() {
	f.archive.File = slices.DeleteFunc(f.archive.File, func(entry *zip.File) bool {
		if !strings.HasPrefix(entry.Name, "__MACOSX/") {
			return false
		}
		if entry.Mode().IsRegular() && strings.HasPrefix(path.Base(entry.Name), "._") {
			f.Attributes++
			return true
		}
		return strings.HasSuffix(entry.Name, "/")
	})
}

// enterTop removes a folder that all names begin with. Package zip indexes the names only when a file is first opened.
func (f *Folder) enterTop() {
	entries := f.archive.File
	if len(entries) == 0 {
		return
	}
	top, _, _ := strings.Cut(entries[0].Name, "/")
	top += "/"
	if slices.ContainsFunc(entries, func(entry *zip.File) bool { return !strings.HasPrefix(entry.Name, top) }) {
		return
	}
	for _, entry := range entries {
		entry.Name = entry.Name[len(top):]
	}
	f.archive.File = slices.DeleteFunc(entries, func(entry *zip.File) bool { return entry.Name == "" })
}

// Open implements [fs.FS].
func (f *Folder) Open(name string) (fs.File, error) {
	file, err := f.archive.Open(name)
	if err != nil {
		return nil, classify(err)
	}
	if folder, is := file.(fs.ReadDirFile); is {
		return folder, nil
	}
	return entryFile{file, name}, nil
}

type entryFile struct {
	fs.File
	name string
}

func (f entryFile) Read(p []byte) (int, error) {
	n, err := f.File.Read(p)
	if err != nil && err != io.EOF {
		err = fmt.Errorf("%s: %w", f.name, classify(err))
	}
	return n, err
}

// classify blames the archive for an error, unless that is about the disk, a missing name, this reader's limits or the context.
func classify(err error) error {
	if errors.As(err, new(*fs.PathError)) || errors.Is(err, ErrTooManyEntries) || errors.Is(err, ErrUnreadable) {
		return err
	}
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	// The cause is not wrapped, so that no reader takes it for the regular end of a file.
	return fmt.Errorf("%w: the ZIP archive is not accepted: %v", proof.ErrProof, err)
}

// allowance is the memory that is left, in bytes.
type allowance int64

func (a *allowance) take(n int) error {
	*a -= allowance(n)
	if *a < 0 {
		return ErrTooManyEntries
	}
	return nil
}

// source is the file of an archive.
type source struct {
	ctx    context.Context
	file   io.ReaderAt
	budget *allowance // nil once the directory is read
}

func (s *source) ReadAt(p []byte, offset int64) (int, error) {
	err := s.ctx.Err()
	if err == nil && s.budget != nil {
		err = s.budget.take(len(p) * memoryPerByte)
	}
	if err != nil {
		return 0, err
	}
	return s.file.ReadAt(p, offset)
}

package filetree

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"graven/cmd/graven/internal/files/treemeta"
	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
	"graven/internal/util/platform"
	"graven/internal/util/private"
	"graven/internal/util/replace"
)

// folder is a folder that an export is writing to.
type folder struct {
	name    string
	stem    string // what the keys of its files begin with
	path    string // on disk
	refused error  // why nothing can be written here; root, file and names are then nil

	root  *os.Root
	file  *os.File // the same folder, for calls that os.Root does not offer
	names *replace.Names

	entries map[string]recorded
	taken   map[string]treemeta.Kind // names that keys of this export use
	hidden  string                   // the last subfolder that was reported as replaced
	mode    *fs.FileMode             // to set when the folder is left; nil: none
}

func newFolder(name, stem, path string) *folder {
	return &folder{name: name, stem: stem, path: path, entries: map[string]recorded{}, taken: map[string]treemeta.Kind{}}
}

func (f *folder) attach(root *os.Root) (err error) {
	if f.file, err = root.Open("."); err != nil {
		return errors.Join(err, root.Close())
	}
	f.root, f.names = root, replace.NewNames(root)
	return nil
}

// enterTop opens the folder that the caller named. If it has files, it keeps its mode, because it may
// well be a home or shared folder.
func (ex *exporter) enterTop(dir string) error {
	f := newFolder("", ex.o.Prefix, dir)
	if err := ex.load(f); err != nil {
		return err
	}
	_, missing := os.Stat(dir)
	if err := private.Folder(dir); err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err == nil {
		err = f.attach(root)
	}
	if err != nil {
		return err
	}
	ex.open = append(ex.open, f)
	if self, ok := f.entries[treemeta.Self]; ok && missing != nil {
		f.unlock(self.Mode)
	}
	return nil
}

// load reads the metadata of a folder. A part that cannot be used is reported and left out.
func (ex *exporter) load(f *folder) error {
	for _, part := range ex.parts[folderOf(f.stem)] {
		key := string(part.Key)
		entries, err := readPart(ex.source, part)
		if _, bad := errors.AsType[*partError](err); bad || errors.Is(err, retention.ErrNoKey) || errors.Is(err, client.ErrUnproven) {
			ex.skip(key, err)
		} else if errors.Is(err, base.ErrDamaged) {
			ex.damaged(key, err)
		} else if err != nil {
			return err
		}
		// The stems differ if the prefix of the import or of the export ends within a name.
		stem, _, _ := treemeta.SplitKey(key)
		for _, e := range entries {
			name, ok := strings.CutPrefix(stem+e.Name, f.stem)
			if e.Name == treemeta.Self {
				ok = stem == f.stem
			} else {
				ok = ok && BadName(name) == ""
			}
			if e.Name = name; ok && part.Seq >= f.entries[name].seq {
				apply(f.entries, e, part.Seq)
			}
		}
	}
	return nil
}

// descend leaves and enters folders until it is in the folder with this path, and returns it. It
// returns nil if the path was replaced by a file or link after the key was written in record seq.
func (ex *exporter) descend(names []string, seq uint64) (*folder, error) {
	shared := 0
	for shared < len(names) && shared+1 < len(ex.open) && ex.open[shared+1].name == names[shared] {
		shared++
	}
	for len(ex.open) > shared+1 {
		if err := ex.leave(true); err != nil {
			return nil, err
		}
	}
	for i, name := range names {
		parent := ex.open[i]
		// The key of a file sorts before the keys of a folder of the same name, so taken is complete.
		if r := parent.entries[name]; r.seq > seq && (r.Kind == treemeta.Link || r.Kind == treemeta.File && parent.taken[name] == treemeta.File) {
			if parent.hidden != name {
				parent.hidden = name
				ex.noteReplaced(parent.stem+name+"/", r)
			}
			return nil, nil
		}
		if i < shared {
			continue
		}
		f := newFolder(name, parent.stem+name+"/", filepath.Join(parent.path, name))
		if f.refused = parent.refused; f.refused == nil {
			if err := ex.load(f); err != nil {
				return nil, err
			}
			if f.refused = ex.enter(parent, f); stops(f.refused) {
				return nil, f.refused
			}
		}
		ex.open = append(ex.open, f)
	}
	return ex.open[len(names)], nil
}

// enter creates or opens a subfolder. It is examined before the first file is written to it, so the
// files of a store that were kept as values can be exported.
func (ex *exporter) enter(parent, f *folder) error {
	if parent.taken[f.name] == treemeta.File {
		return fmt.Errorf("its folder cannot be created, because the key %q is a file; delete one of the keys, or import again with --delete or --metadata", parent.stem+f.name)
	}
	parent.taken[f.name] = treemeta.Dir
	self, described := f.entries[treemeta.Self]
	if err := ex.makeRoom(parent, f.name, treemeta.Dir, described); err != nil {
		return err
	}
	first := fs.ModePerm
	if described {
		first = self.Mode.Perm() | 0o700
	}
	var exists error
	if first == 0o700 {
		exists = private.Mkdir(parent.root, f.name)
	} else {
		exists = parent.root.Mkdir(f.name, first)
	}
	if exists != nil && !errors.Is(exists, fs.ErrExist) {
		return fmt.Errorf("its folder cannot be created: %w", exists)
	}
	info, err := parent.root.Lstat(f.name)
	if err != nil {
		return err
	}
	if err := ex.checkProtected(f.path, f.stem); err != nil {
		return err
	}
	root, err := openFolder(parent.root, f.name, info)
	if err == nil {
		err = f.attach(root)
	}
	if err != nil {
		return fmt.Errorf("its folder cannot be opened: %w", err)
	}
	parent.names.Add(f.name)
	switch {
	case described && exists == nil:
		f.unlock(self.Mode)
	case described: // clearing the sticky bit would let users remove each other's files
		f.unlock(self.Mode&(info.Mode()|^fs.ModePerm) | info.Mode()&fs.ModeSticky)
	}
	return nil
}

func (ex *exporter) checkProtected(path, stem string) error {
	if ex.o.Protected != nil {
		if kind := ex.o.Protected(path); kind != "" {
			return fmt.Errorf("%s is a %s", strings.TrimSuffix(strings.TrimPrefix(stem, ex.o.Prefix), "/"), kind)
		}
	}
	return nil
}

// unlock gives the folder its final mode, except that the owner may write to it until it is left.
func (f *folder) unlock(mode fs.FileMode) {
	mode &^= fs.ModeSetuid
	f.mode = &mode
	_ = f.file.Chmod(mode | 0o700) // leave reports a mode that cannot be set
}

// leave closes the innermost folder. If the export is still going, it first creates the folder's links.
func (ex *exporter) leave(complete bool) (err error) {
	f := ex.open[len(ex.open)-1]
	ex.open = ex.open[:len(ex.open)-1]
	if f.refused != nil {
		return nil
	}
	links := maps.Clone(f.entries)
	maps.DeleteFunc(links, func(_ string, r recorded) bool { return r.Kind != treemeta.Link })
	for _, name := range slices.Sorted(maps.Keys(links)) {
		if complete && err == nil {
			err = errors.Join(ex.link(f, links[name]), ex.ctx.Err())
		}
	}
	self := f.entries[treemeta.Self]
	ex.setTime(f, treemeta.Self, self.Time)
	if f.mode != nil {
		_ = f.file.Chmod(*f.mode) // the result is checked below
		if info, err := f.file.Stat(); err == nil {
			ex.noteMode(f.stem, self.Mode, info.Mode()&treemeta.ModeBits)
		}
	}
	return errors.Join(err, f.file.Close(), f.root.Close())
}

// setTime sets the modification time of a name in f without following a link.
func (ex *exporter) setTime(f *folder, name string, t time.Time) {
	if t.IsZero() {
		return
	}
	if err := platform.SetModTime(f.root, f.file, name, t); err != nil {
		ex.warnOnce(f.stem+name, "its modification time cannot be set: "+err.Error())
	}
}

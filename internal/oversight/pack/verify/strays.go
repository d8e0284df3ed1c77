package verify

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"

	"graven/internal/oversight/pack/layout"
)

// isLitter reports whether a file is one that macOS, Windows or KDE leave in a folder that someone has looked at.
func isLitter(name string) bool {
	switch strings.ToLower(name) {
	case ".ds_store", "thumbs.db", "desktop.ini", ".directory":
		return true
	}
	return false
}

// isSidecar reports whether a file is where macOS keeps the attributes of another, on a disk that has no place for them.
func (f *files) isSidecar(name string) bool {
	of, is := strings.CutPrefix(path.Base(name), "._")
	if !is || !fs.ValidPath(of) || of == "." {
		return false
	}
	_, err := fs.Lstat(f.dir, path.Join(path.Dir(name), of))
	return err == nil
}

// lockName matches the lock files of Microsoft Office and LibreOffice.
var lockName = regexp.MustCompile(`(?s)^(~\$.+|\.~lock\..+#)$`)

// maxLock is the most bytes of a lock file, which says only who has the document open.
const maxLock = 1024

func isLock(file fs.DirEntry) bool {
	if !lockName.MatchString(file.Name()) {
		return false
	}
	info, err := file.Info()
	return err == nil && info.Size() <= maxLock
}

// strays requires that the package has no file and no folder but those that were checked, and returns its litter.
// A lock file is reported last, so that its harmless explanation hides no other file.
func (f *files) strays() (litter []string, err error) {
	found, folders := map[string]int{}, map[string]bool{".": true}
	for folder := range f.folders {
		for ; !folders[folder]; folder = path.Dir(folder) {
			folders[folder] = true
		}
	}
	lock := ""
	err = fs.WalkDir(f.dir, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && folders[name]:
		case !d.Type().IsRegular():
			return stray(name)
		case isLitter(d.Name()) || f.isSidecar(name):
			litter = append(litter, name)
		case isLock(d):
			lock = cmp.Or(lock, name)
		default:
			found[path.Dir(name)]++
		}
		return f.ctx.Err()
	})
	if err != nil {
		return nil, err
	}
	for folder := range folders {
		if found[folder] != f.folders[folder] {
			return nil, f.findStray(folder)
		}
	}
	if lock != "" {
		return nil, wrong(fmt.Sprintf("%q", lock), "it is not part of the package; office programs add such a file while a document is open, so close the document without saving it, delete that file if it stays, and verify again")
	}
	return litter, nil
}

func stray(name string) error {
	return wrong(fmt.Sprintf("%q", name), "it is not part of the package; if you or one of your programs put it there, move it out and verify again")
}

// findStray returns the error for a folder that has a file which SHA256SUMS does not list.
func (f *files) findStray(folder string) error {
	sums, _, err := f.open(layout.Sums)
	if err != nil {
		return err
	}
	defer sums.Close()
	listed, lines := map[string]bool{layout.Sums: true}, bufio.NewScanner(sums)
	for lines.Scan() {
		if _, name, _ := strings.Cut(lines.Text(), "  "); path.Dir(name) == folder {
			found, _, _ := f.lstat(name) // every listed file was read
			listed[found] = true
		}
	}
	entries, err := fs.ReadDir(f.dir, folder)
	if err = errors.Join(err, lines.Err()); err != nil {
		return err
	}
	for _, e := range entries {
		if name := path.Join(folder, e.Name()); !e.IsDir() && !listed[name] && !isLitter(e.Name()) && !f.isSidecar(name) && !isLock(e) {
			return stray(name)
		}
	}
	return wrong(folder, "the folder changed while it was being verified")
}

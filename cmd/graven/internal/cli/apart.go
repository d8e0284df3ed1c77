package cli

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"graven/internal/engine/base"
)

// Apart refuses a directory that is to be written if it is the source or lies in it, or
// in another store or backup: what is put there is no part of that, and neither
// check nor restore would take it for one. Links are followed. source may be empty.
func Apart(what, target, source string) error {
	if err := WantDirectory(what, target); err != nil {
		return err
	}
	dir, err := realPath(target)
	if err != nil {
		return nil // whoever opens it says what is wrong
	}
	if source != "" && Same(dir, source) {
		return Usage("%s %s is the source itself; choose a directory outside the source", what, target)
	}
	up := filepath.Dir(dir) // not dir: a store may be added to, a backup gone on from
	if keeper := keeperOf(up, source); keeper != "" && up != dir {
		return Usage("%s %s is inside %s; choose a directory outside it", what, target, keeper)
	}
	return nil
}

// Outside refuses a directory that is a store or a backup, or lies in one: a file
// written there could take the place of a part of it. Links are followed.
func Outside(what, dir string) error {
	path, err := realPath(dir)
	if err != nil {
		return nil // whoever opens it says what is wrong
	}
	if keeper := keeperOf(path, ""); keeper != "" {
		return Usage("%s %s is in %s; choose a location outside it", what, dir, keeper)
	}
	return nil
}

// keeperOf names the source, store or backup that a directory without links is or
// lies in; "" if there is none. source may be empty.
func keeperOf(dir, source string) string {
	for {
		if source != "" && Same(dir, source) {
			return "the source " + dir
		}
		if kind := Kept(dir); kind != "" {
			return "the " + kind + " " + dir
		}
		up := filepath.Dir(dir)
		if up == dir {
			return ""
		}
		dir = up
	}
}

// Kept says whether a directory itself is a "store" or a "backup"; "" if neither.
func Kept(dir string) string {
	switch {
	case isStore(dir):
		return "store"
	case IsBackup(dir):
		return "backup"
	}
	return ""
}

// realPath is the absolute path of a directory without links. What of it is not there
// yet stands as it is.
func realPath(dir string) (string, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	path, err := filepath.EvalSymlinks(dir)
	if up := filepath.Dir(dir); errors.Is(err, fs.ErrNotExist) && up != dir {
		path, err = realPath(up)
		path = filepath.Join(path, filepath.Base(dir))
	}
	return path, err
}

// isStore reports whether a directory is a store, and not some other with a folder
// named vaults.
func isStore(dir string) bool {
	if !IsDirectory(filepath.Join(dir, "vaults")) {
		return false
	}
	if _, err := os.Stat(filepath.Join(dir, "lock")); err == nil {
		return true
	}
	vaults, err := os.ReadDir(filepath.Join(dir, "vaults"))
	return err == nil && slices.ContainsFunc(vaults, func(v fs.DirEntry) bool {
		return IsDirectory(filepath.Join(dir, "vaults", v.Name(), "log"))
	})
}

func IsDirectory(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.IsDir()
}

// IsBackup reports whether a directory holds the manifest of a backup.
func IsBackup(dir string) bool {
	name := filepath.Join(dir, "backup.txt")
	if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() {
		return false // opening a pipe would wait
	}
	f, err := os.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()
	const begins = "# graven-backup "
	head := make([]byte, len(begins))
	_, err = io.ReadFull(f, head)
	return err == nil && bytes.Equal(head, []byte(begins))
}

// Undoing looks at a directory that a command is about to fill, and returns what takes
// away again what the command made there before it was refused with an error: lock
// files, an empty vaults/, the directory itself and those above it. Whatever holds more
// stays. A lock file may go, since who locks one locks its folder too; where another
// process is at work nothing goes.
func Undoing(dir string) func(error) {
	var made []string // of the directory and those above it: what is missing now
	for at := filepath.Clean(dir); ; at = filepath.Dir(at) {
		if _, err := os.Lstat(at); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		made = append(made, at)
	}
	var names []string
	for _, name := range []string{"incoming", "vaults", "lock", ".lock"} { // once vaults/ is gone there is no store
		if _, err := os.Lstat(filepath.Join(dir, name)); errors.Is(err, fs.ErrNotExist) {
			names = append(names, name)
		}
	}
	return func(err error) {
		if err == nil || errors.Is(err, base.ErrLocked) {
			return
		}
		now, err := os.ReadDir(dir)
		if err != nil || slices.ContainsFunc(now, func(e fs.DirEntry) bool { return !slices.Contains(names, e.Name()) }) {
			return
		}
		for _, name := range names {
			if err := os.Remove(filepath.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return
			}
		}
		for _, at := range made {
			if os.Remove(at) != nil {
				return
			}
		}
	}
}

// Same reports whether two directories are one.
func Same(x, y string) bool {
	a, errA := os.Stat(x)
	b, errB := os.Stat(y)
	return errA == nil && errB == nil && os.SameFile(a, b)
}

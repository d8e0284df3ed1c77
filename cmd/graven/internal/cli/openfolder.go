package cli

// The mode of its top folder decides who can read a store or a copy of it.

import (
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"graven/internal/fsx/owner"
	"graven/internal/util/platform"
)

// groupEnters and anyoneEnters are the permission bits without which nothing below a folder can be read.
const groupEnters, anyoneEnters fs.FileMode = 0o010, 0o001

// admits reports whether a folder has one of some permission bits. On Windows they mean nothing.
func admits(dir string, bits fs.FileMode) bool {
	info, err := os.Stat(dir)
	return err == nil && info.Mode()&bits != 0 && runtime.GOOS != "windows"
}

// isReachable is admits for a folder and all that contain it.
func isReachable(dir string, bits fs.FileMode) bool {
	dir, err := filepath.Abs(dir)
	if err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	for ; err == nil && admits(dir, bits); dir = filepath.Dir(dir) {
		if dir == filepath.Dir(dir) {
			return true
		}
	}
	return false
}

// contentsOf returns the folder of a store that has its data, and has the mode that the umask gave. A backup is its own.
func contentsOf(dir string) string {
	if _, err := os.Stat(filepath.Join(dir, "vaults")); err == nil {
		return filepath.Join(dir, "vaults")
	}
	return dir
}

// NoteOpenFolder is for a new store, which may later move out of the folders that now hide it.
func (a *App) NoteOpenFolder() {
	if store := a.Conf.Store; admits(store, anyoneEnters) && admits(contentsOf(store), anyoneEnters) {
		a.Talk("note: other users who can reach the store's folder can read it; to stop that, run: chmod o= %s", Quote(OneLine(store)))
	}
}

// NoteOpenStore says if every user of this machine can read the chosen local store.
func (a *App) NoteOpenStore() {
	if a.Conf.Server == "" && isReachable(contentsOf(a.Conf.Store), anyoneEnters) {
		a.Talk("note: other users of this machine can read the store; to stop that, run: chmod o= %s", Quote(OneLine(a.Conf.Store)))
	}
}

// PrepareCopy creates the missing folder for a copy of a store or a backup, so that it is no more open than its source. It
// warns of an existing one that is. It leaves errors to the code that fills the folder.
func (a *App) PrepareCopy(source, target string) {
	source = contentsOf(source)
	from, err := os.Stat(source)
	if err != nil || runtime.GOOS == "windows" || isReachable(source, anyoneEnters) {
		return
	}
	if _, err := os.Lstat(target); err == nil {
		if isReachable(contentsOf(target), anyoneEnters) {
			a.Talk("warning: other users of this machine can read %s, but not its source; to stop that, run: chmod o= %s", OneLine(target), Quote(OneLine(target)))
		}
		return
	}
	mode := fs.FileMode(0o700)
	if isReachable(source, groupEnters|anyoneEnters) {
		mode = 0o750
	}
	if owner.MkdirAll(filepath.Dir(filepath.Clean(target)), 0o755) != nil || owner.Mkdir(target, mode) != nil {
		return
	}
	if made, err := os.Stat(target); err == nil && groupOf(made) != groupOf(from) {
		_ = os.Chmod(target, 0o700) // it fails only where modes mean nothing
	}
}

func groupOf(info fs.FileInfo) int {
	_, gid, _ := platform.Owner(info)
	return gid
}

package cli

// The mode of its top folder decides who can read a store or a copy of it.

import (
	"os"
	"path/filepath"
	"runtime"

	"graven/internal/util/private"
)

// isReachable reports whether every user can enter a folder and all that contain it. On Windows, modes mean nothing.
func isReachable(dir string) bool {
	dir, err := filepath.Abs(dir)
	if err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	for ; err == nil && runtime.GOOS != "windows"; dir = filepath.Dir(dir) {
		if info, err := os.Stat(dir); err != nil || info.Mode()&0o001 == 0 {
			break
		}
		if dir == filepath.Dir(dir) {
			return true
		}
	}
	return false
}

// contentsOf returns the folder of a store that has its data. A backup is its own.
func contentsOf(dir string) string {
	if _, err := os.Stat(filepath.Join(dir, "vaults")); err == nil {
		return filepath.Join(dir, "vaults")
	}
	return dir
}

// NoteOpenStore says if every user of this machine can read the chosen local store.
func (a *App) NoteOpenStore() {
	if isReachable(contentsOf(a.Conf.Store)) {
		a.Talk("note: other users of this machine can read the store; to stop that, run: chmod o= %s", Quote(OneLine(a.Conf.Store)))
	}
}

// PrepareCopy prepares the folder for a copy of a store or a backup. An existing one is closed to other users if its
// source is. It leaves errors to the code that fills the folder.
func (a *App) PrepareCopy(source, target string) {
	if private.Folder(target) != nil || !isReachable(contentsOf(target)) || isReachable(contentsOf(source)) {
		return
	}
	if info, err := os.Stat(target); err == nil && Kept(source) != "" && Kept(target) != "" {
		_ = os.Chmod(target, info.Mode()&^0o007) // it fails only where modes mean nothing, or are another user's to set
	}
}

// KeepOutputPrivate runs before a secret is made for standard output, or written there. A shell usually creates the file
// of a redirection readable by all.
func (a *App) KeepOutputPrivate() error {
	file, ok := a.Out.(*os.File)
	if !ok || runtime.GOOS == "windows" {
		return nil
	}
	if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
		if open := private.Exposed(file.Name(), info); open != 0 && file.Chmod(info.Mode()&^open) != nil {
			return WithHint(Usage("other users can read the file of standard output, and this user cannot change its mode"),
				`Remove that file, run "umask 077" in the shell, and repeat the command. On a disk without modes, write through a pipe.`)
		}
	}
	return nil
}

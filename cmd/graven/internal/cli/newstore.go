package cli

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"graven/internal/format/formatgate"
	"graven/internal/fsx/owner"
	"graven/internal/service/creator"
)

// createdFile names the release that created a store. It is in the folder of the first vault, where older releases
// ignore it and backups leave it out.
const createdFile = "meta/host/created"

const createdText = string(formatgate.Current) + "\n"

// MarkNewStore records that this release has created a store with its first vault. The file is not synced, because
// losing it only brings back the notes about older releases.
func MarkNewStore(store, vault string) {
	root, err := os.OpenRoot(store)
	if err != nil {
		return
	}
	defer root.Close()
	if f, err := owner.In(root).OpenFile(filepath.Join("vaults", vault, createdFile), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644); err == nil {
		_, _ = f.WriteString(createdText) // a failure is as harmless as losing it
		_ = f.Close()
	}
}

// StoreCreator returns the release that created a store. The result is empty if the store does not say, and wherever an
// older release may use the store too: on a cluster node, and after a rollback from the creator to this release.
func StoreCreator(store string) creator.Release {
	dir := os.DirFS(store)
	if _, err := fs.Stat(dir, "cluster"); err == nil {
		return ""
	}
	// A vault that was moved here from another store brings its own mark. The oldest mark hides the fewest notes.
	var oldest formatgate.Release
	marks, _ := fs.Glob(dir, "vaults/*/"+createdFile) // the pattern is valid
	for _, name := range marks {
		text, err := fs.ReadFile(dir, name)
		release := formatgate.Release(strings.TrimSuffix(string(text), "\n"))
		if err != nil || !release.Valid() || formatgate.Current.Before(release) {
			continue
		}
		if oldest == "" || release.Before(oldest) {
			oldest = release
		}
	}
	return creator.Release(oldest)
}

// CopyRaises returns [App.NoteRaise] for the store that a command copies vaults to. Call it before that store is opened.
// If the command creates the store, no older release has used it, and the notices are dropped.
func (a *App) CopyRaises(store string) func(notice string) {
	if IsDirectory(filepath.Join(store, "vaults")) {
		return a.NoteRaise
	}
	return func(string) {}
}

// NoteStoreRaise is [App.NoteRaise] for a vault of the chosen local store. It drops the notice if the release that
// created the store can still use the vault.
func (a *App) NoteStoreRaise(notice string) {
	if !StoreCreator(a.Conf.Store).Hides(notice) {
		a.NoteRaise(notice)
	}
}

package cli

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"graven/internal/format/formatgate"
)

// createdFile names the release that created a store. It is in the folder of the first vault, where older releases
// ignore it and backups leave it out.
const createdFile = "meta/host/created"

const createdText = string(formatgate.Current) + "\n"

// MarkNewStore records that this release has created a store with its first vault. The file is not synced, because
// losing it only brings back the notes about older releases.
func MarkNewStore(store, vault string) {
	_ = os.WriteFile(filepath.Join(store, "vaults", vault, createdFile), []byte(createdText), 0o644) // as harmless as losing it
}

// IsNewStore reports whether this release has created a store, so that there is no older one to roll back to. That
// does not follow for the store of a cluster node.
func IsNewStore(store string) bool {
	dir := os.DirFS(store)
	if _, err := fs.Stat(dir, "cluster"); err == nil {
		return false
	}
	marks, _ := fs.Glob(dir, "vaults/*/"+createdFile) // the pattern is valid
	return slices.ContainsFunc(marks, func(name string) bool {
		text, err := fs.ReadFile(dir, name)
		return err == nil && string(text) == createdText
	})
}

// NoteStoreRaise is [App.NoteRaise] for a vault of the chosen local store. It drops the notice if that store is new.
func (a *App) NoteStoreRaise(notice string) {
	if !IsNewStore(a.Conf.Store) {
		a.NoteRaise(notice)
	}
}

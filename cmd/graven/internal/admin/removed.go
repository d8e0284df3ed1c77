package admin

import (
	"context"
	"errors"
	"path/filepath"
	"slices"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/service/backupset"
	"graven/internal/service/keybackup"
	"graven/record/retention"
)

// noteRemovals lets the target note which of its vaults were removed, unless it belongs to another copy of the store.
func (b *backupRun) noteRemovals(ctx context.Context, note func(present []string, tombstone backupset.Tombstones) error) {
	if len(b.keyed)+len(b.keyless) == 0 || errors.Is(errors.Join(b.errs...), graven.ErrConflict) {
		return
	}
	tombstone := func(name string) (*retention.End, error) { return target.Tombstone(ctx, b.a, name) }
	if b.keys != nil {
		tombstone = b.keys.noteRemovals(ctx, tombstone)
	}
	if err := note(b.all, tombstone); err != nil {
		b.a.Talk("warning: a restore from this backup may not know of removed vaults: %s", cli.OneLine(err.Error()))
	}
}

// warnOfRemovedKeys names the removed vaults whose data keys a folder still has.
func (b *backupRun) warnOfRemovedKeys(ctx context.Context, folder *backupset.Folder, where string) {
	keys, found := keybackup.InBackup(where)
	if !found {
		return
	}
	names := slices.Clone([]string(folder.List))
	if b.a.Conf.Server == "" { // the ledger may be gone from the folder already
		removed, err := target.RemovedVaults(b.a.Conf.Store)
		if err != nil {
			b.a.Talk("warning: it is unknown whether this backup has keys of removed vaults: %s", cli.OneLine(err.Error()))
		}
		names = append(names, removed...)
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if slices.Contains(b.all, name) {
			continue
		}
		end, err := target.Tombstone(ctx, b.a, name)
		if err != nil {
			b.a.Talk("warning: it is unknown whether this backup has keys of the removed vault %s: %s", name, cli.OneLine(err.Error()))
		} else if end != nil && filepath.IsLocal(end.ID) && cli.IsDirectory(filepath.Join(keys, end.ID, "data")) {
			b.a.Talk("warning: vault %s was removed, but this backup still has its data keys. Its encrypted values can still be restored, and no erasure reaches them.\n%s",
				name, removalAdvice(folder, where, name, filepath.Join(keys, end.ID)))
		}
	}
}

// removalAdvice says how to take a vault and its keys out of a backup.
func removalAdvice(folder *backupset.Folder, where, name, keys string) string {
	word := func(path string) string {
		if abs, err := filepath.Abs(path); err == nil { // rm must not take it for a flag
			path = abs
		}
		return cli.Quote(cli.OneLine(path))
	}
	paths := word(keys)
	switch at := slices.Index(folder.List, name); {
	case at == 0:
		return "Its keys are in " + paths + ", and its ledger is the top of the backup, which cannot be deleted alone. Start a new backup with: graven backup NEW_DIR\n" +
			"If you need nothing else from the old one, then delete it with: rm -r " + word(where)
	case at > 0 && cli.IsDirectory(folder.Dir(name)):
		paths = word(folder.Dir(name)) + " " + paths
	}
	return "To delete the vault from this backup for good, run: rm -r " + paths + "\n" +
		"Then update the backup's list of vaults with: graven backup " + cli.Quote(cli.OneLine(where))
}

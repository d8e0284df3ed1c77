package admin

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/vaultdir"
	s3archive "graven/internal/service/archive"
	"graven/internal/service/backupset"
	"graven/internal/service/keybackup"
	"graven/internal/service/keybackup/recovery"
	"graven/internal/util/platform"
)

// This file refuses targets at which a backup would only seem to succeed, and finds vaults that have vanished.

// refuseArchiveName refuses a new TARGET that is named like a file.
func refuseArchiveName(where string) error {
	for _, suffix := range []string{".tar.zst", ".zst", ".tar", ".tar.gz", ".tgz", ".zip"} {
		if stem, is := strings.CutSuffix(filepath.Clean(where), suffix); is && !cli.IsDirectory(where) {
			return cli.WithHint(cli.Usage("TARGET %s would be a folder, not an archive", cli.OneLine(where)),
				"For a single file, run: graven backup - >"+cli.Quote(cli.OneLine(stem+".tar.zst")))
		}
	}
	return nil
}

// admitFolder refuses to begin again where the store has had a backup, unless that was evidently deleted. It also refuses
// a test copy.
func (b *backupRun) admitFolder(ctx context.Context, k *keySaver, dir string) error {
	path, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(b.backedUp.Folders, func(f recovery.Folder) bool { return f.Path == path })
	if i >= 0 && s3archive.IsVacant(path) && !wasDeleted(b.backedUp.Folders[i]) {
		return cli.WithHint(fmt.Errorf("%w: %s %w", graven.ErrUnavailable, dir, s3archive.ErrGone),
			"Mount its disk. To start a new backup there, run: graven backup "+cli.Quote(cli.OneLine(dir))+" --take-over")
	}
	if i >= 0 { // the note may have been copied with the store
		original := b.backedUp.Folders[i].Store
		if !cli.Same(original, b.a.Conf.Store) && keybackup.HoldsVault(filepath.Join(original, "vaults", b.names[0]), b.info[b.names[0]].ID) {
			return testCopyError(dir, fmt.Errorf("%w, in %s", keybackup.ErrTestCopy, original))
		}
	}
	return b.refuseTestCopy(ctx, k, dir, i >= 0)
}

func testCopyError(dir string, err error) error {
	return cli.WithHint(fmt.Errorf("%s: %w", dir, err), "Nothing was changed. A test copy needs a backup folder of its own. "+
		"Only if this is the store in service, run: graven backup "+cli.Quote(cli.OneLine(dir))+" --take-over")
}

// wasDeleted reports whether a folder is gone from a parent that has other entries, and is still on the same disk.
func wasDeleted(f recovery.Folder) bool {
	if _, err := os.Lstat(f.Path); err == nil {
		return false
	}
	entries, _ := os.ReadDir(filepath.Dir(f.Path)) // a missing parent has none
	device, err := platform.Device(filepath.Dir(f.Path))
	return err == nil && device == f.Device && slices.ContainsFunc(entries, func(e os.DirEntry) bool { return !vaultdir.IsDriveEntry(e.Name()) })
}

// refuseTestCopy refuses a store that would take a folder's backup away from its original. familiar says that
// this store has backed up there before.
func (b *backupRun) refuseTestCopy(ctx context.Context, k *keySaver, dir string, familiar bool) error {
	folder, err := backupset.Open(dir)
	if err != nil { // there is no backup, or toFolder reports it
		return nil
	}
	defer folder.Close()
	for _, name := range b.names {
		// Most runs are by the owner, and should not open each vault once more.
		if owners := keybackup.OwnersFolder(ctx, k.place, b.info[name].ID); owners == "" && familiar || owners != "" && cli.Same(owners, vaultFile(b.a, name, "")) {
			continue
		}
		earlier, err := folder.Describe(name)
		if err != nil || earlier.ID != b.info[name].ID {
			continue
		}
		err = withReader(ctx, b.a, k.options, name, func(v *graven.Vault) error { return keybackup.CheckSuccessor(ctx, v, k.place, earlier.Size) })
		if errors.Is(err, keybackup.ErrTestCopy) { // the backup of the vault reports any other error
			return testCopyError(dir, err)
		}
	}
	return nil
}

// noteInStore records the vaults and the folder of this backup. A read-only store has no such note.
func (b *backupRun) noteInStore(ctx context.Context, where string) {
	var folder recovery.Folder
	if where != "-" && b.archive == nil {
		folder.Path, _ = filepath.Abs(where)
		folder.Store, _ = filepath.Abs(b.a.Conf.Store)
		folder.Device, _ = platform.Device(where)
	}
	_ = target.WithStoreNotes(ctx, b.a, func(s *graven.Store) error { return recovery.NoteBackedUp(s, b.all, folder, b.keyFlags.takeOver) })
}

// findLostVaults returns an error if vaults that were backed up are neither present nor removed.
func findLostVaults(s *graven.Store, backedUp, present []string) error {
	return lostVaults(slices.DeleteFunc(slices.Clone(backedUp), func(name string) bool {
		if _, found := slices.BinarySearch(present, name); found {
			return true
		}
		end, err := s.Tombstone(name)
		return end != nil || err != nil
	})...)
}

func lostVaults(names ...string) error {
	if len(names) == 0 {
		return nil
	}
	return cli.WithHint(fmt.Errorf("%w: vault %s was backed up, but has vanished without a removal", cli.ErrDamage, strings.Join(names, ", ")),
		"Restore it with: graven restore BACKUP --vault "+names[0]+" --recovery-key PRIVATE_KEY_FILE\n"+
			"To do without it, start a new backup with: graven backup NEW_DIR --take-over")
}

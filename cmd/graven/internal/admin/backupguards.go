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

// refuseEmptyMount refuses to begin again where the store has had a backup, unless that was evidently deleted.
func refuseEmptyMount(ctx context.Context, a *cli.App, dir string) error {
	path, err := filepath.Abs(dir)
	if err != nil || !s3archive.IsVacant(path) {
		return err
	}
	return target.WithStoreNotes(ctx, a, func(s *graven.Store) error {
		note, err := recovery.ReadBackedUp(s)
		i := slices.IndexFunc(note.Folders, func(f recovery.Folder) bool { return f.Path == path })
		if i < 0 || wasDeleted(note.Folders[i]) {
			return err
		}
		return cli.WithHint(fmt.Errorf("%w: %s %w", graven.ErrUnavailable, dir, s3archive.ErrGone),
			"Mount its disk. To start a new backup there, run: graven backup "+cli.Quote(cli.OneLine(dir))+" --take-over")
	})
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

// refuseTestCopy refuses a store that would take a folder's backup away from its original.
func (b *backupRun) refuseTestCopy(ctx context.Context, k *keySaver, dir string) error {
	folder, err := backupset.Open(dir)
	if err != nil { // there is no backup, or toFolder reports it
		return nil
	}
	defer folder.Close()
	for _, name := range b.names {
		earlier, err := folder.Describe(name)
		if err != nil || earlier.ID != b.info[name].ID {
			continue
		}
		err = withReader(ctx, b.a, k.options, name, func(v *graven.Vault) error { return keybackup.CheckSuccessor(ctx, v, k.place, earlier.Size) })
		if errors.Is(err, keybackup.ErrTestCopy) { // the backup of the vault reports any other error
			return cli.WithHint(fmt.Errorf("%s: %w", dir, err), "Nothing was changed. A test copy needs a backup folder of its own. "+
				"Only if this is the store in service, run: graven backup "+cli.Quote(cli.OneLine(dir))+" --take-over")
		}
	}
	return nil
}

// noteInStore records the vaults and the folder of this backup. A read-only store has no such note.
func (b *backupRun) noteInStore(ctx context.Context, where string) {
	var folder recovery.Folder
	if where != "-" && b.archive == nil {
		folder.Path, _ = filepath.Abs(where)
		folder.Device, _ = platform.Device(where)
	}
	_ = target.WithStoreNotes(ctx, b.a, func(s *graven.Store) error { return recovery.NoteBackedUp(s, b.all, folder, b.keyFlags.takeOver) })
}

// findLostVaults returns an error if vaults that were backed up are neither present nor removed.
func findLostVaults(s *graven.Store, present []string) error {
	note, _ := recovery.ReadBackedUp(s) // a user who may not read it can still check the vaults
	return lostVaults(slices.DeleteFunc(note.Vaults, func(name string) bool {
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

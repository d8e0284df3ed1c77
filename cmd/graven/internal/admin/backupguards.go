package admin

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	s3archive "graven/internal/service/archive"
	"graven/internal/service/backupset"
	"graven/internal/service/keybackup"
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

// admitFolder refuses a copy of the store that has backed up to a folder. The note of that was copied with it.
func (b *backupRun) admitFolder(ctx context.Context, k *keySaver, dir string) error {
	noted, familiar := b.backedUp.Find(dir)
	first := b.names[0]
	if familiar && !cli.Same(noted.Store, b.a.Conf.Store) && keybackup.HoldsVault(filepath.Join(noted.Store, "vaults", first), b.info[first].ID) {
		return testCopyError(dir, fmt.Errorf("%w, in %s", keybackup.ErrTestCopy, noted.Store))
	}
	return b.refuseTestCopy(ctx, k, dir, familiar)
}

func testCopyError(dir string, err error) error {
	return cli.WithHint(fmt.Errorf("%s: %w", dir, err), "Nothing was changed. A test copy needs a backup folder of its own. "+
		"Only if this is the store in service, run: graven backup "+cli.Quote(cli.OneLine(dir))+" --take-over")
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

// refuseEmptyMount is [target.RefuseEmptyMount] for the folder of a ledger.
func (b *backupRun) refuseEmptyMount(dir string) error {
	if b.keyFlags.takeOver || !s3archive.IsVacant(dir) {
		return nil
	}
	return target.RefuseEmptyMount(b.backedUp, "graven backup", dir)
}

// noteBackedUp records the vaults and the folder of this backup.
func (b *backupRun) noteBackedUp(where string) {
	if where == "-" || b.archive != nil {
		where = ""
	}
	target.NoteBackedUp(b.a, b.all, where, b.keyFlags.takeOver)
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
		"Restore it with: graven restore BACKUP --vault "+cli.Quote(names[0])+" --recovery-key PRIVATE_KEY_FILE\n"+
			"To do without it, start a new backup with: graven backup NEW_DIR --take-over")
}

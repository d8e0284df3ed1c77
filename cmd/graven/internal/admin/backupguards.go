package admin

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	s3archive "graven/internal/copy/archive"
	"graven/internal/copy/keybackup"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/server/inspect"
)

// This file refuses targets at which a backup would only seem to succeed, and finds vaults that have vanished.

// refuseArchiveName refuses a new TARGET that is named like a file.
func refuseArchiveName(where string) error {
	for _, suffix := range []string{".tar.zst", ".zst", ".tar", ".tar.gz", ".tgz", ".zip"} {
		if stem, is := strings.CutSuffix(filepath.Clean(where), suffix); is && !cli.IsDirectory(where) {
			return cli.WithHint(cli.Usage("TARGET %s would be a folder, not an archive", cli.OneLine(where)),
				"For a single file, run: ", notice.Run("graven backup -"), " >"+cli.Quote(cli.OneLine(stem+".tar.zst")))
		}
	}
	return nil
}

// refuseTestCopy refuses a store that would take a backup away from its original. where is TARGET.
func (b *backupRun) refuseTestCopy(ctx context.Context, source *storeSource, to keybackup.Destination, where string) error {
	unusual := slices.Clone(b.names)
	if err := target.WithStoreNotes(ctx, b.a, func(s *store.Store) error {
		unusual = slices.DeleteFunc(unusual, func(name string) bool { return to.IsUsual(ctx, s, name) })
		return nil
	}); err != nil {
		return err
	}
	for _, name := range unusual {
		var refusal error
		_ = withReader(ctx, b.a, target.ForReading(b.a, source.options), name, func(v *vault.Vault) error { // its backup reports a vault that does not open
			refusal = to.Check(ctx, v)
			return nil
		})
		if keybackup.Refuses(refusal, b.keyFlags.takeOver) {
			return target.TestCopyAdvice(refusal, where, notice.Run("graven backup %s", cli.Quote(cli.OneLine(where))))
		}
	}
	return nil
}

// refuseEmptyMount is [target.RefuseEmptyMount] for the folder of a ledger.
func (b *backupRun) refuseEmptyMount(ctx context.Context, dir string) error {
	if b.keyFlags.takeOver || !s3archive.IsVacant(dir) {
		return nil
	}
	if source, local := b.source.(*storeSource); local && len(b.names) > 0 {
		path, _ := filepath.Abs(dir)
		filled := false
		_ = withReader(ctx, b.a, target.ForReading(b.a, source.options), b.names[0], func(v *vault.Vault) error { // its backup reports a vault that does not open
			filled = keybackup.WasFilled(v, path)
			return nil
		})
		if filled {
			return target.EmptyMount(notice.Of("graven backup"), dir)
		}
	}
	return target.RefuseEmptyMount(b.backedUp, notice.Of("graven backup"), dir)
}

// noteBackedUp records the vaults and the folder of this backup.
func (b *backupRun) noteBackedUp(where string) {
	switch {
	case where == "-":
		where = ""
	case b.archive != nil:
		where = b.bucket.Name
	}
	target.NoteBackedUp(b.a, b.all, where, b.keyFlags.takeOver)
}

// lostLedgers returns the error for the copied vaults whose read ledgers are missing.
func (b *backupRun) lostLedgers() (err error) {
	for _, name := range b.copied {
		if b.source.lacksLedger(name) {
			err = errors.Join(err, cli.WithHint(fmt.Errorf("%w: %s", cli.ErrDamage, inspect.LedgerMissing(name)), b.source.advise(b.a.RestoreLedgerAdvice(name))))
		}
	}
	return err
}

// lostVaults returns the error for vaults that are neither present nor removed.
func lostVaults(names ...string) error {
	if len(names) == 0 {
		return nil
	}
	return cli.WithHint(fmt.Errorf("%w: vault %s has vanished without a removal", cli.ErrDamage, strings.Join(names, ", ")),
		"Restore it with: ", notice.Run("graven restore BACKUP --vault %s --recovery-key PRIVATE_KEY_FILE", cli.Quote(names[0])), "\n"+
			"To do without it, start a new backup with: ", notice.Run("graven backup NEW_DIR --take-over"))
}

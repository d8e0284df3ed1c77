package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	s3archive "graven/internal/copy/archive"
	"graven/internal/copy/backup"
	"graven/internal/copy/backupset"
	"graven/internal/copy/keybackup"
	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/server/reads"
	"graven/internal/util/owner"
)

func backupCommand(a *cli.App) *cobra.Command {
	var verify bool
	var f keyFlags
	cmd := &cobra.Command{
		Use:   "backup TARGET [--recovery-key FILE | --ledger-only] [--verify]",
		Short: "Back up the store, verifying the data as it is copied",
		Long: "Back up every vault of the store to the directory TARGET. The store can stay in use. If TARGET already\n" +
			"holds a backup, only new data is copied, and the earlier backup stays valid until the new one is\n" +
			"complete.\n\n" +
			"A restore also needs the store's keys. Give the public half of a recovery key once, here or to\n" +
			"\"graven init\". The store remembers it, and from then on each backup to a directory also saves the data\n" +
			"keys and the signing keys, encrypted to it. Keep the private half elsewhere, for \"graven restore\".\n" +
			"An erasure reaches those keys with the next backup, so TARGET must allow files to be replaced.\n\n" +
			"Without the keys, the ledger is still copied, but the exit code is 4, unless a key backup still has\n" +
			"them or a signer holds them. Pass --ledger-only if you want no keys." +
			cli.Details +
			"Each vault, read ledgers included, is copied as of its published checkpoint. TARGET can also be\n" +
			"s3://BUCKET/PREFIX or -. Those backups never have the encrypted keys, because no erasure could reach\n" +
			"them. \"graven manual backup\" compares all the ways to back up.\n\n" +
			"To add a recovery key, name it together with the known ones. To replace them, add --forget-recovery-key,\n" +
			"which needs no TARGET. After a restore or a move, or to start again on a new disk, pass --take-over\n" +
			"once. Never do that from a test copy.\n\n" +
			"With --vault, only that vault and its read ledger are backed up. GRAVEN_VAULT and the vault setting\n" +
			"do not narrow a backup.\n\n" +
			"TARGET has the layout of a vault directory, plus a manifest, backup.txt, that you can check with\n" +
			"sha256sum -c. Further vaults are in other-vaults/NAME, each with its own backup.txt, and vaults.txt\n" +
			"lists them all. The encrypted keys are in keys. If TARGET is -, a full backup is written to standard\n" +
			"output as a .tar.zst archive, and the result to standard error.\n\n" +
			"Every log line, root hash, block and value is verified as it is copied. A damaged vault is reported\n" +
			"and its earlier backup stays valid. The other vaults are still backed up.\n\n" +
			"Each run also verifies a share of what TARGET already has, and copies again what is damaged there.\n" +
			"--verify reads every file in TARGET and in a separate key backup, and the vault's whole log. The keys\n" +
			"in TARGET are compared in every backup.\n\n" +
			"With --server, the backup is fetched from a running server or any cluster node, and TARGET is on\n" +
			"this machine. That requires the role audit. A server never sends its keys.\n\n" +
			"In a bucket, Object Lock keeps the backup for as long as the ledger's retention periods and holds\n" +
			"require. AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION and AWS_ENDPOINT_URL say how to reach\n" +
			"the bucket. Signing keys are never uploaded. See \"graven manual archive\".",
		Example: "  graven backup /mnt/backup/ledger\n\n" +
			"  # Once, unless graven init had --recovery-key:\n" +
			"  " + recovery.Keygen + "\n" +
			"  graven backup /mnt/backup/ledger --recovery-key recovery.pub",
		Args: cli.Args(func(cmd *cobra.Command, argv []string) error {
			if f.forget && len(argv) == 0 {
				return nil
			}
			return cobra.ExactArgs(1)(cmd, argv)
		}),
		RunE: func(cmd *cobra.Command, argv []string) error {
			if err := f.check(strings.Join(argv, "")); err != nil {
				return err
			}
			if len(argv) == 0 {
				return f.remember(cmd.Context(), a)
			}
			if argv[0] == "" {
				return cli.Usage("TARGET is empty: expected a directory, or - for standard output")
			}
			if argv[0] == "-" && cli.IsTerminal(a.Out) {
				return cli.Usage("refusing to write a backup to a terminal; redirect it to a file: %w >ledger.tar.zst", notice.Run("graven backup -"))
			}
			if s3archive.IsURL(argv[0]) {
				bucket, place, err := openBucket(argv[0])
				if err != nil {
					return err
				}
				return runBackup(cmd.Context(), a, argv[0], &backupRun{verify: verify, keyFlags: f, archive: s3archive.New(bucket, place, s3archive.Options{}), bucket: keybackup.ToBucket(bucket, place)})
			}
			if argv[0] != "-" {
				if err := cmp.Or(target.RefuseRemote("TARGET", argv[0]), refuseArchiveName(argv[0]), cli.Apart("TARGET", argv[0], a.Conf.Store)); err != nil {
					return err
				}
			}
			return runBackup(cmd.Context(), a, argv[0], &backupRun{verify: verify, keyFlags: f})
		},
	}
	cmd.Flags().StringArrayVar(&f.files, "recovery-key", nil, "file with the public recovery key, which the store remembers for later backups; can be repeated")
	cmd.Flags().BoolVar(&f.forget, "forget-recovery-key", false, "drop the recovery keys that --recovery-key does not name")
	cmd.Flags().BoolVar(&f.takeOver, "take-over", false, "after a restore, a move or a change of disks, make TARGET the backup of this store as it is; never on a test copy")
	cmd.Flags().BoolVar(&f.ledgerOnly, "ledger-only", false, "save no keys, and do not fail for lack of them")
	cmd.Flags().BoolVar(&verify, "verify", false, "read all that TARGET already has, and copy again what is damaged there")
	return cmd
}

// backupRun is a backup of one or more vaults.
type backupRun struct {
	outcomes
	coverage
	verify   bool
	keyFlags keyFlags
	keys     *keySaver // nil unless the keys are saved under a recovery key
	source   source
	archive  *s3archive.Archive    // nil unless the target is a bucket
	bucket   keybackup.Destination // the same, to check who may write there
	progress *cli.VaultsProgress
	copied   []string // the vaults whose ledgers were backed up
	keyless  []string // those of them whose keys are saved nowhere
	unsaved  string   // the kinds of those keys
}

// copyFunc copies one vault to the target.
type copyFunc func(name string, o backup.Options) (*backup.Report, error)

func runBackup(ctx context.Context, a *cli.App, target string, b *backupRun) (err error) {
	if b.source, b.coverage, err = openSource(ctx, a); err != nil {
		return err
	}
	if err := b.compareWithKey(ctx, a); err != nil {
		return err
	}
	server, remote := b.source.(*serverSource)
	if remote {
		server.addLedgers(&b.coverage)
	}
	if !b.keyFlags.takeOver {
		b.gap = errors.Join(b.gap, b.lost)
	}
	b.outcomes = outcomes{a: a, several: len(b.names) > 1, missed: b.gap}
	if b.archive != nil {
		err = b.toBucket(ctx)
	} else if target == "-" {
		err = b.toStream(ctx)
		out := a.Out
		a.Out = a.Err // standard output has the archive
		defer func() { a.Out = out }()
	} else {
		if err := b.refuseEmptyMount(ctx, target); err != nil {
			return err
		}
		if store, is := b.source.(*storeSource); is {
			if err := b.prepareFolder(ctx, store, target); err != nil {
				return err
			}
		}
		undo := cli.Undoing(target)
		if !remote {
			a.PrepareCopy(a.Conf.Store, target)
		}
		err = b.toFolder(ctx, target)
		undo(errors.Join(err, b.err("backup")))
	}
	if err != nil {
		return errors.Join(b.gap, err) // the gap may be why the target seems to belong to another store
	}
	if len(b.copied) > 0 {
		b.noteBackedUp(target)
	}
	b.gap = errors.Join(b.gap, b.lostLedgers())
	b.missed = b.gap
	return errors.Join(b.print(b.summary), b.err("backup"), b.gap, b.missingKeys(ctx, target))
}

// toFolder backs up to a directory. It returns only errors that end the command.
func (b *backupRun) toFolder(ctx context.Context, target string) (err error) {
	if err := owner.MkdirAll(target, 0o755); err != nil {
		return fmt.Errorf("%s: %w", target, err)
	}
	folder, err := backupset.Open(target)
	if err != nil {
		return backupAdvice(err, nil)
	}
	defer folder.Close()
	var set *backupset.Writer
	if b.several || len(folder.List) > 0 && slices.Contains(b.all, b.names[0]) {
		if set, err = b.source.beginSet(target, b.names, b.all); err != nil {
			return backupAdvice(err, nil)
		}
		defer func(set *backupset.Writer) { err = errors.Join(err, set.Close()) }(set)
		folder = set.Folder
		b.names = slices.DeleteFunc(slices.Clone(set.List), func(name string) bool { return !slices.Contains(b.names, name) })
	}
	b.progress = b.a.NewVaultsProgress("backed up", b.names, func(name string) int64 {
		if name == b.names[0] {
			return 0 // it reports its own total at once
		}
		earlier, _ := folder.Describe(name) // without one, everything is copied
		return b.info[name].LogBytes + max(0, b.info[name].BlockBytes-earlier.SealedBytes)
	})
	err = b.each(ctx, func(name string, o backup.Options) (*backup.Report, error) {
		return b.source.backup(ctx, name, folder.Dir(name), o)
	}, backupAdvice, set)
	if err == nil && b.keys != nil {
		b.finishReplacement(ctx)
	}
	if err == nil && set != nil {
		b.noteSet(set, target)
		b.noteRemovals(ctx, set.NoteRemovals)
	}
	if err == nil {
		b.dropRemovedKeys(ctx)
	}
	return err
}

// despiteDisposals continues a copy from a later checkpoint if a block of its own was disposed of meanwhile. The target
// keeps what it has got, and each repetition has a block less to copy.
func despiteDisposals(copyTo copyFunc) copyFunc {
	const mostDisposals = 1000
	return func(name string, o backup.Options) (*backup.Report, error) {
		r, err := copyTo(name, o)
		for n := 0; n < mostDisposals && errors.Is(err, errreason.BlockDisposed); n++ {
			r, err = copyTo(name, o)
		}
		return r, err
	}
}

// each backs up every vault to a target that may hold earlier backups. set is nil unless that is a folder with
// several vaults. It returns only errors that end the command.
func (b *backupRun) each(ctx context.Context, copyTo copyFunc, advice func(error, *backup.Report) error, set *backupset.Writer) error {
	diverged := map[string]bool{}
	for i, name := range b.names {
		if of, isLedger := reads.Of(name); isLedger && diverged[of] {
			b.fail(name, cli.WithHint(fmt.Errorf("%w: the read ledger was left out, because the backup of vault %q is of another history", base.ErrConflict, of), ""))
			continue
		}
		r, err := b.vault(ctx, name, despiteDisposals(copyTo))
		diverged[name] = errors.Is(err, base.ErrConflict) && !s3archive.Archived(err)
		switch {
		case endsCommand(ctx, err):
			return err
		case diverged[name] && i == 0 && set != nil && set.Extended: // the folder belongs to another copy of the store
			return errors.Join(advice(err, r), set.Undo())
		case err != nil:
			if errors.Is(err, base.ErrDamaged) {
				nameDamaged(ctx, b.a, name)
			}
			b.fail(name, advice(err, r))
		}
	}
	return nil
}

// vault backs up one vault, and records the result if the copy is complete.
func (b *backupRun) vault(ctx context.Context, name string, copyTo copyFunc) (*backup.Report, error) {
	b.progress.Begin(name)
	defer b.progress.End()
	r, err := copyTo(name, backup.Options{Verify: b.verify, Progress: b.progress.Progress}) // the keys are judged below
	if !s3archive.Archived(err) {                                                           // an archive without locks is still a backup
		return r, err
	}
	for _, note := range r.Notes {
		b.vaultNote(name, note)
	}
	for _, warning := range r.Warnings {
		b.in(name).Talk("warning: vault %q: %s", name, warning.Map(cli.OneLine))
	}
	b.copied = append(b.copied, name)
	if errors.Is(err, s3archive.ErrIncomplete) {
		return r, err
	}
	text := fmt.Sprintf("ok: vault %s, size %d, root %v; %d files of %s, %s written", r.Vault, r.Size, r.Root, r.Files, cli.FormatBytes(r.Bytes), cli.FormatBytes(r.Written))
	if r.Before > 0 {
		text += fmt.Sprintf(" after the backup of size %d", r.Before)
	}
	item := map[string]any{
		"vault": r.Vault, "id": r.ID, "origin": r.Origin, "size": r.Size, "root": r.Root.String(), "time": cli.FormatTime(r.Time),
		"before": r.Before, "files": r.Files, "bytes": r.Bytes, "written": r.Written, "keys": r.Keys,
	}
	if warnings := b.withWarning(name, r.Warnings); len(warnings) > 0 {
		item["warnings"] = warnings
	}
	var keysErr error
	if b.keys != nil {
		text, keysErr = b.reportKeys(name, text, item)
	} else if !b.keyFlags.ledgerOnly && !b.info[name].Mirror {
		text, keysErr = b.requireKeys(ctx, name, r, text, item)
	}
	b.add(item, text)
	if keysErr != nil {
		b.fail(name, keysErr)
	}
	return r, err
}

// noteSet explains a new layout.
func (b *backupRun) noteSet(set *backupset.Writer, target string) {
	if set.Extended {
		b.a.Talk("note: vault %s is at the top of %s. The other vaults are in %s/NAME there, each with its own backup.txt.", set.List[0], cli.OneLine(target), backupset.Others)
	}
}

// backupAdvice says what to do where a backup's errors need other advice than
// those of other commands. r is what came with the error; nil: the vault was not
// looked at.
func backupAdvice(err error, r *backup.Report) error {
	still := ""
	if r != nil && r.Before > 0 {
		still = fmt.Sprintf("\nThe earlier backup, of size %d, is still good.", r.Before)
	}
	switch {
	case errors.Is(err, s3archive.ErrIncomplete):
		return cli.WithHint(err, "Every backup tries again. Until one succeeds, a restore requires --salvage.\nList all damage with: ", notice.Run("graven check"), "\nRepair it with: ", notice.Run("graven repair --from ANOTHER-BACKUP"))
	case errors.Is(err, base.ErrNotEmpty):
		return cli.WithHint(err, "Choose a new or empty directory, or one that holds an earlier backup of this vault.")
	case errors.Is(err, base.ErrConflict):
		return cli.WithHint(err, "Nothing was changed. Back up to a different directory, and find out why the vault and this backup differ.")
	case errors.Is(err, base.ErrFull):
		return cli.WithHint(err, "Free some disk space on the target and run the backup again; it resumes where it stopped."+still)
	case errors.Is(err, base.ErrDamaged) && r == nil:
		return cli.WithHint(err, "The existing backup is damaged and cannot be extended or restored. To salvage its intact data, run: sh BACKUP/rescue.sh rescued")
	case errors.Is(err, base.ErrDamaged):
		return cli.WithHint(err, "List all damage with: ", notice.Run("graven check"), "\nRepair it with: ", notice.Run("graven repair --from BACKUP%s", still))
	}
	return err
}

func (b *backupRun) summary() map[string]any {
	out := b.outcomes.summary()
	if len(b.keyless) > 0 || len(b.errs) > 0 {
		out["ok"] = false
	}
	return out
}

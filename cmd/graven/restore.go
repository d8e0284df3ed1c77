package main

import (
	"context"
	"errors"
	"os"

	"github.com/spf13/cobra"

	"graven"
	"graven/local"
	"graven/proof"
)

func (a *app) restoreCommand() *cobra.Command {
	var vkey string
	cmd := &cobra.Command{
		Use:   "restore SOURCE [--vkey KEY|@FILE]",
		Short: "Restore the vaults of a backup",
		Long: "Restore every vault of a backup. SOURCE is a backup directory, a .tar.zst file, or - to read such a\n" +
			"file from standard input. With --vault, only that vault and its read ledger are restored. The store\n" +
			"is created if it does not exist. A vault keeps its name, so the store must not already have a vault\n" +
			"of that name. --vault '' restores all vaults even if GRAVEN_VAULT or the vault setting selects one.\n\n" +
			"Each vault is verified before it appears in the store: file hashes, log lines, root hashes, blocks,\n" +
			"values, states and the checkpoint's signature. A vault that is damaged, incomplete or missing from\n" +
			"the backup is reported and not restored; the others are. To finish an interrupted restore, run it\n" +
			"again.\n\n" +
			"With --vkey, the vault that --vault names, or else the backup's first vault, must belong to the log\n" +
			"with that verifier key.\n\n" +
			"You can read a restored vault and create proofs from it, but it is read-only until you run\n" +
			"graven adopt. This is because records written after the backup are missing from the vault, and\n" +
			"others may have seen them. Unless the backup includes the signing keys, pass your own copies of them\n" +
			"to graven adopt with --key.",
		Example: "  graven restore /mnt/backup/ledger --store /srv/ledger\n" +
			"  graven adopt --nothing-newer --key log.skey --key cosigner.skey --store /srv/ledger",
		Args: args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			if err := refuseEmpty(cmd, "vkey"); err != nil {
				return err
			}
			return a.restore(cmd.Context(), argv[0], vkey)
		},
	}
	cmd.Flags().StringVar(&vkey, "vkey", "", "refuse the backup unless its log has this verifier key (or @FILE to read the key from a file)")
	return cmd
}

// readLogKey reads the value of --vkey, which may be empty.
func (a *app) readLogKey(ctx context.Context, vkey string) (string, error) {
	if vkey == "" {
		return "", nil
	}
	key, err := a.readVKey(ctx, vkey, proof.TypeEd25519)
	if err != nil {
		return "", err
	}
	if _, err := proof.ParseVKey(key); err != nil {
		return "", usage("--vkey: %w", err)
	}
	return key, nil
}

func (a *app) restore(ctx context.Context, source, vkey string) (err error) {
	r := &restoreRun{outcomes: outcomes{a: a}, source: source}
	if r.vkey, err = a.readLogKey(ctx, vkey); err != nil {
		return err
	}
	inSource := source
	if source == "-" {
		inSource = ""
	}
	if err := apart("--store", a.conf.Store, inSource); err != nil {
		return err
	}
	undo := undoing(a.conf.Store)
	defer func() { undo(err) }()
	if err := ofNoCluster(a.conf.Store); err != nil {
		return err
	}
	if r.store, err = local.OpenForRestore(ctx, a.conf.Store, graven.Options{LockWait: a.conf.LockWait}); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.store.Close()) }()
	if info, statErr := os.Stat(source); source != "-" && (statErr != nil || info.IsDir()) {
		err = r.fromFolder(ctx)
	} else {
		err = r.fromStream(ctx)
	}
	if err != nil {
		return err
	}
	return r.finish(ctx)
}

// repairBackupAdvice is needed because a backup does not read the sealed blocks that its target already has.
const repairBackupAdvice = "If the original store is intact, you can repair a backup directory: run sha256sum -c backup.txt " +
	"in the vault's folder there, delete the damaged files, and run graven backup again."

func restoreAdvice(err error) error {
	switch {
	case errors.Is(err, graven.ErrVaultExists):
		return withHint(err, "Nothing was changed. Restore into another store: --store DIR")
	case errors.Is(err, errNotAnArchive):
		return withHint(err, "Nothing was restored. SOURCE must be a directory or a complete .tar.zst file that graven backup wrote. If this file is a backup, it is truncated or damaged: use another copy.")
	case errors.Is(err, graven.ErrDamaged):
		return withHint(err, "Nothing was restored. Use another backup. To salvage the intact data of a damaged backup, run sh rescue.sh OUT in its directory.\n"+repairBackupAdvice)
	case errors.Is(err, graven.ErrOtherKey):
		return withHint(err, "Nothing was restored. The backup and the verifier key belong to different logs. graven key prints a vault's verifier key.")
	case errors.Is(err, graven.ErrFull):
		return withHint(err, "Nothing was restored. Free some disk space for the store and run the restore again.")
	case errors.Is(err, graven.ErrNotFound):
		return withHint(err, "SOURCE must be a directory that contains backup.txt, a .tar.zst file, or - for standard input.")
	}
	return err
}

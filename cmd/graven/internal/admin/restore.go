package admin

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	s3archive "graven/internal/copy/archive"
	"graven/internal/copy/keybackup"
	"graven/internal/copy/restoring"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/local"
)

type restoreFlags struct {
	partial                           restorePartial
	vkey, before, keyBackup, drillDir string
	recoveryKeys, keys, upTo          []string
	drill, storeGiven, ledgerOnly     bool
	hasKeys, ownKeys                  bool // SOURCE has a key backup in it; that is the one in keyBackup
}

func (f *restoreFlags) usesKeys() bool { return f.drill || !f.ledgerOnly }

func (f *restoreFlags) check(a *cli.App, cmd *cobra.Command, source string) error {
	var inSource string
	if inSource, f.hasKeys = keybackup.InBackup(source); f.hasKeys && len(f.recoveryKeys) > 0 && !cmd.Flags().Changed("key-backup") {
		f.keyBackup, f.ownKeys = inSource, true
	}
	switch err := cli.RefuseEmpty(cmd, "vkey", "uploaded-before", "key-backup", "drill-dir"); {
	case err != nil:
		return err
	case f.ledgerOnly && (len(f.recoveryKeys) > 0 || f.keyBackup != ""):
		return cli.Usage("--ledger-only cannot be used with --recovery-key or --key-backup")
	case len(f.recoveryKeys) > 0 && f.keyBackup == "":
		return f.refuseKeyless(cmd, a, source)
	case !f.drill && f.drillDir != "":
		return cli.Usage("--drill-dir requires --drill")
	case !f.drill && len(f.keys) > 0:
		return cli.Usage("--key requires --drill; after a real restore, pass the key to graven adopt")
	}
	for _, name := range []string{"passphrase-file", "passphrase-command", "signer-socket", "master-key-file", "master-key-command"} {
		if flag := cmd.Flag(name); flag.Changed && flag.Value.String() != "" && !f.usesKeys() {
			return cli.Usage("--%s is for keys, so it cannot be used with --ledger-only", name)
		}
	}
	return nil
}

// refuseKeyless is for a source without keys. A folder may have lost them, which a drill must not pass over.
func (f *restoreFlags) refuseKeyless(cmd *cobra.Command, a *cli.App, source string) error {
	err := cli.Usage("%s is not a backup folder with keys in it, so --recovery-key requires --key-backup PLACE", cli.OneLine(source))
	if info, gone := os.Stat(source); f.drill && source != "-" && !s3archive.IsURL(source) && (gone != nil || info.IsDir()) {
		r := &restoreRun{outcomes: outcomes{a: a, errs: []error{err}}, keyPlace: filepath.Join(source, keybackup.Subfolder)}
		r.Source = source
		r.noteDrill(cmd.Context(), a, cmd.Flags().Changed("store"))
	}
	return cli.WithHint(err, "Check the path. If the keys were saved elsewhere, name that place with --key-backup. To restore only the ledger, pass --ledger-only instead.")
}

func restoreCommand(a *cli.App) *cobra.Command {
	var f restoreFlags
	cmd := &cobra.Command{
		Use:   "restore SOURCE [--recovery-key FILE | --ledger-only] [--vkey KEY|@FILE] [--drill]",
		Short: "Restore the vaults of a backup",
		Long: "Restore every vault of the backup in the directory SOURCE, and verify it. The private half of the\n" +
			"recovery key, in --recovery-key, decrypts the data keys and the signing keys. The command fails if keys\n" +
			"are missing, unless you pass --ledger-only. The store is created if it does not exist. To finish an\n" +
			"interrupted restore, run it again.\n\n" +
			"You can read a restored vault and create proofs from it, but it is read-only until you run\n" +
			"\"graven adopt\", because others may have seen records that were written after the backup." +
			cli.Details +
			"SOURCE can also be s3://BUCKET/PREFIX, a .tar.zst file, or - to read such a file from standard input.\n\n" +
			"With --vault, only that vault and its read ledger are restored. A removed vault is restored only\n" +
			"if --vault names it. A vault keeps its name. An earlier restore of it\n" +
			"that has not been adopted is replaced if this backup continues it, unless it has a keyring: delete that\n" +
			"restore first, or use another store. No other vault is ever replaced.\n\n" +
			"Each vault is verified before it appears in the store: file hashes, log lines, root hashes, blocks,\n" +
			"values, states and the checkpoint's signature. A vault that is damaged, incomplete or missing from\n" +
			"the backup is reported and not restored; the others are.\n\n" +
			"With --vkey, GRAVEN_LOG_KEY or the setting log-key, the vault that --vault names, or else the backup's\n" +
			"first vault, must have one of the given keys. Each other key applies to the vault whose log it names.\n\n" +
			"If the keys are in another place than SOURCE, such as a server's key backup, name it with --key-backup.\n" +
			"The passphrase or master key that you give protects the keys in the new store. The command says\n" +
			"which encrypted values are readable, erased or without a key.\n\n" +
			"--drill only tests the backups. It restores into a temporary folder, decrypts every value, checks\n" +
			"that the saved signing keys fit, prints a report and removes the folder. It fails if a real restore\n" +
			"would lose anything that the backups should hold. If --store is the store that was backed up, the\n" +
			"drill leaves a note of its result there, for graven status.\n\n" +
			"Objects in a bucket are read by version id, so it does not matter if they were overwritten or hidden\n" +
			"by delete markers. SOURCE can also be a directory to which such an archive was downloaded; see\n" +
			"\"graven manual archive\". An interrupted restore from a bucket keeps its downloads for the next run.\n" +
			"See \"graven manual restore\", and for --salvage \"graven manual check\".",
		Example: "  graven restore /mnt/backup/ledger --recovery-key recovery.key\n" +
			"  graven restore /mnt/backup/ledger --recovery-key recovery.key --drill\n" +
			"  graven restore s3://records/ledger --key-backup s3://keys/ledger --recovery-key recovery.key --vkey @log.vkey",
		Args: cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			if err := f.check(a, cmd, argv[0]); err != nil {
				return err
			}
			f.storeGiven = cmd.Flags().Changed("store")
			archived, err := findArchive(argv[0], f.before)
			if err != nil {
				return err
			}
			return restore(cmd.Context(), a, argv[0], &f, archived)
		},
	}
	cmd.Flags().StringVar(&f.vkey, "vkey", "", "refuse the backup unless its log has this verifier key (or @FILE to read the key from a file)")
	cmd.Flags().StringVar(&f.before, "uploaded-before", "", "from a bucket, restore the newest backup that was uploaded before this time, date or age")
	cmd.Flags().StringArrayVar(&f.upTo, "up-to", nil, "VAULT=SIZE: from a bucket, restore that vault's newest backup with at most SIZE records; can be repeated")
	cmd.Flags().StringVar(&f.keyBackup, "key-backup", "", "take the keys from this directory or s3://BUCKET/PREFIX instead of SOURCE")
	cmd.Flags().StringArrayVar(&f.recoveryKeys, "recovery-key", nil, "file with the private recovery key, which decrypts the saved keys; can be repeated")
	cmd.Flags().BoolVar(&f.ledgerOnly, "ledger-only", false, "restore no keys, and do not fail for lack of them")
	cmd.Flags().BoolVar(&f.drill, "drill", false, "only test the backups, in a temporary folder")
	cmd.Flags().StringVar(&f.drillDir, "drill-dir", "", "directory for the temporary folder of --drill (default $TMPDIR)")
	cmd.Flags().StringArrayVar(&f.keys, "key", nil, "with --drill, a file with a saved signing key to test; can be repeated")
	f.partial.addFlags(cmd)
	return cmd
}

// restore reads from archived, unless that is nil.
func restore(ctx context.Context, a *cli.App, source string, f *restoreFlags, archived *archiveSource) (err error) {
	r := &restoreRun{outcomes: outcomes{a: a}, advice: memberAdvice, partial: f.partial, ownKeys: f.ownKeys, keyPlace: f.keyBackup}
	r.Run = restoring.Run{Source: source, Earlier: f.before != "", Salvage: f.partial.salvage, Passphrase: a.Conf.Passphrase().Given(), TempDir: f.drillDir, HasKeys: f.hasKeys, LedgerOnly: f.ledgerOnly}
	if r.upTo, err = f.parseUpTo(archived); err != nil {
		return err
	}
	if err := r.partial.prepare(ctx, a, source, archived, f.drill); err != nil {
		return err
	}
	a.Conf.UseOwnKey(f.vkey)
	if r.key, err = target.GivenKey(ctx, a); err != nil {
		return err
	}
	if f.keyBackup != "" {
		if r.Keys, err = openKeySource(ctx, f.keyBackup, f.recoveryKeys); err != nil {
			if f.ownKeys && (errors.Is(err, keybackup.ErrWrongKey) || errors.Is(err, base.ErrNotFound)) {
				err = cli.WithHint(err, "Nothing was restored. Give the private half of the recovery key that the store had at its last backup to this folder. "+
					"To restore only the ledger, pass --ledger-only instead.")
			}
			if f.drill && !endsCommand(ctx, err) && !errors.As(err, new(*cli.UsageError)) { // such as a key that no longer fits
				r.errs = append(r.errs, err)
				r.noteDrill(ctx, a, f.storeGiven)
			}
			return err
		}
	}
	if f.usesKeys() {
		if r.KeyOptions, err = target.WithKeys(ctx, a, base.Options{}); err != nil {
			return err
		}
	}
	if f.drill {
		return cli.IfInterrupted(r.runDrill(ctx, f, archived), "The drill did not finish, so there is no verdict on the backup.")
	}
	inSource := source
	if source == "-" || s3archive.IsURL(source) {
		inSource = ""
	}
	if err := cmp.Or(cli.Apart("--store", a.Conf.Store, inSource), cli.Apart("--store", a.Conf.Store, f.keyBackup)); err != nil {
		return err
	}
	undo := cli.Undoing(a.Conf.Store)
	defer func() { undo(err) }()
	if err := refuseNode(a, nodeRestoreAdvice); err != nil {
		return err
	}
	if inSource != "" {
		a.PrepareCopy(inSource, a.Conf.Store)
	}
	err = r.run(ctx, archived, r.finish)
	return cli.IfInterrupted(err, r.restoredSoFar())
}

// restoredSoFar says what an interrupted restore leaves behind.
func (r *restoreRun) restoredSoFar() string {
	if len(r.restored) == 0 {
		return "Nothing was restored by this run. To restore, run the same command again."
	}
	return "The restore did not finish. Vaults restored so far: " + cli.OneLine(strings.Join(r.restored, ", ")) + ". To finish, run the same command again."
}

// run restores the ledgers and then their keys. It calls finish while the store is still open.
func (r *restoreRun) run(ctx context.Context, archived *archiveSource, finish func(context.Context) error) (err error) {
	a, source := r.a, r.Source
	if r.store, err = local.OpenForRestore(ctx, a.Conf.Store, target.WithMemory(ctx, a, base.Options{LockWait: a.LockWait()})); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.store.Close()) }()
	if archived != nil {
		err = r.fromBucket(ctx, archived)
	} else if info, statErr := os.Stat(source); source != "-" && (statErr != nil || info.IsDir()) {
		err = r.fromFolder(ctx)
	} else {
		err = r.fromStream(ctx)
	}
	if err == nil {
		err = r.restoreKeys(ctx)
	}
	if err != nil {
		return err
	}
	return finish(ctx)
}

const salvageAdvice = "--salvage restores what is intact. If the log is damaged, it also needs an earlier checkpoint: --checkpoint FILE. " +
	"Without one, extract the intact values with: sh BACKUP/rescue.sh rescued"

var repairBackupAdvice = notice.Of("If the original store is intact, you can repair a backup directory with: ", notice.Run("graven backup DIR --verify --store ORIGINAL"))

func restoreAdvice(err error) error {
	switch {
	case errors.Is(err, base.ErrVaultExists):
		return cli.WithHint(err, "Nothing was changed. Restore into another store: --store DIR")
	case errors.Is(err, errNotAnArchive):
		return cli.WithHint(err, "Nothing was restored. SOURCE must be a directory or a complete .tar.zst file that graven backup wrote. If this file is a backup, it is truncated or damaged: use another copy.")
	case lacksSalvagedValues(err):
		return cli.WithHint(err, salvagedAdvice)
	case errors.Is(err, base.ErrDamaged):
		return cli.WithHint(err, "Nothing was restored. Use another backup. "+salvageAdvice+"\n", repairBackupAdvice)
	case errors.Is(err, base.ErrOtherKey):
		return cli.WithHint(err, "Nothing was restored. The backup and the verifier key belong to different logs. ", notice.Run("graven key"), " prints a vault's verifier key.")
	case errors.Is(err, base.ErrFull):
		return cli.WithHint(err, "Nothing was restored. Free some disk space for the store and run the restore again.")
	case errors.Is(err, base.ErrNotFound):
		return cli.WithHint(err, "SOURCE must be a directory that contains backup.txt, a .tar.zst file, or - for standard input.")
	}
	return err
}

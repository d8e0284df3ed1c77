package retentioncmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/copy/archive"
	"graven/internal/copy/indir"
	"graven/internal/copy/keybackup"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/local"
	"graven/internal/maintenance/retentionadmin"
)

// keyrings runs one command on the keyring of the chosen vault, or else of every vault.
type keyrings struct {
	a          *cli.App
	options    base.Options
	withLedger bool // the chosen vault includes its read ledger
}

// newKeyrings reads the passphrase and the master key once for all vaults. The store is opened for reading, so the
// commands also work on mirrors, restored vaults and cluster nodes.
func newKeyrings(ctx context.Context, a *cli.App) (*keyrings, error) {
	o, err := target.WithKeys(ctx, a, base.Options{LockWait: a.LockWait()})
	return &keyrings{a: a, options: target.ForReading(a, o)}, err
}

// with opens one vault. The store is opened once for each, so that memory does not grow with their number.
func (k *keyrings) with(ctx context.Context, name string, o base.Options, fn func(*vault.Vault) error) (err error) {
	s, err := target.OpenWith(ctx, k.a, o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	v, err := s.Vault(ctx, name)
	if err != nil {
		return err
	}
	return fn(v)
}

// exclusively is with for a command that rewrites the keyring. It holds the store's lock, and opens no vault under it,
// because a cluster node's vaults must not be opened for writing.
func (k *keyrings) exclusively(ctx context.Context, name string, o base.Options, fn func(*vault.Vault) error) (err error) {
	// A reader recovers the vault after a crash, but only while the lock is free.
	if err := k.with(ctx, name, o, func(*vault.Vault) error { return nil }); err != nil {
		return err
	}
	lock, err := local.Open(ctx, k.a.Conf.Store, base.Options{LockWait: o.LockWait})
	if errors.Is(err, base.ErrLocked) {
		return cli.WithHint(err, "Stop that process first, or wait for it to end (--lock-wait sets how long).")
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	return k.with(ctx, name, o, fn)
}

// chosen lists the vaults to work on.
func (k *keyrings) chosen(ctx context.Context) (target.VaultList, error) {
	conf := k.a.Conf
	if !conf.VaultGiven {
		return target.Vaults(ctx, k.a)
	}
	all, err := target.Vaults(ctx, k.a.With(func(c *cli.Config) { c.Consistency = "eventual" }))
	if k.withLedger {
		return target.VaultList{Names: target.WithReadLedger(conf.Vault, all.Names)}, err
	}
	if left := slices.DeleteFunc(all.Names, func(name string) bool { return name == conf.Vault }); len(left) > 0 && !conf.VaultFlag {
		k.a.Talk("note: %s selects vault %s and leaves out %s; to cover all vaults, pass --vault ''",
			cli.OneLine(conf.VaultSetting), cli.OneLine(conf.Vault), strings.Join(left, ", "))
	}
	return target.VaultList{Names: []string{conf.Vault}}, err
}

// each calls fn with the name of each vault. A failure in one vault does not stop the others.
func (k *keyrings) each(ctx context.Context, fn func(name string) error) error {
	list, err := k.chosen(ctx)
	if err != nil {
		return err
	}
	if err := target.CompareVaults(ctx, k.a, list.Names); err != nil {
		return err
	}
	list.Tell(k.a)
	errs := []error{list.Gap}
	for _, name := range list.Names {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := fn(name); err != nil {
			errs = append(errs, fmt.Errorf("keyring of vault %q: %w", name, err))
			if errors.Is(err, base.ErrLocked) {
				break
			}
		}
	}
	return errors.Join(errs...)
}

// eachVault is each for a command that needs the vault open.
func (k *keyrings) eachVault(ctx context.Context, fn func(*vault.Vault) error) error {
	return k.each(ctx, func(name string) error { return k.with(ctx, name, k.options, fn) })
}

// dirCommand completes a command whose argument is the directory of a keyring backup. A backup is known by its
// absolute path.
func dirCommand(a *cli.App, cmd *cobra.Command, run func(k *keyrings, ctx context.Context, dir string) error) *cobra.Command {
	cmd.Args = cli.Args(cobra.ExactArgs(1))
	cmd.RunE = func(cmd *cobra.Command, argv []string) error {
		if argv[0] == "" || argv[0] == "-" {
			return cli.Usage("DIR %q: expected the directory of a keyring backup", argv[0])
		}
		dir, err := filepath.Abs(argv[0])
		if err != nil {
			return err
		}
		if cmd.Name() == "forget" && strings.HasPrefix(argv[0], "node:") { // a node that has left its cluster
			dir = argv[0]
		} else if place, err := archive.ParsePlace(argv[0]); err == nil {
			dir = place.String()
		}
		k, err := newKeyrings(cmd.Context(), a)
		if err != nil {
			return err
		}
		return run(k, cmd.Context(), dir)
	}
	return cmd
}

func keyringBackupCommand(a *cli.App) *cobra.Command {
	var f saveFlags
	cmd := &cobra.Command{
		Use:   "backup DIR [--recovery-key FILE] [--take-over]",
		Short: "Back up the keys to another place than the ledger",
		Long: "Most stores do not need this command, because \"graven backup\" saves the keys with the ledger. Use it\n" +
			"if the ledger's backup is in a bucket or on write-once media, and run it before each such backup.\n\n" +
			"Save the data keys and the signing keys of every vault, or of --vault and its read ledger, encrypted to\n" +
			"the recovery key. Without --recovery-key, that is the one that the store knows. The store can stay in use.\n\n" +
			"An earlier backup in DIR is brought up to date, and so loses shredded keys and those of removed vaults.\n" +
			"Keep DIR apart from the ledger's backups, on storage that allows files to be replaced. It may be\n" +
			"s3://BUCKET/PREFIX, and is the same kind of backup that \"graven serve --key-backup\" keeps.",
		Example: "  graven keyring backup /mnt/keys/ledger --recovery-key recovery.pub",
		Args:    cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			k, err := newKeyrings(cmd.Context(), a)
			if err != nil {
				return err
			}
			k.withLedger = true
			return k.saveKeys(cmd.Context(), argv[0], f)
		},
	}
	cmd.Flags().StringArrayVar(&f.keyFiles, "recovery-key", nil, "file with the public recovery key to encrypt to; may be repeated")
	cmd.Flags().BoolVar(&f.forget, "forget-recovery-key", false, "drop the recovery keys of DIR that this command does not use")
	cmd.Flags().BoolVar(&f.takeOver, "take-over", false, "after a recovery or a move, make this store the backup's owner, so that its shreds reach DIR and other copies are refused; never on a test copy")
	return cmd
}

func keyringRestoreCommand(a *cli.App) *cobra.Command {
	return withRecoveryKey(a, dirCommand(a, &cobra.Command{
		Use:   "restore DIR [--recovery-key FILE]",
		Short: "Add the data keys of a backup to the keyring of every vault",
		Long: "Add the files of a keyring backup that the keyring lacks, or that are damaged in it. Keys that the\n" +
			"ledger has shredded stay shredded. A shred that only the backup knows applies to a restored vault or a\n" +
			"mirror, unless a hold or a period keeps the key. Without --vault, every vault is restored.\n\n" +
			"Run it after \"graven restore\", before or after \"graven adopt\". It also gives a mirror the keys to read\n" +
			"encrypted values. No other process may be writing to the store.\n\n" +
			"With --recovery-key, DIR is the folder of \"graven backup\", or a separate key backup, which may be\n" +
			"s3://BUCKET/PREFIX. Before \"graven adopt\", the signing keys are installed too. The passphrase or master\n" +
			"key that you give protects what is restored.",
		Example: "  graven keyring restore /mnt/backup/ledger --recovery-key recovery.key",
	}, (*keyrings).restore), "file with the private recovery key of a key backup", (*keyrings).restoreKeys)
}

func (k *keyrings) restore(ctx context.Context, dir string) error {
	if _, err := os.Stat(dir); err != nil {
		return err
	}
	if _, found := keybackup.InBackup(dir); found {
		return cli.WithHint(cli.Usage("the keys in %s are encrypted to a recovery key", dir),
			"Give its private half: ", notice.Run("graven keyring restore %s --recovery-key PRIVATE_KEY_FILE", cli.Quote(cli.OneLine(dir))))
	}
	found := false
	restore := func(v *vault.Vault) error {
		o, err := retentionadmin.New(v).Overview(ctx)
		if err != nil {
			return err
		}
		if _, err := os.Stat(filepath.Join(dir, v.ID().String())); err != nil && !encrypts(o) {
			return nil
		}
		found = true
		added, err := indir.RestoreKeyring(ctx, v, dir)
		if err != nil {
			return notFound(err, "Give the directory that graven keyring backup wrote. It has a folder for the id of each vault, which graven status shows.")
		}
		k.warn(v, keybackup.Warnings(v, dir)...)
		inv, err := k.tellInventory(ctx, v)
		if err != nil {
			return err
		}
		result, failure := "ok", error(nil)
		if inv.Incomplete() && v.Status().Mirror == "" {
			result, failure = "incomplete", cli.WithHint(errLacksKeys, "")
		}
		return cmp.Or(k.a.Print(map[string]any{"vault": v.Name(), "id": v.ID().String(), "added": added, "inventory": inv}, func(w io.Writer) {
			fmt.Fprintf(w, "%s: vault %s, %s of data keys added\n", result, v.Name(), cli.CountOf(added, "file"))
		}), failure)
	}
	err := k.each(ctx, func(name string) error { return k.exclusively(ctx, name, k.options, restore) })
	if err == nil && !found {
		k.a.Talk("No vault has an encrypted class, so nothing was restored.")
	}
	return err
}

var errLacksKeys = fmt.Errorf("%w: the key backup lacks keys that the ledger uses", retention.ErrNoKey)

// tellInventory says what a vault can read after a restore.
func (k *keyrings) tellInventory(ctx context.Context, v *vault.Vault) (*retention.Inventory, error) {
	inv, err := retentionadmin.New(v).Inventory(ctx, true)
	if err != nil {
		return nil, fmt.Errorf("its data keys could not be counted: %w", err)
	}
	target.TellInventory(k.a, inv, v.Name(), v.Status().Mirror != "")
	return inv, nil
}

func keyringForgetCommand(a *cli.App) *cobra.Command {
	return dirCommand(a, &cobra.Command{
		Use:   "forget DIR",
		Short: "Record that a backup of the keyring was destroyed",
		Long: "Record that you have destroyed the keyring backup in DIR, so that erasure reports no longer list it as\n" +
			"pending. This command deletes nothing, and refuses a backup that still exists.\n" +
			"\"graven keyring status\" lists the known backups.\n\n" +
			"For the keyring of a node that has left a cluster, give the name from the report: node:NAME:ID.",
		Example: "  graven keyring forget /mnt/keys/old",
	}, (*keyrings).forget)
}

func (k *keyrings) forget(ctx context.Context, dir string) error {
	if err := k.eachVault(ctx, func(v *vault.Vault) error {
		return cmp.Or(keybackup.CheckDestroyed(ctx, v, dir, os.Getenv), keybackup.CheckDestroyed(ctx, v, filepath.Join(dir, keybackup.Subfolder), os.Getenv))
	}); err != nil {
		return cli.WithHint(err, "Nothing was forgotten.")
	}
	found := false
	err := k.eachVault(ctx, func(v *vault.Vault) error {
		dir := dir
		err := v.Keyring().ForgetBackup(dir)
		if errors.Is(err, base.ErrNotFound) { // it may be the folder of graven backup
			dir = filepath.Join(dir, keybackup.Subfolder)
			err = v.Keyring().ForgetBackup(dir)
		}
		if errors.Is(err, base.ErrNotFound) {
			return nil
		} else if err != nil {
			return err
		}
		found = true
		return k.a.Print(map[string]any{"vault": v.Name(), "forgotten": dir}, func(w io.Writer) {
			fmt.Fprintf(w, "ok: vault %s has forgotten the backup in %s\n", v.Name(), cli.OneLine(dir))
		})
	})
	if err == nil && !found {
		return cli.WithHint(fmt.Errorf("keyring backup %s: %w", dir, base.ErrNotFound), "See the known backups with: ", notice.Run("graven keyring status"))
	}
	return err
}

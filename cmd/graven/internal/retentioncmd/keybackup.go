package retentioncmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/service/archive"
	"graven/internal/service/keybackup"
	"graven/internal/service/keybackup/recovery"
	"graven/record/retention"
)

// withRecoveryKey adds --recovery-key to a [dirCommand]. With that flag, run takes the command's place.
func withRecoveryKey(a *cli.App, cmd *cobra.Command, usage string, run func(k *keyrings, ctx context.Context, place string, keyFiles []string) error) *cobra.Command {
	files, plain := cmd.Flags().StringArray("recovery-key", nil, usage+"; may be repeated"), cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, argv []string) error {
		if len(*files) == 0 && archive.IsURL(argv[0]) {
			return cli.Usage("a key backup in a bucket requires --recovery-key FILE")
		} else if len(*files) == 0 {
			return plain(cmd, argv)
		}
		k, err := newKeyrings(cmd.Context(), a)
		if err != nil {
			return err
		}
		return run(k, cmd.Context(), argv[0], *files)
	}
	return cmd
}

func printIndented(w io.Writer, lines []string) {
	for _, line := range lines {
		fmt.Fprintf(w, "  %s\n", cli.OneLine(line))
	}
}

func (k *keyrings) saveKeys(ctx context.Context, where string, keyFiles []string) error {
	to, err := target.RecoveryRecipients(ctx, keyFiles)
	if err != nil {
		return err
	}
	place, err := target.KeyPlaceToWrite("DIR", where)
	if err != nil {
		return err
	}
	if k.a.Conf.VaultGiven {
		to = to.ForOneVault()
	}
	waiting := map[string]bool{}
	err = k.eachVault(ctx, func(v *graven.Vault) error {
		if k.takeOver {
			v.Keyring().TakeOver(place.String())
		}
		saved, err := keybackup.Save(ctx, v, place, to)
		if k.takeOver && errors.Is(err, graven.ErrConflict) {
			return cli.WithHint(err, "The take-over is not undone: this store's shreds may have reached the backup. If it is a test copy, run the same command on the vault in service, which puts its keys back.")
		}
		if errors.Is(err, graven.ErrConflict) {
			return cli.WithHint(err, "")
		} else if err != nil {
			return err
		}
		if saved.Waiting {
			waiting[v.Name()] = true
		}
		k.warn(v, keybackup.Warnings(v, place.String())...)
		out := struct {
			Vault  string `json:"vault"`
			ID     string `json:"id"`
			Backup string `json:"backup"`
			keybackup.Saved
		}{v.Name(), v.ID().String(), place.String(), saved}
		return k.a.Print(out, func(w io.Writer) {
			fmt.Fprintf(w, "ok: vault %s, %s of data keys in %s\n", v.Name(), cli.CountOf(saved.Files, "file"), cli.OneLine(place.String()))
			printIndented(w, keybackup.DescribeKeys(saved.SigningKeys))
			if saved.DroppedRecoveryKey {
				k.a.Talk("warning: vault %s: %s", v.Name(), keybackup.DroppedKeyWarning)
			}
			if saved.PutBack {
				k.warn(v, `keys that another copy had shredded are in the backup again; if those erasures are meant for this vault, repeat them with "graven shred"`)
			} else if saved.Repaired > 0 {
				fmt.Fprintln(w, "  the backup had lost files, which were written again")
			}
		})
	})
	if err == nil && len(waiting) > 0 {
		err = k.eachVault(ctx, func(v *graven.Vault) error {
			if !waiting[v.Name()] {
				return nil
			}
			return k.finishReplacement(ctx, v, place, to)
		})
	}
	return k.noteRemovals(ctx, err, func(end *retention.End) error { return keybackup.NoteRemoval(ctx, place, end) })
}

// finishReplacement drops an earlier recovery key from a vault that has waited for the others.
func (k *keyrings) finishReplacement(ctx context.Context, v *graven.Vault, place keybackup.Place, to keybackup.Recipients) error {
	saved, err := keybackup.Save(ctx, v, place, to)
	if saved.Waiting {
		k.warn(v, recovery.UnfinishedWarning(place.String()))
	} else if saved.DroppedRecoveryKey {
		k.warn(v, keybackup.DroppedKeyWarning)
	}
	return err
}

// noteRemovals follows a backup with the result failure, and calls note for each removed vault of the store. It leaves the
// backup of another copy alone.
func (k *keyrings) noteRemovals(ctx context.Context, failure error, note func(*retention.End) error) error {
	names, err := target.RemovedVaults(k.a.Conf.Store)
	if len(names) == 0 || errors.Is(failure, graven.ErrConflict) {
		return cmp.Or(failure, err)
	}
	for _, name := range names {
		end, err := target.Tombstone(ctx, k.a, name)
		if end != nil {
			err = note(end)
		}
		if err != nil {
			failure = errors.Join(failure, fmt.Errorf("noting the removal of vault %q: %w", name, err))
		}
	}
	return failure
}

func (k *keyrings) warn(v *graven.Vault, warnings ...string) {
	for _, warning := range warnings {
		k.a.Talk("warning: vault %s: %s", v.Name(), cli.OneLine(warning))
	}
}

func (k *keyrings) warnIfRemoved(v *graven.Vault, saved keybackup.Vault) {
	if saved.Removed != 0 {
		k.warn(v, keybackup.RemovalWarning)
	}
}

func (k *keyrings) restoreKeys(ctx context.Context, where string, keyFiles []string) error {
	ids, err := target.RecoveryIdentities(ctx, keyFiles...)
	if err != nil {
		return err
	}
	inside, inBackup := keybackup.InBackup(where)
	if inBackup {
		where = inside
	}
	place, err := target.KeyPlace("DIR", where)
	if err != nil {
		return err
	}
	var restored []keybackup.Vault // without mirrors, whose backups need no keys
	restore := func(v *graven.Vault) error {
		r, err := keybackup.Restore(ctx, v, place, ids)
		if err != nil {
			return notFound(err, "Give the folder of graven backup, or the place that --key-backup named. The keys there have a folder for the id of each vault, which graven status shows.")
		}
		if v.Status().Mirror == "" {
			restored = append(restored, r.Vault)
		}
		k.warnIfRemoved(v, r.Vault)
		r.CheckProtection(k.a.Conf.Passphrase().Given(), k.a.Conf.MasterKey().Given())
		if r.OtherRecoveryKey { // the inventory would call those keys missing
			return k.printRestored(v, r, nil)
		}
		return k.printRestored(v, r, k.tellInventory(ctx, v))
	}
	err = k.each(ctx, func(name string) error { return k.exclusively(ctx, name, k.options, restore) })
	if !inBackup || len(restored) == 0 {
		return err
	}
	return errors.Join(err, target.WithStoreNotes(ctx, k.a, func(s *graven.Store) error {
		return target.RecallRecoveryKey(ctx, k.a, s, place, ids, restored)
	}))
}

// printRestored fails if the backup could not supply all that it should have.
func (k *keyrings) printRestored(v *graven.Vault, r keybackup.Restored, inv *retention.Inventory) (failure error) {
	result, lines := "incomplete", r.Lines()
	switch {
	case len(r.Problems) > 0:
		failure = fmt.Errorf("%w: %s of the key backup could not be used", graven.ErrDamaged, cli.CountOf(len(r.Problems), "file"))
	case len(r.SigningKeys) > 0 && r.SigningKeys[0].State == keybackup.KeyMissing:
		failure = fmt.Errorf("the log's signing key: %w; try a newer key backup", graven.ErrNotFound)
	case inv != nil && inv.Incomplete():
		failure = fmt.Errorf("%w: the key backup lacks keys that the ledger uses", graven.ErrNoKey)
	default:
		result = "ok"
	}
	if slices.ContainsFunc(r.SigningKeys, func(k keybackup.SigningKey) bool { return k.State == keybackup.KeySaved }) {
		lines = append(lines, "signing keys are installed only between graven restore and graven adopt")
	}
	out := struct {
		Of string `json:"vault"`
		keybackup.Restored
		Inventory *retention.Inventory `json:"inventory,omitempty"`
	}{v.Name(), r, inv}
	if err := k.a.Print(out, func(w io.Writer) {
		fmt.Fprintf(w, "%s: vault %s, %s of data keys added\n", result, v.Name(), cli.CountOf(r.Added, "file"))
		printIndented(w, lines)
	}); err != nil || failure == nil {
		return err
	}
	return cli.WithHint(failure, "")
}

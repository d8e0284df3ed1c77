package retentioncmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/copy/archive"
	"graven/internal/copy/keybackup"
	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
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

// saveFlags are those of keyring backup.
type saveFlags struct {
	keyFiles         []string
	forget, takeOver bool
}

// recipients returns the recovery keys of the flags, or else those of the store.
func (f saveFlags) recipients(ctx context.Context, a *cli.App, where string) (to keybackup.Recipients, err error) {
	if len(f.keyFiles) > 0 {
		to, err = target.RecoveryRecipients(ctx, f.keyFiles)
	} else {
		err = target.WithStoreNotes(ctx, a, func(s *store.Store) error {
			to, err = keybackup.Known(s)
			return err
		})
	}
	if err == nil && len(to.PublicKeys()) == 0 {
		err = cli.WithHint(cli.Usage("keys are saved only under a recovery key, and the store knows none"),
			"Unless you have one, create it with: "+recovery.Keygen+"\nThen run: ", notice.Run("graven keyring backup %s --recovery-key recovery.pub", cli.Quote(cli.OneLine(where))))
	}
	if f.forget {
		to = to.Replacing()
	}
	return to, err
}

func (k *keyrings) saveKeys(ctx context.Context, where string, f saveFlags) error {
	to, err := f.recipients(ctx, k.a, where)
	if err != nil {
		return err
	}
	place, err := target.KeyPlaceToWrite("DIR", where)
	if err != nil {
		return err
	}
	if !f.takeOver && keybackup.SiteOf(place, k.a.Conf.Store, "").Empty {
		if err := target.RefuseEmptyMount(target.BackedUp(k.a), notice.Run("graven keyring backup"), where); err != nil {
			return err
		}
	}
	if err := k.refuseTestCopy(ctx, place, where, f); err != nil {
		return err
	}
	if k.a.Conf.VaultGiven {
		to = to.ForOneVault()
	}
	waiting, claim := map[string]bool{}, keybackup.Claim{Sole: true, TakeOver: f.takeOver}
	err = k.eachVault(ctx, func(v *vault.Vault) error {
		if f.takeOver {
			v.Keyring().TakeOver(place.String())
		}
		saved, err := keybackup.Save(ctx, v, place, to)
		claim.Sole = claim.Sole && saved.Sole
		if f.takeOver && errors.Is(err, base.ErrConflict) && !errors.Is(err, keybackup.ErrDropsKey) {
			return cli.WithHint(err, "The take-over is not undone: this store's shreds may have reached the backup. If it is a test copy, delete it, and run the same command on the vault in service, which puts its keys back.")
		}
		if errors.Is(err, base.ErrConflict) {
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
				printIndented(w, []string{keybackup.DroppedKeyNote})
			}
			if saved.PutBack {
				k.warn(v, notice.Sprintf(`keys that another copy had shredded are in the backup again; if those erasures are meant for this vault, repeat them with "%s"`, notice.Run("graven shred")))
			} else if saved.Repaired > 0 {
				fmt.Fprintln(w, "  the backup had lost files, which were written again")
			}
		})
	})
	if err == nil && len(waiting) > 0 {
		err = k.eachVault(ctx, func(v *vault.Vault) error {
			if !waiting[v.Name()] {
				return nil
			}
			return k.finishReplacement(ctx, v, place, to)
		})
	}
	if errors.Is(err, base.ErrConflict) {
		return err
	}
	if err == nil && !archive.IsURL(where) {
		target.NoteBackedUp(k.a, nil, where, false)
	}
	return errors.Join(err, target.DropRemovedKeys(ctx, k.a, place, claim))
}

// refuseTestCopy asks all vaults before the first is saved.
func (k *keyrings) refuseTestCopy(ctx context.Context, place keybackup.Place, where string, f saveFlags) (refusal error) {
	list, _ := k.chosen(ctx) // the backup reports this error, and those of each vault
	for _, name := range list.Names {
		_ = k.with(ctx, name, k.options, func(v *vault.Vault) error {
			if err := keybackup.CheckOwner(ctx, v, place); keybackup.Refuses(err, f.takeOver) {
				refusal = cmp.Or(refusal, err)
			}
			return nil
		})
	}
	command := notice.Run("graven keyring backup %s", cli.Quote(cli.OneLine(where)))
	for _, file := range f.keyFiles {
		command = notice.Run("%s --recovery-key %s", command, cli.Quote(cli.OneLine(file)))
	}
	return target.TestCopyAdvice(refusal, where, command)
}

// finishReplacement drops an earlier recovery key from a vault that has waited for the others.
func (k *keyrings) finishReplacement(ctx context.Context, v *vault.Vault, place keybackup.Place, to keybackup.Recipients) error {
	saved, err := keybackup.Save(ctx, v, place, to)
	if saved.Waiting {
		return cli.WithHint(keybackup.Unfinished(place), "")
	} else if saved.DroppedRecoveryKey {
		k.a.Talk("note: vault %s: %s", v.Name(), keybackup.DroppedKeyNote)
	}
	return err
}

func (k *keyrings) warn(v *vault.Vault, warnings ...notice.Notice) {
	for _, warning := range warnings {
		k.a.InAnyVault(v.Name()).Talk("warning: vault %s: %s", v.Name(), warning.Map(cli.OneLine))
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
	k.withLedger = true
	var restored []keybackup.Vault // without mirrors, whose backups need no keys
	restore := func(v *vault.Vault) error {
		r, err := keybackup.Restore(ctx, v, place, ids)
		if err != nil {
			return notFound(err, "Give the folder of graven backup, or the place that --key-backup named. The keys there have a folder for the id of each vault, which graven status shows.")
		}
		if v.Status().Mirror == "" {
			restored = append(restored, r.Vault)
		}
		r.CheckProtection(k.a.Conf.Passphrase().Given(), k.a.Conf.MasterKey().Given())
		if r.OtherRecoveryKey { // the inventory would call those keys missing
			return k.printRestored(v, r, nil)
		}
		inv, err := k.tellInventory(ctx, v)
		if err != nil {
			return err
		}
		return k.printRestored(v, r, inv)
	}
	err = k.each(ctx, func(name string) error { return k.exclusively(ctx, name, k.options, restore) })
	if !inBackup || len(restored) == 0 {
		return err
	}
	return errors.Join(err, target.WithStoreNotes(ctx, k.a, func(s *store.Store) error {
		return target.RecallRecoveryKey(ctx, k.a, s, place, ids, restored)
	}))
}

// printRestored fails if the backup could not supply all that it should have.
func (k *keyrings) printRestored(v *vault.Vault, r keybackup.Restored, inv *retention.Inventory) (failure error) {
	result, lines := "incomplete", r.Lines()
	switch {
	case len(r.Problems) > 0:
		failure = fmt.Errorf("%w: %s of the key backup could not be used", base.ErrDamaged, cli.CountOf(len(r.Problems), "file"))
	case len(r.SigningKeys) > 0 && r.SigningKeys[0].State == keybackup.KeyMissing:
		failure = fmt.Errorf("the log's signing key: %w; try a newer key backup", base.ErrNotFound)
	case len(r.Unprotected) > 0:
		failure = fmt.Errorf("%w: %w", base.ErrConflict, r.Unprotected[0])
	case inv != nil && inv.Incomplete():
		failure = errLacksKeys
	default:
		result = "ok"
	}
	if slices.ContainsFunc(r.SigningKeys, func(k keybackup.SigningKey) bool { return k.State == keybackup.KeySaved }) {
		lines = append(lines, notice.Of("signing keys are installed only after a restore, and before its adoption"))
	}
	out := struct {
		Of string `json:"vault"`
		keybackup.Restored
		Inventory *retention.Inventory `json:"inventory,omitempty"`
	}{v.Name(), r, inv}
	if err := k.a.Print(out, func(w io.Writer) {
		fmt.Fprintf(w, "%s: vault %s, %s of data keys added\n", result, v.Name(), cli.CountOf(r.Added, "file"))
		printIndented(w, notice.Texts(lines))
	}); err != nil || failure == nil {
		return err
	}
	return cli.WithHint(failure, "")
}

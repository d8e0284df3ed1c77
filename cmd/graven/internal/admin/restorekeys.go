package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	s3archive "graven/internal/copy/archive"
	"graven/internal/copy/backup"
	"graven/internal/copy/keybackup"
	"graven/internal/copy/restoring"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
)

// openKeySource finds a wrong place or recovery key before the ledger is downloaded.
func openKeySource(ctx context.Context, place string, recoveryKeys []string) (k *restoring.KeyBackup, err error) {
	k = &restoring.KeyBackup{Plain: len(recoveryKeys) == 0}
	if inside, found := keybackup.InBackup(place); found {
		place = inside
	}
	if k.Place, err = target.KeyPlace("--key-backup", place); err != nil {
		return nil, err
	}
	const advice = "Nothing was restored. Give the place that graven serve --key-backup wrote to, or that graven keyring backup wrote to. " +
		"If that command had --recovery-key, and only then, give the private key with --recovery-key FILE."
	const without = "If it is lost for good, pass --ledger-only instead, to restore the ledger alone; see \"graven manual restore\"."
	switch {
	case !k.Plain:
		if k.Identities, err = target.RecoveryIdentities(ctx, recoveryKeys...); err != nil {
			return nil, err
		}
		if k.Vaults, err = keybackup.Vaults(ctx, k.Place, k.Identities); errors.Is(err, base.ErrNotFound) {
			err = cli.WithHint(err, advice+"\n"+without)
		} else if errors.Is(err, keybackup.ErrWrongKey) {
			err = cli.WithHint(err, "Nothing was restored. Give the private key for the public key that the server last had as --recovery-key.\n"+without)
		} else if errors.Is(err, base.ErrDenied) {
			err = cli.WithHint(err, "Nothing was restored. The credentials must allow listing and reading the key backup.")
		}
		return k, err
	case s3archive.IsURL(place):
		return nil, cli.Usage("a key backup in a bucket requires --recovery-key FILE")
	}
	if _, err := os.ReadDir(place); err != nil {
		return nil, fmt.Errorf("--key-backup: %w", err)
	}
	masters, _ := fs.Glob(os.DirFS(place), "*/master") // the pattern is valid
	for _, name := range masters {
		v, err := keybackup.PlainVault(place, path.Dir(name))
		if err != nil {
			return nil, fmt.Errorf("--key-backup: %w", err)
		}
		k.Vaults = append(k.Vaults, v)
	}
	if len(masters) == 0 {
		return nil, cli.WithHint(cli.Usage("--key-backup %s holds no keyring that can be read without --recovery-key", place), advice)
	}
	return k, nil
}

// shortfall fails the command.
func (r *restoreRun) shortfall(list ...notice.Notice) {
	for _, n := range list {
		loss := notice.With(restoring.LossError(n.Text), n.Commands)
		if r.Drill != nil {
			r.errs = append(r.errs, loss)
		} else {
			r.failBackup(loss)
		}
	}
}

// admit makes a restore refuse a vault before it writes anything.
func (r *restoreRun) admit(ctx context.Context, o *backup.RestoreOptions) {
	accept, storedAs := o.Accept, o.StoredAs
	o.Accept = func(info backup.Info) error {
		if err := accept(info); err != nil {
			return err
		}
		err := r.Admit(ctx, cmp.Or(storedAs, info.Vault), info, r.a.Conf.VaultGiven)
		if !errors.Is(err, restoring.ErrNoKeys) {
			return err
		}
		source := cli.Quote(cli.OneLine(r.Source))
		advice := notice.Of("Give the private half of the recovery key: ", notice.Run("graven restore %s --recovery-key PRIVATE_KEY_FILE", source))
		if !r.HasKeys {
			advice = notice.Of("This backup has no keys. Pass --signer-socket if a signer holds them, or name their backup: ",
				notice.Run("graven restore %s --key-backup PLACE --recovery-key PRIVATE_KEY_FILE", source))
		}
		return cli.WithHint(err, advice, "\nIf you want only the ledger, pass --ledger-only.")
	}
}

// describe adds to the text about a vault. The JSON has the same in fields.
func (r *restoreRun) describe(name string, lines ...notice.Notice) {
	for _, line := range lines {
		if r.Drill != nil {
			r.described[name] = append(r.described[name], line.Text)
		} else if !r.a.JSON() {
			r.in(name).Talk("vault %s: %s", name, line.Map(cli.OneLine))
		}
	}
}

// restoreKeys gives each restored vault its keys, and says what can be read. It follows the ledgers, because a server saves
// keys before their records. It returns only errors that end the command.
func (r *restoreRun) restoreKeys(ctx context.Context) error {
	for i, item := range r.items {
		name, _ := item["vault"].(string)
		if !slices.Contains(r.restored, name) {
			continue
		}
		switch err := withReader(ctx, r.a, r.KeyOptions, name, func(v *vault.Vault) error { return r.keysOf(ctx, v, item) }); {
		case err == nil:
		case endsCommand(ctx, err):
			return err
		case r.LedgerOnly && r.Drill == nil:
			r.describe(name, notice.Of("its data keys could not be counted: "+err.Error()))
		default:
			r.lines[i] = strings.Replace(r.lines[i], "ok: ", "incomplete: ", 1)
			item["ok"], item["error"] = false, err.Error()
			r.fail(name, fmt.Errorf("vault %q: %w", name, err))
		}
	}
	if !r.a.Conf.VaultGiven {
		shortfalls, warnings := r.AbsentVaults(ctx, r.store, slices.Concat(r.failed, r.removed))
		r.shortfall(notice.Backup.Each(shortfalls)...)
		r.warnings = append(r.warnings, notice.Backup.Each(warnings)...)
	}
	return nil
}

// skipsKeys reports whether the source has keys that this restore does not take.
func (r *restoreRun) skipsKeys() bool { return r.HasKeys && r.Keys == nil }

// recallRecoveryKey lets the next backup of the restored store save its keys again.
func (r *restoreRun) recallRecoveryKey(ctx context.Context) {
	if !r.ownKeys || len(r.restored) == 0 {
		return
	}
	if err := target.RecallRecoveryKey(ctx, r.a, r.store, r.Keys.Place, r.Keys.Identities, r.Keys.Vaults); err != nil {
		r.warnings = append(r.warnings, notice.KeyBackup.Sprintf("the store does not know its recovery key: %v. %s", err, giveRecoveryKey))
	}
}

// withReader opens one vault for reading, while this process holds the store's lock.
func withReader(ctx context.Context, a *cli.App, o base.Options, name string, fn func(*vault.Vault) error) (err error) {
	o.ReadOnly = true
	s, err := target.OpenWith(ctx, a, o)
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

// keysOf completes one vault, and adds the findings to the report.
func (r *restoreRun) keysOf(ctx context.Context, v *vault.Vault, item map[string]any) error {
	name := v.Name()
	found, err := r.Complete(ctx, v)
	r.warnings = append(r.warnings, found.Warnings...)
	r.shortfall(found.Shortfalls...)
	r.describe(name, found.Lines...)
	r.noteKeys(name, found, item)
	if found.Removed {
		item["removed"] = true
	}
	if !found.Newest.IsZero() {
		item["time"] = cli.FormatTime(found.Newest)
	}
	if inv := found.Inventory; inv != nil {
		item["inventory"] = inv
		if r.Drill != nil {
			r.describe(name, notice.Plain(append(target.InventoryLines(inv), found.Conclusion...))...)
		} else {
			target.TellInventory(r.a, inv, name, v.Status().Mirror != "" || r.skipsKeys() || found.NeedsOtherKey()) // other lines say how to add them
		}
	}
	if errors.Is(err, restoring.ErrShredsSkipped) {
		return cli.WithHint(err, "That step restores the newest backup in $TMPDIR. Correct the cause and repeat the command, or repeat those shreds yourself after graven adopt.")
	}
	return err
}

// noteKeys keeps what the JSON and the final advice say about a vault's keys.
func (r *restoreRun) noteKeys(name string, found *restoring.Findings, item map[string]any) {
	if found.KeyTests != nil {
		item["signingKeys"] = found.KeyTests
	}
	if found.Taken == nil {
		return
	}
	item["keyBackup"], r.installed = found.Taken, r.installed || found.Installed
	if size := found.Taken.SignableSize; size > 0 {
		r.signable = append(r.signable, fmt.Sprintf("%s=%d", name, size))
	}
	if state := found.LogKey(); state != "" && state != keybackup.KeyMissing {
		item["keys"] = state != keybackup.KeyHeld
		r.keyless = slices.DeleteFunc(r.keyless, func(other string) bool { return other == name })
	}
}

// vaultFile returns the path of a file in a vault of the store.
func vaultFile(a *cli.App, vault, name string) string {
	return filepath.Join(a.Conf.Store, "vaults", vault, name)
}

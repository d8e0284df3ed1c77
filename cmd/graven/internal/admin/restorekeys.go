package admin

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	s3archive "graven/internal/service/archive"
	"graven/internal/service/keybackup"
	"graven/local"
)

// keySource is the key backup of a restore.
type keySource struct {
	place  keybackup.Place
	plain  bool // it is a folder from "keyring backup" without a recovery key, which has no signing keys
	ids    keybackup.Identities
	vaults []keybackup.Vault // as they were before the ledger was read
}

// openKeySource finds a wrong place or recovery key before the ledger is downloaded.
func openKeySource(ctx context.Context, place string, recoveryKeys []string) (k *keySource, err error) {
	k = &keySource{plain: len(recoveryKeys) == 0}
	if k.place, err = target.KeyPlace("--key-backup", place); err != nil {
		return nil, err
	}
	const advice = "Nothing was restored. Give the place that graven serve --key-backup or graven keyring backup wrote to. " +
		"If that command had --recovery-key, and only then, give the private key with --recovery-key FILE."
	const without = "If it is lost for good, leave out --key-backup and --recovery-key to restore the ledger alone; see \"graven manual disaster-recovery\"."
	switch {
	case !k.plain:
		if k.ids, err = target.RecoveryIdentities(ctx, recoveryKeys...); err != nil {
			return nil, err
		}
		if k.vaults, err = keybackup.Vaults(ctx, k.place, k.ids); errors.Is(err, graven.ErrNotFound) {
			err = cli.WithHint(err, advice+"\n"+without)
		} else if errors.Is(err, keybackup.ErrWrongKey) {
			err = cli.WithHint(err, "Nothing was restored. Give the private key for the public key that the server last had as --recovery-key.\n"+without)
		} else if errors.Is(err, graven.ErrDenied) {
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
		k.vaults = append(k.vaults, v)
	}
	if len(masters) == 0 {
		return nil, cli.WithHint(cli.Usage("--key-backup %s holds no keyring that can be read without --recovery-key", place), advice)
	}
	return k, nil
}

// find returns what the key backup says about a vault. k may be nil.
func (k *keySource) find(id string) (keybackup.Vault, bool) {
	if k != nil {
		if i := slices.IndexFunc(k.vaults, func(v keybackup.Vault) bool { return v.ID == id }); i >= 0 {
			return k.vaults[i], true
		}
	}
	return keybackup.Vault{}, false
}

// loss is the error for something that the backups should have held.
func loss(format string, args ...any) error {
	return cli.WithHint(&summaryError{fmt.Sprintf(format, args...), []error{cli.ErrDamage}}, "")
}

// shortfall fails a drill. A real restore only warns, because another backup may have the rest.
func (r *restoreRun) shortfall(format string, args ...any) {
	if r.drill != nil {
		r.errs = append(r.errs, loss(format, args...))
		return
	}
	r.warnings = append(r.warnings, fmt.Sprintf(format, args...))
}

// describe adds to the text about a vault. The JSON has the same in fields.
func (r *restoreRun) describe(name string, lines ...string) {
	for _, line := range lines {
		if r.drill != nil {
			r.drill.lines[name] = append(r.drill.lines[name], line)
		} else if !r.a.JSON() {
			r.a.Talk("vault %s: %s", name, cli.OneLine(line))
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
		switch err := withReader(ctx, r.a, r.keyOptions, name, func(v *graven.Vault) error { return r.keysOf(ctx, v, item) }); {
		case err == nil:
		case endsCommand(ctx, err):
			return err
		case r.keys == nil && r.drill == nil:
			r.shortfall("vault %s: its data keys could not be counted: %v", name, err)
		default:
			r.lines[i] = strings.Replace(r.lines[i], "ok: ", "incomplete: ", 1)
			item["ok"], item["error"] = false, err.Error()
			r.fail(name, fmt.Errorf("vault %q: %w", name, err))
		}
	}
	r.findAbsentVaults(ctx)
	return nil
}

// withReader opens one vault for reading, while this process holds the store's lock.
func withReader(ctx context.Context, a *cli.App, o graven.Options, name string, fn func(*graven.Vault) error) (err error) {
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

func (r *restoreRun) keysOf(ctx context.Context, v *graven.Vault, item map[string]any) error {
	name, mirror := v.Name(), v.Status().Mirror != ""
	r.tellRemoval(ctx, v, item)
	taken, err := r.takeKeys(ctx, v, item)
	if err != nil && !errors.Is(err, graven.ErrDamaged) { // the keys were not reached, so they must not be called missing
		return fmt.Errorf("the ledger is verified, but its keys were not taken; correct this and repeat the command: %w", err)
	}
	if failed := r.takeSkippedShreds(ctx, v); failed != nil {
		err = errors.Join(err, cli.WithHint(fmt.Errorf("the shreds of the skipped records were not applied, so erased values may be readable: %w", failed),
			"That step restores the newest backup in $TMPDIR. Correct the cause and repeat the command, or repeat those shreds yourself after graven adopt."))
	}
	r.compareRecoveryPoint(v)
	if r.drill != nil {
		return errors.Join(err, r.drillVault(ctx, v, taken, item))
	}
	if len(taken) > 0 && taken[0].State == keybackup.KeyMissing {
		err = errors.Join(err, loss("the key backup lacks the log's signing key"))
	}
	inv, countErr := v.Retention().Inventory(ctx, true)
	if countErr != nil || inv.PseudonymKey == "" {
		return errors.Join(err, countErr)
	}
	item["inventory"] = inv
	if target.TellInventory(r.a, inv, name, mirror); r.keys != nil && inv.Incomplete() && !mirror {
		return errors.Join(err, loss("the ledger is restored, but the key backup lacks data keys that it uses"))
	}
	return err
}

// takeKeys restores what the key backup has of a vault, and returns the states of the signing keys.
func (r *restoreRun) takeKeys(ctx context.Context, v *graven.Vault, item map[string]any) ([]keybackup.SigningKey, error) {
	k, name := r.keys, v.Name()
	if _, known := k.find(v.ID().String()); k == nil || k.plain && !known {
		return nil, nil
	}
	if k.plain {
		_, err := local.RestoreKeyring(ctx, v, k.place.String())
		r.describe(name, keybackup.Warnings(v, k.place.String())...)
		return nil, err
	}
	take := keybackup.Restore
	if r.drill != nil {
		take = keybackup.RestoreForDrill
	}
	taken, err := take(ctx, v, k.place, k.ids)
	if errors.Is(err, graven.ErrNotFound) {
		if v.Status().Mirror == "" {
			r.shortfall("the key backup has no keys of vault %s", name)
		}
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if r.drill == nil {
		taken.CheckProtection(r.a.Conf.Passphrase().Given(), r.keyOptions.MasterKey != nil)
	}
	item["keyBackup"] = taken
	for _, problem := range taken.Problems {
		r.shortfall("vault %s: %s", name, problem)
	}
	if taken.SignableSize > 0 {
		r.signable = append(r.signable, fmt.Sprintf("%s=%d", name, taken.SignableSize))
	}
	if from, err := s3archive.ParsePlace(r.source); err == nil && len(taken.Successors) > 0 && taken.RecoveryPoint > 0 && taken.Archive != from.String() {
		r.shortfall("vault %s: this archive is outdated; under its new origin, the vault is archived in %s", name, taken.Archive)
	}
	signing := taken.SigningKeys
	r.installed = r.installed || len(signing) > 0 && signing[0].State == keybackup.KeyInstalled || taken.Added > 0 && r.keyOptions.MasterKey == nil
	if len(signing) > 0 && signing[0].State != keybackup.KeyMissing {
		item["keys"] = signing[0].State != keybackup.KeyHeld
		r.keyless = slices.DeleteFunc(r.keyless, func(other string) bool { return other == name })
	}
	if taken.Problems = nil; r.drill != nil {
		taken.SigningKeys = nil // a drill describes its own test of them
	}
	r.describe(name, taken.Lines()...)
	return signing, nil
}

// compareRecoveryPoint finds an archive that has lost its newest backups without a trace.
func (r *restoreRun) compareRecoveryPoint(v *graven.Vault) {
	saved, known := r.keys.find(v.ID().String())
	from, err := s3archive.ParsePlace(r.source)
	if size := v.View().Size(); known && err == nil && !r.earlier && saved.Name == v.Name() && saved.Archive == from.String() && size < saved.RecoveryPoint {
		r.shortfall("vault %s: the archive ends at size %d, but the server had reported the recovery point %d", v.Name(), size, saved.RecoveryPoint)
	}
}

// findAbsentVaults names the vaults of which there are only keys.
func (r *restoreRun) findAbsentVaults(ctx context.Context) {
	if r.keys == nil || r.a.Conf.VaultGiven || r.earlier {
		return
	}
	present, _ := r.store.Vaults(ctx) // a new store has no folder of vaults
	ids := map[string]bool{}
	for _, name := range present {
		id, _ := r.store.VaultID(name) // an unreadable vault counts as absent
		ids[id.String()] = true
	}
	for _, v := range r.keys.vaults {
		if which := "the vault with the id " + v.ID; !ids[v.ID] && v.Removed == 0 && !slices.Contains(r.failed, v.Name) {
			if v.Name != "" {
				which += " (" + v.Name + ")"
			}
			r.shortfall("the key backup has keys of %s, which was not restored from %s", which, r.source)
		}
	}
}

// vaultFile returns the path of a file in a vault of the store.
func vaultFile(a *cli.App, vault, name string) string {
	return filepath.Join(a.Conf.Store, "vaults", vault, name)
}

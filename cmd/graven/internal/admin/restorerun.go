package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/copy/backup"
	"graven/internal/copy/backupset"
	"graven/internal/copy/restoring"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/store"
	"graven/internal/format/notice"
	"graven/internal/server/reads"
)

// restoreRun is a restore of one or more vaults.
type restoreRun struct {
	outcomes
	restoring.Run
	store    *store.Store
	key      *target.TrustedKey // nil if none was given
	selected restoring.Selection
	partial  restorePartial
	upTo     map[string]uint64 // by vault
	progress *cli.VaultsProgress
	advice   func(err error, vault string) error

	described map[string][]string // the lines of a drill's report, by vault
	warnings  []notice.Notice
	keyPlace  string   // as it was given; may be empty
	ownKeys   bool     // the keys come from the source's own folder
	installed bool     // this run has taken private keys from the key backup
	signable  []string // VAULT=SIZE, for each vault whose log key is saved only up to that size

	restored []string // also by an earlier run
	fresh    int      // how many of them this run restored
	mirrors  []string // those of restored that need no adoption
	keyless  []string
	removed  []string // left out, because they were removed from their store
	audited  []string // restored vaults that have had a read ledger

	ids map[string]string // of the vaults whose manifests were read, by name

	uncovered []string // restored vaults that the key does not vouch for
}

// restoreFunc restores one vault from the source.
type restoreFunc func(o backup.RestoreOptions) (*backup.RestoreReport, error)

// fromFolder restores from a directory. It returns only errors that end the command.
func (r *restoreRun) fromFolder(ctx context.Context) error {
	from := func(dir string) restoreFunc {
		return func(o backup.RestoreOptions) (*backup.RestoreReport, error) {
			return restoring.FromFolder(ctx, r.store, dir, o)
		}
	}
	if !cli.IsDirectory(r.Source) {
		return r.single(ctx, from(r.Source)) // which gives the error
	}
	folder, err := backupset.Open(r.Source)
	if err != nil {
		return restoreAdvice(err)
	}
	defer folder.Close()
	if len(folder.List) == 0 {
		return r.single(ctx, from(r.Source))
	}
	if err := r.choose(ctx, folder.List); err != nil {
		return err
	}
	r.progress = r.a.NewVaultsProgress("restored", r.selected.Names, func(name string) int64 {
		info, _ := folder.Describe(name) // the restore reports the error
		return info.Bytes
	})
	for _, name := range r.selected.Names {
		restore := from(folder.Dir(name))
		if _, err := folder.Describe(name); errors.Is(err, base.ErrNotFound) && (!r.Salvage || !cli.IsDirectory(folder.Dir(name))) {
			restore = r.missing
		}
		if err := r.member(ctx, name, restore); err != nil {
			return err
		}
	}
	if folder.ListErr != nil && !r.a.Conf.VaultGiven {
		r.failBackup(fmt.Errorf("%w; the vaults that were found are restored, but others may be missing from the backup", folder.ListErr))
	}
	return nil
}

// errVaultMissing means that the list of a backup names a vault that the backup lacks.
var errVaultMissing = fmt.Errorf("%w: %s lists the vault, but it is missing from the backup", base.ErrDamaged, backupset.ListFile)

func (r *restoreRun) missing(backup.RestoreOptions) (*backup.RestoreReport, error) {
	return nil, fmt.Errorf("%s: %w", r.Source, errVaultMissing)
}

// failBackup records an error that concerns no single vault.
func (r *restoreRun) failBackup(err error) {
	r.errs = append(r.errs, err)
	if r.several {
		r.a.Talk("graven: %s: %s", cli.OneLine(r.Source), cli.OneLine(err.Error()))
	}
}

// single restores the backup of one vault.
func (r *restoreRun) single(ctx context.Context, restore restoreFunc) error {
	r.progress = r.a.NewVaultsProgress("restored", nil, nil)
	o := backup.RestoreOptions{VKey: r.demandedKey()}
	if r.a.Conf.VaultGiven {
		o.Vault = r.a.Conf.Vault
	}
	return restoreAdvice(r.vault(ctx, restore, o))
}

// choose selects the vaults to restore, and refuses a store in which the first is in use.
func (r *restoreRun) choose(ctx context.Context, list backupset.List) error {
	only := ""
	if r.a.Conf.VaultGiven {
		only = r.a.Conf.Vault
	}
	selected, ok := restoring.Select(list, only)
	if !ok {
		return cli.Usage("the backup has no vault %q, and a vault cannot be renamed; it has: %s", only, strings.Join(list, ", "))
	}
	r.List, r.selected = list, selected
	r.several = len(r.selected.Names) > 1
	present, _ := r.store.Vaults(ctx) // a new store has no folder of vaults
	if selected.Blocked(r.store, present) {
		return r.existsError(selected.Names[0], present)
	}
	return nil
}

func (r *restoreRun) existsError(name string, present []string) error {
	hint := "Nothing was changed. Restore into another store: --store DIR"
	if absent := slices.DeleteFunc(slices.Clone(r.List), func(name string) bool { return slices.Contains(present, name) }); len(absent) > 0 {
		hint += "\nOr choose a vault that this store lacks with --vault NAME: " + strings.Join(absent, ", ")
	}
	return cli.WithHint(fmt.Errorf("%s: vault %q: %w", r.a.Conf.Store, name, base.ErrVaultExists), hint)
}

// member restores one vault of the list. It returns only errors that end the command.
func (r *restoreRun) member(ctx context.Context, name string, restore restoreFunc) error {
	r.progress.Begin(name)
	var backup backup.Info
	o := r.selected.Options(name, r.demandedKey(), &backup)
	if slices.Index(r.selected.Names, name) == len(r.removed) { // all before it were removed, so it is the first
		o.VKey = r.demandedKey()
	}
	err := r.vault(ctx, restore, o)
	switch {
	case err == nil && backup.Vault != name && o.StoredAs == "":
		r.a.Talk("note: vault %q was restored as %q, the name in its first record", name, backup.Vault)
	case err == nil:
	case endsCommand(ctx, err), errors.Is(err, restoring.ErrNoKeys) && len(r.restored) == 0:
		return err
	case errors.Is(err, restoring.ErrRemoved):
		r.removed = append(r.removed, name)
		r.a.Talk("note: vault %s was removed from its store, and is left out", name)
	case errors.Is(err, base.ErrOtherKey) && r.demandedKey() != "":
		return cli.WithHint(err, fmt.Sprintf("Nothing was restored. The verifier key does not belong to vault %s. If it belongs to another vault of the backup, name that vault with --vault. "+
			"A backup from before a key rotation or a new origin requires the earlier verifier key.", name))
	default:
		r.reportMember(name, err, backup)
	}
	return nil
}

func (r *restoreRun) reportMember(name string, err error, backup backup.Info) {
	switch r.selected.Judge(name, err, backup, r.store.Identify(name)) {
	case restoring.LedgerKept:
		r.a.Talk("note: the store already has the read ledger %s, which was kept", name)
	case restoring.VaultKept:
		r.a.Talk("warning: vault %s is in use in the store, so it was kept and not compared with the backup", name)
	case restoring.Failed:
		r.fail(name, r.advice(err, name))
	}
}

// memberAdvice is restoreAdvice for one vault of several.
func memberAdvice(err error, name string) error {
	switch {
	case errors.Is(err, errVaultMissing):
		return cli.WithHint(err, "Its backup failed or was interrupted, or its folder was removed. Restore it from another backup with --vault "+name)
	case errors.Is(err, base.ErrVaultExists), errors.Is(err, base.ErrConflict):
		return cli.WithHint(err, "Restore it into another store: --store DIR --vault "+name)
	case lacksSalvagedValues(err):
		return cli.WithHint(err, salvagedAdvice)
	case errors.Is(err, base.ErrDamaged):
		return cli.WithHint(err, "This vault was not restored. Restore it from another backup with --vault "+name+". "+salvageAdvice+"\n", repairBackupAdvice)
	case errors.Is(err, base.ErrOtherKey):
		return cli.WithHint(err, "This vault was not restored. A backup from before a key rotation requires the earlier verifier key in --vkey.")
	case errors.Is(err, base.ErrFull):
		return cli.WithHint(err, "Free some disk space for the store and run the restore again; it keeps the vaults that are restored.")
	}
	return err
}

// vault restores one vault, and records the result if there is no error.
func (r *restoreRun) vault(ctx context.Context, restore restoreFunc, o backup.RestoreOptions) error {
	audited := false
	o.Update = true
	o.Progress, o.Inspect = r.progress.Progress, func(w *ledger.View) { audited = reads.Known(w) }
	r.partial.apply(&o)
	r.applyKey(&o)
	r.collectID(&o)
	r.admit(ctx, &o)
	v, err := restore(o)
	r.progress.End()
	if err != nil {
		return cli.FullAt(r.a.Conf.Store, err)
	}
	r.restored = append(r.restored, v.Vault)
	if v.Existing {
		r.vaultNote(v.Vault, notice.Of("an earlier run restored the vault; it was verified again"))
	} else {
		r.fresh++
	}
	mirror := r.store.Identify(v.Vault).Mirror
	if mirror {
		r.mirrors = append(r.mirrors, v.Vault)
	} else if !v.Keys {
		r.keyless = append(r.keyless, v.Vault)
	}
	if audited && !mirror {
		r.audited = append(r.audited, v.Vault)
	}
	for _, note := range v.Notes {
		r.vaultNote(v.Vault, notice.Of(note))
	}
	r.add(map[string]any{
		"vault": v.Vault, "id": v.ID, "origin": v.Origin, "size": v.Size, "root": v.Root.String(), "files": v.Files, "bytes": v.Bytes,
		"vkeys": v.VKeys, "keys": v.Keys, "writable": false,
	}, fmt.Sprintf("ok: vault %s, size %d, root %v; log key %s", v.Vault, v.Size, v.Root, v.VKeys[0]))
	r.noteCoverage(v)
	r.partial.report(r, v)
	return nil
}

// finish prints the results and what to do next.
func (r *restoreRun) finish(ctx context.Context) error {
	present, _ := r.store.Vaults(ctx) // a new store has no folder of vaults
	if len(r.restored)+len(r.errs) == 0 && len(r.removed) > 0 {
		return restoring.ErrRemoved
	}
	if r.fresh == 0 && len(r.errs) == 0 {
		if name := slices.Concat(r.selected.Names, r.restored)[0]; r.Redundant(name, present) {
			return r.existsError(name, present)
		}
	}
	r.recallRecoveryKey(ctx)
	if r.installed && !r.a.Conf.Passphrase().Given() && !r.a.JSON() {
		r.a.Talk("note: no passphrase was given, so none protects the restored keys; set one for each vault with: %s", notice.Run("graven key encrypt --store %s --vault NAME", cli.Quote(cli.OneLine(r.a.Conf.Store))))
	}
	for _, warning := range r.warnings {
		if !r.a.JSON() {
			r.a.Talk("warning: %s", warning.Map(cli.OneLine))
		}
	}
	for _, name := range r.audited {
		if ledger, found := ledgerOf(name, present); !found {
			r.a.Talk("The read ledger %s was not restored. Without it, %s reports it as missing and a server refuses reads of vault %s.", ledger, notice.Run("graven check"), name)
			r.a.Talk("%s", r.a.RestoreLedgerAdvice(name))
			if !r.a.Conf.VaultGiven {
				r.shortfall(notice.Backup.Each(restoring.MissingLedgers([]string{name}, slices.Concat(r.failed, r.removed)))...)
			}
		}
	}
	if len(r.mirrors) > 0 {
		r.a.Talk("note: restored as mirrors, which need no adoption: %s", strings.Join(r.mirrors, ", "))
	}
	waiting := slices.DeleteFunc(slices.Clone(r.restored), func(name string) bool { return slices.Contains(r.mirrors, name) })
	if r.skipsKeys() && len(waiting) > 0 {
		r.a.Talk("The backup also has the keys, which encrypted values and new writes need. Before you adopt, add them with: %s", notice.Run("graven restore %s --recovery-key PRIVATE_KEY_FILE", cli.Quote(cli.OneLine(r.Source))))
		r.keyless = nil
	}
	switch len(waiting) {
	case 0:
	case 1:
		adviseAdoption(r.a, "The vault is read-only until you adopt it.", waiting, r.keyless)
	default:
		adviseAdoption(r.a, "The vaults are read-only until you adopt them.", waiting, r.keyless)
	}
	r.adviseUpTo()
	keyErr := r.concludeKey()
	return errors.Join(r.print(r.summary), r.err("restore"), keyErr)
}

func (r *restoreRun) summary() map[string]any {
	out := r.outcomes.summary()
	if len(r.errs) > 0 {
		out["ok"] = false
	}
	if len(r.warnings) > 0 {
		out["warnings"] = r.warnings
	}
	return out
}

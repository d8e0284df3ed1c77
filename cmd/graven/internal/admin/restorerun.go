package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"graven"
	"graven/cmd/graven/internal/cli"
	s3archive "graven/internal/service/archive"
	"graven/internal/service/backupset"
	"graven/internal/service/lanes"
	"graven/local"
	"graven/reads"
)

// restoreRun is a restore of one or more vaults.
type restoreRun struct {
	outcomes
	store    *graven.Store
	source   string
	vkey     string
	list     backupset.List // empty: the backup has a single vault
	names    []string       // of the list, to restore; the first must have the key vkey
	progress *cli.VaultsProgress
	advice   func(err error, vault string) error

	keys       *keySource     // nil without --key-backup
	keyOptions graven.Options // open and protect the keys
	drill      *drill         // nil for a real restore
	earlier    bool           // an earlier backup than the newest was asked for
	installed  bool           // this run has taken private keys from the key backup
	warnings   []string

	partial  restorePartial
	upTo     map[string]uint64 // by vault
	saved    *s3archive.Saved  // nil unless the source is an archive
	bucket   string            // of saved; empty for a download
	tempDir  string            // --drill-dir
	rewound  []string          // vaults of which --up-to has skipped records
	signable []string          // VAULT=SIZE, for each vault whose log key is saved only up to that size

	restored []string // also by an earlier run
	fresh    int      // how many of them this run restored
	mirrors  []string // those of restored that need no adoption
	keyless  []string
	audited  []string // restored vaults that have had a read ledger
	refused  []string // vaults whose name the store has given to another
}

// restoreFunc restores one vault from the source.
type restoreFunc func(o graven.RestoreOptions) (*graven.RestoreReport, error)

// fromFolder restores from a directory. It returns only errors that end the command.
func (r *restoreRun) fromFolder(ctx context.Context) error {
	from := func(dir string) restoreFunc {
		return func(o graven.RestoreOptions) (*graven.RestoreReport, error) {
			return local.Restore(ctx, r.store, dir, o)
		}
	}
	if !cli.IsDirectory(r.source) {
		return r.single(from(r.source)) // which gives the error
	}
	folder, err := backupset.Open(r.source)
	if err != nil {
		return restoreAdvice(err)
	}
	defer folder.Close()
	if len(folder.List) == 0 {
		return r.single(from(r.source))
	}
	if err := r.choose(ctx, folder.List); err != nil {
		return err
	}
	r.progress = r.a.NewVaultsProgress("restored", r.names, func(name string) int64 {
		info, _ := folder.Describe(name) // the restore reports the error
		return info.Bytes
	})
	for _, name := range r.names {
		restore := from(folder.Dir(name))
		if _, err := folder.Describe(name); errors.Is(err, graven.ErrNotFound) && (!r.partial.salvage || !cli.IsDirectory(folder.Dir(name))) {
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
var errVaultMissing = fmt.Errorf("%w: %s lists the vault, but it is missing from the backup", graven.ErrDamaged, backupset.ListFile)

func (r *restoreRun) missing(graven.RestoreOptions) (*graven.RestoreReport, error) {
	return nil, fmt.Errorf("%s: %w", r.source, errVaultMissing)
}

// failBackup records an error that concerns no single vault.
func (r *restoreRun) failBackup(err error) {
	r.errs = append(r.errs, err)
	if r.several {
		r.a.Talk("graven: %s: %s", cli.OneLine(r.source), cli.OneLine(err.Error()))
	}
}

// single restores the backup of one vault.
func (r *restoreRun) single(restore restoreFunc) error {
	r.progress = r.a.NewVaultsProgress("restored", nil, nil)
	o := graven.RestoreOptions{VKey: r.vkey}
	if r.a.Conf.VaultGiven {
		o.Vault = r.a.Conf.Vault
	}
	return restoreAdvice(r.vault(restore, o))
}

// choose selects the vaults to restore, and refuses a store in which the first is in use.
func (r *restoreRun) choose(ctx context.Context, list backupset.List) error {
	r.list, r.names = list, list
	if name := r.a.Conf.Vault; r.a.Conf.VaultGiven {
		if !slices.Contains(list, name) {
			return cli.Usage("the backup has no vault %q, and a vault cannot be renamed; it has: %s", name, strings.Join(list, ", "))
		}
		r.names = []string{name}
		if ledger, found := ledgerOf(name, list); found {
			r.names = append(r.names, ledger)
		}
	}
	noteNarrowed(r.a, r.names, list)
	r.several = len(r.names) > 1
	present, _ := r.store.Vaults(ctx) // a new store has no folder of vaults
	// An earlier run may have restored it, which the restore of that vault finds out.
	first := r.names[0]
	if info := r.store.Describe(first); slices.Contains(present, first) && !r.accompanies(first) && !info.Restored && (!info.Mirror || info.Name == first) {
		return r.existsError(first, present)
	}
	return nil
}

// accompanies reports whether name is the read ledger of a vault that is to be restored.
func (r *restoreRun) accompanies(name string) bool {
	of, isLedger := reads.Of(name)
	return isLedger && slices.Contains(r.names, of)
}

func (r *restoreRun) existsError(name string, present []string) error {
	hint := "Nothing was changed. Restore into another store: --store DIR"
	if absent := slices.DeleteFunc(slices.Clone(r.list), func(name string) bool { return slices.Contains(present, name) }); len(absent) > 0 {
		hint += "\nOr choose a vault that this store lacks with --vault NAME: " + strings.Join(absent, ", ")
	}
	return cli.WithHint(fmt.Errorf("%s: vault %q: %w", r.a.Conf.Store, name, graven.ErrVaultExists), hint)
}

// member restores one vault of the list. It returns only errors that end the command.
func (r *restoreRun) member(ctx context.Context, name string, restore restoreFunc) error {
	r.progress.Begin(name)
	var backup graven.BackupInfo
	o := graven.RestoreOptions{Resume: true, Accept: func(info graven.BackupInfo) error {
		backup = info
		if of, isLedger := reads.Of(name); isLedger && slices.Contains(r.refused, of) {
			return fmt.Errorf("%w: this read ledger does not belong to the store's vault %q", graven.ErrConflict, of)
		}
		return nil
	}}
	if name == r.names[0] {
		o.VKey = r.vkey
	}
	// A mirror that is chosen with --vault gets the name in its first record, so that it can replace a lost source.
	if !r.a.Conf.VaultGiven || lanes.IsCopy(name) {
		o.StoredAs = name
	}
	err := r.vault(restore, o)
	exists := errors.Is(err, graven.ErrVaultExists)
	switch {
	case err == nil && backup.Vault != name && o.StoredAs == "":
		r.a.Talk("note: vault %q was restored as %q, the name in its first record", name, backup.Vault)
	case err == nil:
	case endsCommand(ctx, err):
		return err
	case errors.Is(err, graven.ErrOtherKey):
		return cli.WithHint(err, fmt.Sprintf("Nothing was restored. The verifier key does not belong to vault %s. If it belongs to another vault of the backup, name that vault with --vault. "+
			"A backup from before a key rotation or a new origin requires the earlier verifier key.", name))
	case exists && r.accompanies(name) && r.store.Describe(name).ID == backup.ID:
		r.a.Talk("note: the store already has the read ledger %s, which was kept", name)
	case exists && name != r.names[0] && r.store.Describe(name).ID == backup.ID && !r.store.Describe(name).Restored:
		r.a.Talk("warning: vault %s is in use in the store, so it was kept and not compared with the backup", name)
	default:
		if exists {
			r.refused = append(r.refused, name)
		}
		r.fail(name, r.advice(err, name))
	}
	return nil
}

// memberAdvice is restoreAdvice for one vault of several.
func memberAdvice(err error, name string) error {
	switch {
	case errors.Is(err, errVaultMissing):
		return cli.WithHint(err, "Its backup failed or was interrupted, or its folder was removed. Restore it from another backup with --vault "+name)
	case errors.Is(err, graven.ErrVaultExists), errors.Is(err, graven.ErrConflict):
		return cli.WithHint(err, "Restore it into another store: --store DIR --vault "+name)
	case lacksSalvagedValues(err):
		return cli.WithHint(err, salvagedAdvice)
	case errors.Is(err, graven.ErrDamaged):
		return cli.WithHint(err, "This vault was not restored. Restore it from another backup with --vault "+name+". "+salvageAdvice+"\n"+repairBackupAdvice)
	case errors.Is(err, graven.ErrFull):
		return cli.WithHint(err, "Free some disk space for the store and run the restore again; it keeps the vaults that are restored.")
	}
	return err
}

// vault restores one vault, and records the result if there is no error.
func (r *restoreRun) vault(restore restoreFunc, o graven.RestoreOptions) error {
	audited := false
	o.Update = true
	o.Progress, o.Inspect = r.progress.Progress, func(w *graven.View) { audited = reads.Known(w) }
	r.partial.apply(&o)
	v, err := restore(o)
	r.progress.End()
	if err != nil {
		return cli.FullAt(r.a.Conf.Store, err)
	}
	r.restored = append(r.restored, v.Vault)
	if v.Existing {
		r.vaultNote(v.Vault, "an earlier run restored the vault; it was verified again")
	} else {
		r.fresh++
	}
	mirror := r.store.Describe(v.Vault).Mirror
	if mirror {
		r.mirrors = append(r.mirrors, v.Vault)
	} else if !v.Keys {
		r.keyless = append(r.keyless, v.Vault)
	}
	if audited && !mirror {
		r.audited = append(r.audited, v.Vault)
	}
	for _, note := range v.Notes {
		r.vaultNote(v.Vault, note)
	}
	r.add(map[string]any{
		"vault": v.Vault, "id": v.ID, "origin": v.Origin, "size": v.Size, "root": v.Root.String(), "files": v.Files, "bytes": v.Bytes,
		"vkeys": v.VKeys, "keys": v.Keys, "writable": false,
	}, fmt.Sprintf("ok: vault %s, size %d, root %v; log key %s", v.Vault, v.Size, v.Root, v.VKeys[0]))
	r.partial.report(r, v)
	return nil
}

// finish prints the results and what to do next.
func (r *restoreRun) finish(ctx context.Context) error {
	present, _ := r.store.Vaults(ctx) // a new store has no folder of vaults
	if r.fresh == 0 && len(r.errs) == 0 && r.keys == nil {
		// A script that restores vault by vault finds that the backup of the default vault has brought the others.
		name := slices.Concat(r.names, r.restored)[0]
		if cameAlong := len(r.list) <= 1 && len(present) > 1 && name != "main"; !cameAlong {
			return r.existsError(name, present)
		}
	}
	if r.installed && !r.a.Conf.Passphrase().Given() && !r.a.JSON() {
		r.a.Talk("note: no passphrase was given, so none protects the restored keys; set one for each vault with: graven key encrypt --store %s --vault NAME",
			cli.Quote(cli.OneLine(r.a.Conf.Store)))
	}
	for _, warning := range r.warnings {
		if !r.a.JSON() {
			r.a.Talk("warning: %s", cli.OneLine(warning))
		}
	}
	for _, name := range r.audited {
		if ledger, found := ledgerOf(name, present); !found {
			r.a.Talk("The read ledger %s was not restored. Without it, graven check reports it as missing and a server refuses reads of vault %s.", ledger, name)
			r.a.Talk("%s", r.a.RestoreLedgerAdvice(name))
		}
	}
	if r.vkey != "" && r.several {
		others := slices.DeleteFunc(slices.Clone(r.restored), func(name string) bool { return name == r.names[0] })
		if len(others) > 0 {
			r.a.Talk("note: --vkey applies to vault %s only. Compare the log key of each other vault with your own copy: %s", r.names[0], strings.Join(others, ", "))
		}
	}
	if len(r.mirrors) > 0 {
		r.a.Talk("note: restored as mirrors, which need no adoption: %s", strings.Join(r.mirrors, ", "))
	}
	waiting := slices.DeleteFunc(slices.Clone(r.restored), func(name string) bool { return slices.Contains(r.mirrors, name) })
	switch len(waiting) {
	case 0:
	case 1:
		adviseAdoption(r.a, "The vault is read-only until you adopt it.", waiting, r.keyless)
	default:
		adviseAdoption(r.a, "The vaults are read-only until you adopt them.", waiting, r.keyless)
	}
	r.adviseUpTo()
	return errors.Join(r.print(r.summary), r.err("restore"))
}

func (r *restoreRun) summary() map[string]any {
	out := r.outcomes.summary()
	if len(r.warnings) > 0 {
		out["warnings"] = r.warnings
	}
	return out
}

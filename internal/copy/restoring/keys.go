package restoring

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"graven/internal/copy/archive"
	"graven/internal/copy/backup"
	"graven/internal/copy/indir"
	"graven/internal/copy/keybackup"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/local"
	"graven/internal/maintenance/retentionadmin"
)

// KeyBackup is the source of a restore's keys.
type KeyBackup struct {
	Place      keybackup.Place
	Plain      bool // it is a folder from "keyring backup" without a recovery key, which has no signing keys
	Identities keybackup.Identities
	Vaults     []keybackup.Vault // as they were before the ledger was read
}

// find returns what the key backup says about a vault. k may be nil.
func (k *KeyBackup) find(id string) (keybackup.Vault, bool) {
	if k != nil {
		if i := slices.IndexFunc(k.Vaults, func(v keybackup.Vault) bool { return v.ID == id }); i >= 0 {
			return k.Vaults[i], true
		}
	}
	return keybackup.Vault{}, false
}

// ErrShredsSkipped means that a vault of [Run.Rewound] may have data keys that its later records have destroyed.
var ErrShredsSkipped = errors.New("the shreds of the skipped records were not applied, so erased values may be readable")

// Complete gives a restored vault its keys, and finds out what can be read. It returns findings also with an error.
func (r *Run) Complete(ctx context.Context, v *vault.Vault) (*Findings, error) {
	f := &Findings{}
	r.findRemoval(ctx, v, f)
	err := r.takeKeys(ctx, v, f)
	if err != nil && !errors.Is(err, base.ErrDamaged) { // the keys were not reached, so they must not be called missing
		return f, fmt.Errorf("the ledger is verified, but its keys were not taken; correct this and repeat the command: %w", err)
	}
	if failed := r.takeSkippedShreds(ctx, v, f); failed != nil {
		err = errors.Join(err, fmt.Errorf("%w: %w", ErrShredsSkipped, failed))
	}
	r.compareRecoveryPoint(v, f)
	if r.Drill != nil {
		return f, errors.Join(err, r.drillVault(ctx, v, f))
	}
	if !r.LedgerOnly && !isMirror(v) {
		err = errors.Join(err, r.requireLogKey(v, f), requireCosignerKey(v, f))
	}
	return f, errors.Join(err, r.countKeys(ctx, v, f))
}

// ErrNoKeys refuses a restore that would have no keys.
var ErrNoKeys = fmt.Errorf("%w: nothing was restored, because the keys would be missing, which encrypted values and new writes need", base.ErrDenied)

// Admit refuses a vault before it is restored: with [ErrNoKeys], or with [ErrRemoved] unless the user has named it. name is
// the vault's name in its store.
func (r *Run) Admit(ctx context.Context, name string, info backup.Info, named bool) error {
	if !named && r.wasRemoved(ctx, name, info) {
		return ErrRemoved
	}
	mirror, signer := name != info.Vault, r.KeyOptions.Signer != nil
	switch {
	case r.LedgerOnly, r.Drill != nil, r.Keys != nil && !r.Keys.Plain:
	case r.HasKeys && r.Keys == nil, !mirror && !signer && !info.Keys && r.Keys == nil:
		return ErrNoKeys
	}
	return nil
}

// requireLogKey fails unless an adoption would find the log's signing key, in the vault or with a signer.
func (r *Run) requireLogKey(v *vault.Vault, f *Findings) error {
	if f.LogKey() == keybackup.KeyMissing {
		return loss("the key backup lacks the log's signing key")
	}
	if f.LogKey() != "" {
		return nil
	}
	if has, err := keybackup.CanSign(v); has || err != nil {
		return err
	}
	return loss("the ledger is restored, but neither its backups nor a signer have the log's signing key; pass your own copy to graven adopt --key FILE")
}

// requireCosignerKey fails if the key backup lacks the key of a cosigner that the vault was written with.
func requireCosignerKey(v *vault.Vault, f *Findings) error {
	if f.keyState(1) != keybackup.KeyMissing || !signedCheckpoint(v, v.VKeys()[1]) {
		return nil
	}
	return loss("the key backup lacks the cosigner's signing key; pass your own copy to graven adopt --key FILE, or adopt without it and then rotate the keys")
}

// NeedsOtherKey reports whether keys were left in the key backup for want of another recovery key. They are not lost.
func (f *Findings) NeedsOtherKey() bool { return f.Taken != nil && f.Taken.OtherRecoveryKey }

func (r *Run) countKeys(ctx context.Context, v *vault.Vault, f *Findings) error {
	inv, err := retentionadmin.New(v).Inventory(ctx, true)
	if err != nil || inv.PseudonymKey == "" {
		return err
	}
	f.Inventory = inv
	if !r.LedgerOnly && inv.Incomplete() && !isMirror(v) {
		if r.Keys == nil {
			return loss("the ledger is restored, but its backup has no data keys; name their backup with --key-backup")
		}
		if f.NeedsOtherKey() {
			return loss("the ledger is restored, but some of its data keys are encrypted to another recovery key")
		}
		return loss("the ledger is restored, but the key backup lacks data keys that it uses")
	}
	return nil
}

// takeKeys restores what the key backup has of a vault.
func (r *Run) takeKeys(ctx context.Context, v *vault.Vault, f *Findings) error {
	if r.Keys == nil {
		return nil
	}
	if r.Keys.Plain {
		return r.Keys.takePlain(ctx, v, f)
	}
	take := keybackup.Restore
	if r.Drill != nil {
		take = keybackup.RestoreForDrill
	}
	switch taken, err := take(ctx, v, r.Keys.Place, r.Keys.Identities); {
	case err == nil:
		r.judgeTaken(v.Name(), &taken, f)
	case !errors.Is(err, base.ErrNotFound):
		return err
	case !isMirror(v):
		f.Lines = append(f.Lines, notice.Of("the key backup has no keys of it"))
	}
	return nil
}

func (k *KeyBackup) takePlain(ctx context.Context, v *vault.Vault, f *Findings) error {
	if _, known := k.find(v.ID().String()); !known {
		return nil
	}
	_, err := indir.RestoreKeyring(ctx, v, k.Place.String())
	f.Lines = append(f.Lines, keybackup.Warnings(v, k.Place.String())...)
	return err
}

func (r *Run) judgeTaken(name string, taken *keybackup.Restored, f *Findings) {
	external := r.KeyOptions.MasterKey != nil
	if r.Drill == nil {
		taken.CheckProtection(r.Passphrase, external)
	}
	f.Taken = taken
	for _, problem := range slices.Concat(taken.Unprotected, notice.Plain(taken.Problems)) {
		f.shortfall("vault %s: %s", name, problem)
	}
	continued := len(taken.Successors) > 0 && taken.RecoveryPoint > 0
	if from, err := archive.ParsePlace(r.Source); err == nil && continued && taken.Archive != from.String() {
		f.shortfall("vault %s: this archive is outdated; under its new origin, the vault is archived in %s", name, taken.Archive)
	}
	bareDataKeys := taken.Added > 0 && !external
	f.Installed = bareDataKeys || f.LogKey() == keybackup.KeyInstalled
	rest := *taken
	rest.Problems, rest.Unprotected = nil, nil
	if r.Drill != nil {
		rest.SigningKeys = nil // a drill describes its own test of them
	}
	f.Lines = append(f.Lines, rest.Lines()...)
}

// takeSkippedShreds applies the shreds in the records that --up-to has skipped, which the key backup may have missed. It
// verifies the newest backup in a temporary store, which gets no keys.
func (r *Run) takeSkippedShreds(ctx context.Context, v *vault.Vault, f *Findings) (err error) {
	if !slices.Contains(r.Rewound, v.Name()) {
		return nil
	}
	if ring, err := v.Keyring().Describe(); err != nil || ring.Files == 0 {
		return err
	}
	files, err := r.Archive.Reader(ctx, v.Name())
	if err != nil {
		return err
	}
	defer files.Close()
	files.Bucket = r.Bucket
	if len(files.Notes) > 0 {
		f.shortfall("vault %s: the newest shreds may be unknown: %s", v.Name(), strings.Join(files.Notes, "; "))
	}
	dir, remove, err := TempStore(r.TempDir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, remove()) }()
	store, err := local.OpenForRestore(ctx, dir, base.Options{})
	if err != nil {
		return err
	}
	var failed error
	_, err = backup.Restore(ctx, store, files, backup.RestoreOptions{
		LeaveBlocks: r.Bucket != "", Inspect: func(later *ledger.View) { failed = keybackup.TakeShreds(v, later) },
	})
	return errors.Join(err, failed, store.Close())
}

// compareRecoveryPoint finds an archive that has lost its newest backups without a trace.
func (r *Run) compareRecoveryPoint(v *vault.Vault, f *Findings) {
	saved, known := r.Keys.find(v.ID().String())
	sameArchive := known && saved.Name == v.Name() && r.isArchive(saved.Archive)
	if size := v.View().Size(); sameArchive && !r.Earlier && size < saved.RecoveryPoint {
		f.shortfall("vault %s: the archive ends at size %d, but the server had reported the recovery point %d", v.Name(), size, saved.RecoveryPoint)
	}
}

// AbsentVaults names each vault of which there are only keys, unless its restore has failed. That is a shortfall if the
// keys were saved with this backup, and in a drill. A separate key backup may have vaults that an older or a partial backup never had.
func (r *Run) AbsentVaults(ctx context.Context, store *store.Store, failed []string) (shortfalls, warnings []string) {
	if r.Keys == nil || r.Earlier {
		return nil, nil
	}
	present, _ := store.Vaults(ctx) // a new store has no folder of vaults
	ids := map[string]bool{}
	for _, name := range present {
		id, _ := store.VaultID(name) // an unreadable vault counts as absent
		ids[id.String()] = true
	}
	for _, v := range r.Keys.Vaults {
		if ids[v.ID] || v.Removed != 0 || slices.Contains(failed, v.Name) {
			continue
		}
		which := "the vault with the id " + v.ID
		if v.Name != "" {
			which += " (" + v.Name + ")"
		}
		text := fmt.Sprintf("the key backup has keys of %s, which was not restored from %s; look for a backup that has it", which, r.Source)
		if r.Drill != nil || r.HasKeys || r.isArchive(v.Archive) {
			shortfalls = append(shortfalls, text+", or name each other vault with --vault; if it is lost for good, move the folder "+v.ID+" out of the key backup")
		} else {
			warnings = append(warnings, text)
		}
	}
	return shortfalls, warnings
}

package keybackup

// This file backs up a whole store for a Go program, and has the steps that "graven backup" shares with it.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"graven"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/fsx"
	"graven/internal/fsx/owner"
	"graven/internal/fsx/private"
	"graven/internal/service/archive"
	"graven/internal/service/backupset"
	"graven/internal/service/keybackup/recovery"
	"graven/internal/util/platform"
)

// StoreBackup is one backup of all vaults of an open store to a folder, with their keys.
type StoreBackup struct {
	Store            *graven.Store
	Dir              string     // absolute
	Given            Recipients // may be zero
	TakeOver, Verify bool

	to    Recipients
	saved map[string]Saved // by vault
}

func (b *StoreBackup) disk() fsx.Disk { return (*store.Store)(b.Store).Host().Disk }

// Run returns the reports of the ledgers that were copied, also with an error.
func (b *StoreBackup) Run(ctx context.Context) (reports []*graven.BackupReport, err error) {
	names, err := b.Store.Vaults(ctx)
	if err != nil || len(names) == 0 {
		return nil, cmp.Or(err, graven.ErrNoVault)
	}
	names = archive.TopFirst(names)
	note, _ := recovery.ReadBackedUp(b.disk()) // a user who cannot read it can still back up
	if err := b.admit(ctx, names); err != nil {
		return nil, err
	}
	set, err := backupset.Begin(b.Store, b.Dir, names, names)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, set.Close()) }()
	var errs []error
	for _, name := range set.List {
		if !slices.Contains(names, name) {
			continue
		}
		r, err := b.vault(ctx, name, set.Dir(name))
		if r != nil {
			reports = append(reports, r)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("vault %q: %w", name, err))
		}
	}
	if err := errors.Join(errs...); len(reports) == 0 || !b.TakeOver && errors.Is(err, graven.ErrConflict) {
		if len(reports) == 0 && set.Extended && errors.Is(err, graven.ErrConflict) {
			err = errors.Join(err, set.Undo())
		}
		return reports, err // the folder may belong to another copy
	}
	return reports, errors.Join(append(errs, b.finish(ctx, set, note, names))...)
}

// admit creates the folder, and lets the store remember its recovery key, only if nothing refuses the backup.
func (b *StoreBackup) admit(ctx context.Context, names []string) (err error) {
	if b.to, err = Choose(b.Store, b.Given); err != nil {
		return err
	}
	if path, _ := recovery.Whereabouts(b.disk()); path != "" && strings.HasPrefix(b.Dir+string(filepath.Separator), path+string(filepath.Separator)) {
		return fmt.Errorf("%w: %s is inside the store; choose a directory on another disk", graven.ErrInvalid, b.Dir)
	}
	for _, name := range names {
		if v, err := b.Store.Vault(ctx, name); err == nil { // its backup reports the error
			if !b.TakeOver && archive.IsVacant(b.Dir) && WasFilled(v, b.Dir) {
				return fmt.Errorf("%w: %s %w; mount its disk, or start a new backup there with TakeOver", graven.ErrUnavailable, b.Dir, archive.ErrGone)
			}
			if err := ToFolder(b.Dir).Check(ctx, v); errors.Is(err, ErrInPlace) {
				return fmt.Errorf("%s: %w; a test copy needs a backup of its own; only if this store replaces that copy, move or delete that copy's store, and set TakeOver", b.Dir, err)
			} else if Refuses(err, b.TakeOver) {
				return fmt.Errorf("%s: %w; a test copy needs a backup of its own; only if this is the store in service, set TakeOver", b.Dir, err)
			}
		}
	}
	if b.saved = map[string]Saved{}; b.Given.ids != "" {
		if _, _, err := Remember(b.Store, b.to); err != nil {
			return err
		}
	}
	return private.MkdirAll(b.Dir)
}

// vault returns a report if the ledger was copied.
func (b *StoreBackup) vault(ctx context.Context, name, dir string) (*graven.BackupReport, error) {
	if err := owner.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	var keysErr error
	r, err := BackUpLedger(ctx, b.Store, name, dir, graven.BackupOptions{Verify: b.Verify}, func(size uint64) (bool, error) {
		keysErr = b.saveKeys(ctx, name, size)
		return keysErr == nil && b.saved[name].HasSigningKeys(), ctx.Err()
	})
	if err != nil {
		return nil, err
	}
	_ = recovery.NoteCopy(b.Store, name, r.Size, time.Now()) // the store may be read-only
	if why := b.Store.Unrecovered(name); why != "" {
		return r, errors.Join(keysErr, errors.New(why))
	}
	return r, keysErr
}

func (b *StoreBackup) saveKeys(ctx context.Context, name string, size uint64) error {
	if b.to.ids == "" && b.Store.Identify(name).Mirror {
		return nil
	} else if b.to.ids == "" {
		return &rewordedError{"the ledger is saved, but its keys are not, because the store knows no recovery key; set RecoveryKey", graven.ErrKeysNotSaved}
	}
	v, err := b.Store.Vault(ctx, name)
	if err == nil && (*vault.Vault)(v).Ledger().Options.ReadOnly { // it may be older than the ledger that was copied
		var fresh *vault.Vault
		if fresh, err = (*store.Store)(b.Store).ReaderOf(ctx, name); err == nil {
			defer fresh.Close()
		}
		v = (*graven.Vault)(fresh)
	}
	if err != nil {
		return err
	}
	place := InFolder(b.Dir)
	if b.TakeOver {
		v.Keyring().TakeOver(place.String())
	}
	b.saved[name], err = SaveInBackup(ctx, v, place, b.to, size)
	return err
}

// finish completes the replacement of a recovery key, carries out the removals of vaults, and finds those that have vanished.
func (b *StoreBackup) finish(ctx context.Context, set *backupset.Writer, note recovery.BackedUp, names []string) error {
	var errs []error
	claim := Claim{Sole: true, TakeOver: b.TakeOver}
	for _, name := range names {
		if b.saved[name].Waiting {
			errs = append(errs, b.saveKeys(ctx, name, math.MaxUint64))
		}
		if b.saved[name].Waiting {
			errs = append(errs, Unfinished(InFolder(b.Dir)))
		}
		claim.Sole = claim.Sole && b.saved[name].Sole
	}
	expected := set.WithoutRemoved()
	if !b.TakeOver {
		expected = slices.Compact(slices.Sorted(slices.Values(slices.Concat(expected, note.Vaults))))
	}
	if lost := LostVaults(b.Store, expected, names); len(lost) > 0 {
		errs = append(errs, fmt.Errorf("%w: vault %s was backed up, but has vanished without a removal; restore it, or back up to a new directory with TakeOver",
			graven.ErrDamaged, strings.Join(lost, ", ")))
	}
	errs = append(errs, set.NoteRemovals(names, b.Store.Tombstone))
	for _, name := range set.List {
		if end, _ := b.Store.Tombstone(name); end != nil { // NoteRemovals has reported the error
			errs = append(errs, DropRemoved(ctx, InFolder(b.Dir), end, claim))
		}
	}
	folder := recovery.Folder{Path: b.Dir}.By(b.disk())
	folder.Device, _ = platform.Device(b.Dir)
	_ = recovery.NoteBackedUp(b.disk(), names, folder, b.TakeOver) // a read-only store gets no note
	return errors.Join(errs...)
}

// HasSigningKeys reports whether the backup has the private part of every signing key in force.
func (s Saved) HasSigningKeys() bool {
	return len(s.SigningKeys) > 0 && !slices.ContainsFunc(s.SigningKeys, func(key SigningKey) bool { return key.State != KeySaved })
}

// LostVaults returns those of the vaults that were backed up which are neither present nor removed.
func LostVaults(s *graven.Store, backedUp, present []string) []string {
	return slices.DeleteFunc(slices.Clone(backedUp), func(name string) bool {
		if slices.Contains(present, name) {
			return true
		}
		end, err := s.Tombstone(name)
		return end != nil || err != nil
	})
}

// MayBeUnmounted is for a folder without a backup. It reports whether there was one, which was not evidently deleted.
func MayBeUnmounted(note recovery.BackedUp, dir string) bool {
	f, known := note.Find(dir)
	if _, err := os.Lstat(f.Path); !known || f.Served || err == nil {
		return known && !f.Served
	}
	device, err := platform.Device(filepath.Dir(f.Path))
	return err != nil || device != f.Device || !HasUsersFiles(filepath.Dir(f.Path))
}

// WasFilled is [MayBeUnmounted] for an open vault, which also knows what a server has archived. dir is an absolute path.
func WasFilled(v *graven.Vault, dir string) bool {
	note, _ := recovery.ReadBackedUp((*vault.Vault)(v).Ledger().Host.Disk) // a user who cannot read it can still back up
	return recovery.Filled(v, dir) || MayBeUnmounted(note, dir)
}

// Recall gives a restored store the recovery key of its backup, unless the store knows one. It reports whether it has.
func Recall(ctx context.Context, s *graven.Store, place Place, ids Identities, vaults []Vault) (bool, error) {
	if known, err := Known(s); err != nil || known.ids != "" {
		return false, err
	}
	to, err := RecipientsOf(ctx, place, ids, vaults)
	if err != nil {
		return false, err
	}
	_, changed, err := Remember(s, to)
	return changed, err
}

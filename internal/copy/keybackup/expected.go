package keybackup

// This file compares a store and its backup with what the store has noted about them.

import (
	"context"
	"os"
	"path/filepath"
	"slices"

	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/util/platform"
)

// HasSigningKeys reports whether the backup has the private part of every signing key in force.
func (s Saved) HasSigningKeys() bool {
	return len(s.SigningKeys) > 0 && !slices.ContainsFunc(s.SigningKeys, func(key SigningKey) bool { return key.State != KeySaved })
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
func WasFilled(v *vault.Vault, dir string) bool {
	note, _ := recovery.ReadBackedUp(v.Ledger().Host.Disk) // a user who cannot read it can still back up
	return recovery.Filled(v, dir) || MayBeUnmounted(note, dir)
}

// Recall gives a restored store the recovery key of its backup, unless the store knows one. It reports whether it has.
func Recall(ctx context.Context, s *store.Store, place Place, ids Identities, vaults []Vault) (bool, error) {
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

package store

// A vault is removed in four steps (docs/format.md §51.3). A crash after the second is completed at the next startup.
//
//  1. removing/NAME tells a startup to look at the vault;
//  2. the vault commits the record of its removal;
//  3. removed/NAME/, the tombstone, appears. From then on the store does not have the vault, whatever is in its folder;
//  4. the folder is deleted, keys first, and then removing/NAME.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"

	"graven/internal/engine/base"
	"graven/internal/engine/prove"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/errreason"
	"graven/internal/format/record/retention"
	"graven/internal/storage/fsx"
)

const (
	removingName  = "removing"
	removedName   = "removed"
	tombstoneFile = "tombstone.json"
	maxTombstone  = 16 << 20
)

// storedTombstone is the content of tombstone.json.
type storedTombstone struct {
	V int `json:"v"`
	retention.End
}

func tombstoneFolder(name string) string { return removedName + "/" + name }

// IsRemoved reports whether the store has the tombstone of a vault.
func (s *Store) IsRemoved(name string) bool {
	if !base.VaultName.MatchString(name) {
		return false
	}
	_, err := s.host.Disk.Stat(tombstoneFolder(name))
	return err == nil
}

// CheckFree refuses the name of a removed vault with [base.ErrVaultExists].
func (s *Store) CheckFree(name string) error {
	if s.IsRemoved(name) {
		return errreason.NameRetired.Errorf("%w: a vault named %q was removed from this store, and its name cannot be used again", base.ErrVaultExists, name)
	}
	if !base.VaultName.MatchString(name) { // the caller refuses it
		return nil
	}
	if _, err := s.host.Disk.Stat(tombstoneFolder(name)); errors.Is(err, fs.ErrPermission) || errors.Is(err, fsx.ErrIO) {
		return fmt.Errorf("it is unknown whether a vault named %q was removed from this store: %w", name, err)
	}
	return nil
}

func errRemoved(name string) error { return fmt.Errorf("vault %q: %w", name, base.ErrRemoved) }

// Tombstone returns what is left of a removed vault. It is nil if the store has no such tombstone.
func (s *Store) Tombstone(name string) (*retention.End, error) {
	if !s.IsRemoved(name) {
		return nil, nil
	}
	file := tombstoneFolder(name) + "/" + tombstoneFile
	text, err := s.dir.ReadFile(file, maxTombstone)
	if err != nil {
		return nil, err
	}
	var t storedTombstone
	if err := json.Unmarshal(text, &t); err != nil {
		return nil, fmt.Errorf("%s: %w: %w", file, base.ErrDamaged, err)
	}
	if t.V != 1 {
		return nil, fmt.Errorf("%s: version %d: %w", file, t.V, base.ErrUnsupported)
	}
	return &t.End, nil
}

// BeginRemoval must precede the record of a removal. It fails if the host would not let the vault's files be deleted.
func (s *Store) BeginRemoval(name string) error {
	if s.opts.ReadOnly {
		return fmt.Errorf("store: %w", base.ErrReadOnly)
	}
	if err := base.CheckName(name); err != nil {
		return err
	}
	err := s.dir.Replace(removingName+"/"+name, nil)
	if errors.Is(err, fs.ErrPermission) {
		if refused, ok := errors.AsType[*fs.PathError](err); ok {
			err = refused.Err // its path is a temporary name
		}
		return errreason.FilesProtected.Errorf("vault %q: %w: nothing was removed, because its files may not be deleted: %w", name, base.ErrDenied, err)
	}
	return base.MarkFull(err)
}

// CancelRemoval takes back [Store.BeginRemoval], when it is certain that no record was written.
func (s *Store) CancelRemoval(name string) error { return s.dir.Discard(removingName + "/" + name) }

// Bury closes a vault, publishes its tombstone, and deletes its folder with its keys. It may be repeated after a failure
// or a crash, and also works if the store has no copy of the vault. Another vault of the same name moves to aside/.
func (s *Store) Bury(end *retention.End) error {
	name := end.Vault
	if err := base.CheckName(name); err != nil {
		return err
	}
	done, err := s.Claim(name)
	if err != nil {
		return err
	}
	defer done()
	if !s.IsRemoved(name) {
		if err := s.BeginRemoval(name); err != nil {
			return err
		}
		s.LetGo(name)
		if id, err := s.VaultID(name); err == nil && id.String() != end.ID {
			if _, err := s.moveAside(vaultdir.VaultsName + "/" + name); err != nil {
				return err
			}
		}
		if err := s.publishTombstone(end); err != nil {
			return base.MarkFull(err)
		}
	}
	return s.deleteVault(name)
}

func (s *Store) publishTombstone(end *retention.End) error {
	text, err := json.Marshal(storedTombstone{1, *end})
	if err != nil {
		return err
	}
	return s.dir.PublishFolder(tombstoneFolder(end.Vault), func(d fsx.Disk) error {
		dir := fsx.NewDir(d, fsx.Rules{{Pattern: "*", Verbs: fsx.Publish}})
		for _, f := range [][2]string{
			{tombstoneFile, string(text) + "\n"},
			{"checkpoint", end.Checkpoint},
			{"closing.proof", end.ClosingProof},
			{"removal.proof", end.RemovalProof},
			{"handover.proof", end.HandoverProof},
		} {
			if f[1] == "" {
				continue
			}
			if err := dir.PublishBytes(f[0], []byte(f[1])); err != nil {
				return err
			}
		}
		return nil
	})
}

// deleteVault deletes the files of a vault that has a tombstone.
func (s *Store) deleteVault(name string) error {
	// An earlier process may have died before it synced the tombstone's name.
	if err := errors.Join(s.host.Disk.SyncDir(removedName), s.host.Disk.SyncDir(".")); err != nil {
		return err
	}
	s.registers.Delete(name)
	folder := vaultdir.VaultsName + "/" + name
	for _, part := range []string{folder + "/meta/keys", folder, stageOf(name), vaultdir.SpoolsName + "/" + name} {
		if err := fsx.RemoveTree(s.host.Disk, part); err != nil {
			return fmt.Errorf("vault %q is removed, but some of its files are still on the disk; repeat the removal, or restart the program: %w", name, err)
		}
	}
	if err := s.host.Disk.SyncDir(vaultdir.VaultsName); err != nil {
		return err
	}
	return s.CancelRemoval(name)
}

// finishRemovals completes those that a crash has interrupted. A failure must not keep the other vaults from opening.
func (s *Store) finishRemovals(ctx context.Context) {
	entries, err := s.dir.ReadDir(removingName)
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // most stores have no such folder
		s.opts.Logger.Warn("interrupted removals cannot be listed, so their files may remain; will retry at the next startup", "err", err)
	}
	for _, e := range entries {
		if err := s.finishRemoval(ctx, e.Name); err != nil {
			s.opts.Logger.Warn("an interrupted removal could not be completed; will retry at the next startup", "vault", e.Name, "err", err)
		}
	}
}

func (s *Store) finishRemoval(ctx context.Context, name string) error {
	switch {
	case !base.VaultName.MatchString(name):
		return nil
	case s.IsRemoved(name):
		return s.deleteVault(name)
	case s.InCluster(): // the shard decides
		return s.CancelRemoval(name)
	}
	v, err := s.Vault(ctx, name)
	if errors.Is(err, base.ErrNoVault) {
		return s.CancelRemoval(name)
	}
	if err != nil {
		return err
	}
	if !v.Removed() {
		if v.Mirror() == "" {
			err = v.Writable() // otherwise the record may be in a WAL that was not recovered
		}
		if err = errors.Join(err, s.Release(name)); err != nil {
			return err
		}
		return s.CancelRemoval(name)
	}
	end, err := prove.End(v.View())
	if err != nil {
		return err
	}
	return s.Bury(end)
}

// RetireTombstone moves a tombstone to aside/, for a cluster that has another vault of that name.
func (s *Store) RetireTombstone(name string) error {
	err := s.deleteVault(name)
	if err == nil {
		_, err = s.moveAside(tombstoneFolder(name))
	}
	return err
}

package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
)

// Founded returns what a vault of this store was made of, with its keys, and how many records
// it has: for a cluster that is to take over what one machine had alone. The vault must not be
// open; it is recovered on the way if it was not closed cleanly.
func (s *Store) Founded(ctx context.Context, name string) (f *vault.Founding, size uint64, err error) {
	return s.FoundedIf(ctx, name, func(*vault.Vault) error { return nil })
}

// FoundedIf is [Store.Founded], unless accept refuses the open vault.
func (s *Store) FoundedIf(ctx context.Context, name string, accept func(*vault.Vault) error) (f *vault.Founding, size uint64, err error) {
	end, err := s.Claim(name)
	if err != nil {
		return nil, 0, err
	}
	defer end()
	if err := s.CheckVault(ctx, name); err != nil {
		return nil, 0, err
	}
	if s.Opened(name) != nil {
		return nil, 0, fmt.Errorf("vault %q: %w: the vault is open", name, base.ErrBusy)
	}
	mirror, err := vaultdir.ReadMirror(s.VaultDir(name))
	if err != nil {
		return nil, 0, err
	}
	if mirror != "" {
		return nil, 0, fmt.Errorf("vault %q: %w: the vault is a mirror of %s", name, base.ErrReadOnly, mirror)
	}
	v, err := s.openAlone(name)
	if err != nil {
		return nil, 0, base.OfVault(name, err)
	}
	defer func() { err = errors.Join(err, v.Close()) }()
	if err := v.Writable(); err != nil { // restored and not adopted, perhaps
		return nil, 0, err
	}
	if err := accept(v); err != nil {
		return nil, 0, err
	}
	f, err = v.Founding()
	return f, v.View().Size(), err
}

// openAlone opens a vault for its own log, whatever log the store's vaults share, and without
// goroutines.
func (s *Store) openAlone(name string) (*vault.Vault, error) {
	c := s.config(name)
	c.Host.Share, c.Options.Scripted = nil, true
	return vault.Open(c)
}

// VaultID reads the id of a vault, without opening it. [base.ErrNoVault]: there is none of that name.
func (s *Store) VaultID(name string) (record.VaultID, error) {
	if s.IsRemoved(name) {
		return record.VaultID{}, errRemoved(name)
	}
	if there, err := s.dir.Exists(vaultdir.VaultsName + "/" + name); err != nil || !there {
		return record.VaultID{}, errors.Join(err, fmt.Errorf("vault %q: %w", name, base.ErrNoVault))
	}
	g, err := vaultdir.ReadGenesis(s.VaultDir(name))
	if err != nil {
		return record.VaultID{}, base.OfVault(name, err)
	}
	return g.Vault, nil
}

// Leave makes the vaults of this store one machine's again, after a cluster that cannot decide
// any more: what the others had of them, and this machine does not, is lost to it. So each is
// read-only until it is adopted, like one that was restored; but if the store never was another one's
// too (alone), nothing can be missing. What the cluster kept here moves to aside/. No vault may be open.
func (s *Store) Leave(ctx context.Context, alone bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return base.ErrClosed
	}
	if len(s.vaults)+len(s.claims) > 0 {
		return fmt.Errorf("%w: the store still has open vaults", base.ErrInvalid)
	}
	names, err := s.Vaults(ctx)
	if err != nil {
		return err
	}
	if alone {
		names = nil
	}
	for _, name := range names {
		dir := s.VaultDir(name)
		if mirror, err := vaultdir.ReadMirror(dir); err != nil || mirror != "" {
			if err != nil {
				return base.OfVault(name, err)
			}
			continue
		}
		size, _ := vaultdir.ReadClean(dir) // one that is damaged stays as it is, and holds up no other
		if err := dir.PublishBytes(vaultdir.RestoredFile, vaultdir.RestoredMark(size)); err != nil && !errors.Is(err, fs.ErrExist) {
			return base.OfVault(name, err)
		}
	}
	_, err = s.moveAside(vaultdir.ClusterName)
	return err
}

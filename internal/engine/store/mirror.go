package store

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"

	"graven/internal/engine/base"
	"graven/internal/engine/logscan"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// Following returns a mirror for whoever adds to it, who has its claim. It is opened once, and like
// an open for writing that recovers what a crash left and makes derived files again. Its views are
// not for others: they stand where the log ends, for which there may be no checkpoint.
//
// [base.ErrNoVault]: there is no vault of that name. [base.ErrVaultExists]: it is no mirror.
func (s *Store) Following(name string) (v *vault.Vault, err error) {
	s.mu.Lock()
	v = s.filled[name]
	s.mu.Unlock()
	if v != nil {
		return v, nil
	}
	if err := s.CheckFree(name); err != nil {
		return nil, err
	}
	if there, err := s.dir.Exists(vaultdir.VaultsName + "/" + name); err != nil || !there {
		return nil, cmp.Or(err, base.ErrNoVault)
	}
	c := s.config(name)
	c.Following, c.Host.Share = true, nil
	if c.Mirror, err = vaultdir.ReadMirror(c.Dir); err != nil {
		return nil, err
	}
	if c.Mirror == "" {
		return nil, fmt.Errorf("%w: the target store has a vault of that name that is not a mirror; it was not changed", base.ErrVaultExists)
	}
	if v, err = vault.Open(c); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.filled[name] = v
	return v, nil
}

// MakeMirror makes the folder of a mirror, with the group of genesis: whole, synced,
// then named. It has no checkpoint, so nobody can read it until its first sync is done.
func (s *Store) MakeMirror(name, text string, g *record.Genesis, first *logscan.Group, authority, policy []byte, vkeys []string) error {
	err := s.dir.PublishFolder(vaultdir.VaultsName+"/"+name, func(d fsx.Disk) error {
		dir := fsx.NewDir(d, fsx.VaultRules())
		if err := dir.PublishBytes(vaultdir.MirrorFile, []byte(text+"\n")); err != nil {
			return err
		}
		if err := vaultdir.FillNew(dir, g, first.Lines, authority, policy, vkeys); err != nil {
			return err
		}
		return dir.Replace(vaultdir.CleanFile, vaultdir.CleanMark(first.After.Next))
	})
	if errors.Is(err, fs.ErrExist) {
		err = base.ErrVaultExists
	}
	if errors.Is(err, fsx.ErrNoSpace) {
		err = fmt.Errorf("%w: creating the mirror: %w", base.ErrFull, err)
	}
	return err
}

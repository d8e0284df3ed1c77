package store

import (
	"context"
	"errors"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
)

// ReaderOf opens a vault as a reader beside a writer does, at its published
// checkpoint, for the caller alone. What is not published yet is published first
// if that is for this process to do.
func (s *Store) ReaderOf(ctx context.Context, name string) (*vault.Vault, error) {
	if !s.opts.ReadOnly {
		v, err := s.Vault(ctx, name)
		if err != nil {
			return nil, err
		}
		if err := v.Publish(); err != nil && !errors.Is(err, base.ErrReadOnly) {
			return nil, err
		}
	} else if err := s.Unlock(ctx, name); err != nil {
		return nil, err
	}
	beside := &Store{host: s.host, opts: s.opts, task: s.task, dir: s.dir, registers: s.registers, vaults: map[string]*vault.Vault{}}
	beside.opts.ReadOnly = true
	v, err := beside.open(ctx, name)
	if err != nil {
		return nil, base.OfVault(name, err)
	}
	return v, nil
}

// Unlock is for a store that was opened for reading, and does nothing to others. It recovers a
// vault that was not closed cleanly, if nobody holds the store, and gives up the lock that
// readers share: that would keep writers out for as long as a backup or a sync takes. Vaults are
// read up to their published checkpoints from then on.
func (s *Store) Unlock(ctx context.Context, name string) error {
	if !s.opts.ReadOnly {
		return nil
	}
	end, err := s.Claim(name)
	if err != nil {
		return err
	}
	defer end()
	if err := s.CheckVault(ctx, name); err != nil {
		return err
	}
	if s.lock == nil {
		return nil
	}
	if _, _, err := s.recoverFirst(ctx, name, s.VaultDir(name)); err != nil {
		return base.OfVault(name, err)
	}
	if s.lock == nil {
		return nil
	}
	err = s.lock.Close()
	s.lock = nil
	return err
}

// Unrecovered returns a warning if this store, as a reader, has found that a vault was not closed
// cleanly and could not recover it. Otherwise it returns "".
func (s *Store) Unrecovered(name string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.behind[name]
}

// noteUnrecovered records the outcome of a recovery. lapse is why the vault could not be written, or "".
func (s *Store) noteUnrecovered(name, lapse string) {
	dir, warning := s.VaultDir(name), ""
	_, clean := vaultdir.ReadClean(dir)
	if mirror, _ := vaultdir.ReadMirror(dir); lapse != "" && !clean && mirror == "" { // opening reports a bad mark
		warning = "the vault was not closed cleanly and cannot be recovered here, so the copy ends at the last published checkpoint " +
			"and may lack acknowledged writes; start and stop the program that writes to it, and then copy it again"
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.behind == nil {
		s.behind = map[string]string{}
	}
	s.behind[name] = warning
}

// InCluster reports whether the store is that of a cluster's node.
func (s *Store) InCluster() bool {
	_, err := s.host.Disk.Stat(vaultdir.ClusterName)
	return err == nil
}

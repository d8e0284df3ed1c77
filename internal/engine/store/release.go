package store

import (
	"errors"
	"io/fs"

	"graven/internal/engine/vaultdir"
)

// Release closes a vault, so that it can be opened again: after a failed write nothing else helps.
func (s *Store) Release(name string) error {
	end, err := s.Claim(name)
	if err != nil {
		return err
	}
	defer end()
	s.LetGo(name)
	return nil
}

// LetGo closes a vault whose end nobody relies on. It may have to wait for a group that others decide.
func (s *Store) LetGo(name string) {
	if err := s.CloseVault(name); err != nil {
		s.opts.Logger.Warn("a vault did not close cleanly", "vault", name, "err", err)
	}
}

// Reinstate puts back what [Store.Retire] moved away, in place of a replica that could not be made
// again. That goes aside itself.
func (s *Store) Reinstate(name, aside string) error {
	if _, err := s.Retire(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	end, err := s.Claim(name)
	if err != nil {
		return err
	}
	defer end()
	if err := s.DiscardStage(name); err != nil {
		return err
	}
	return s.dir.MoveFolder(aside, vaultdir.VaultsName+"/"+name)
}

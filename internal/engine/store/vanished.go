package store

import (
	"maps"
	"slices"

	"graven/internal/engine/vaultdir"
)

// HasVanished reports whether the folder of a vault that was opened is gone without a removal. The vault's open files
// can still be read, but whatever is written to them is lost.
func (s *Store) HasVanished(name string) bool {
	there, err := s.dir.Exists(vaultdir.VaultsName + "/" + name)
	return !there && err == nil && !s.IsRemoved(name)
}

// Vanished returns the open vaults that have vanished, which [Store.Vaults] does not list.
func (s *Store) Vanished() []string {
	s.mu.Lock()
	open := slices.Sorted(maps.Keys(s.vaults))
	s.mu.Unlock()
	return slices.DeleteFunc(open, func(name string) bool { return !s.HasVanished(name) })
}

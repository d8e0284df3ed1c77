package server

import (
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
)

// Grants are in their vault, so the server can tell who had one only while it has a vanished vault open. A cluster gives a
// node such a vault again.

var errVanished = fmt.Errorf("%w: its folder has vanished from the server's store; ask the server's operator to put it back, or to restore it", base.ErrDamaged)

// refuseVanished returns an error if the folder of an open vault is gone.
func refuseVanished(s Store, name string) error {
	if local, is := s.(*store.Store); is && local.HasVanished(name) {
		return fmt.Errorf("vault %q: %w", name, errVanished)
	}
	return nil
}

// vanishedVaults is [store.Store.Vanished].
func vanishedVaults(s Store) []string {
	if local, is := s.(*store.Store); is {
		return local.Vanished()
	}
	return nil
}

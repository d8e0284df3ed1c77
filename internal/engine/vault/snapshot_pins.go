package vault

import (
	"context"

	"graven/internal/engine/snapshot"
)

// retainPins releases the automatic snapshots that are no longer kept. Callers hold snapping.
func (s *snapshots) retainPins() error { return snapshot.Retain(s.ledger) }

// dropGone releases, at startup, the snapshots whose pages were lost.
func (s *snapshots) dropGone() error { return snapshot.DropGone(s.ledger) }

// DropSnapshot lets go of the state pages and the lists of pinned files of a
// snapshot. Its record and its manifest stay, and it can still be verified: from the
// log. An unknown number is [base.ErrNotFound]; one that was dropped is fine.
// In a cluster, every replica that can be reached drops it.
func (v *Vault) DropSnapshot(ctx context.Context, number uint64) error {
	if peers := v.snapshots.peers(); peers != nil {
		return peers.DropSnapshot(ctx, number)
	}
	return v.snapshots.Drop(number)
}

// Drop is [Vault.DropSnapshot] for this machine alone.
func (s *snapshots) Drop(number uint64) error {
	s.snapping.Lock()
	defer s.snapping.Unlock()
	if err := s.vault.Writable(); err != nil {
		return err
	}
	if _, err := s.findSnapshot(s.ledger.View(), number); err != nil {
		return err
	}
	if next := s.followed.Load(); next != nil && next.Number == number {
		s.followed.CompareAndSwap(next, nil)
	}
	if err := snapshot.Drop(s.ledger, number); err != nil {
		return err
	}
	s.vault.compactor.keeping.Lock()
	defer s.vault.compactor.keeping.Unlock()
	return s.ledger.Pages.Collect()
}

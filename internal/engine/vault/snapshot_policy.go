package vault

import (
	"context"
	"errors"
	"fmt"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
)

// snapMark is what the policy of snapshots counts from: the newest snapshot, or the
// last attempt at one. The zero value stands for nobody having looked.
type snapMark struct {
	size    uint64    // of the tree at its position; 0: nobody has looked
	height  uint64    // of its commit
	time    time.Time // of that commit line
	scanned uint64    // the records from size up to here hold no transaction
}

// tendSnapshots lets go of those that have come to hold too much, and makes one if it
// is due.
func (s *snapshots) tendSnapshots(ctx context.Context) error {
	s.fetchManifests(ctx)
	if s.snapping.TryLock() {
		err := errors.Join(s.keepFollowed(ctx), s.retainPins(), s.saveStateIfDue())
		s.snapping.Unlock()
		if err != nil && ctx.Err() == nil {
			s.ledger.Options.Logger.Error("the state pages of snapshots could not be written or released", "vault", s.ledger.Name, "err", err)
		}
	}
	err := s.snapshotIfDue(ctx)
	if s.snapping.TryLock() {
		defer s.snapping.Unlock()
		if err := s.sealIfDue(ctx); err != nil && ctx.Err() == nil {
			s.ledger.Options.Logger.Error("blocks could not be sealed on schedule; will retry", "vault", s.ledger.Name, "err", err)
		}
	}
	return err
}

// saveStateIfDue writes state pages between two snapshots, so that a startup replays no more than a few minutes. It needs
// no record, so every replica does it for itself. Callers hold snapping.
func (s *snapshots) saveStateIfDue() error {
	w, every := s.ledger.View(), s.ledger.Options.StateEvery
	if s.stateSaved.IsZero() {
		s.stateSaved = w.CommitTime()
	}
	if at := s.vault.compactor.pagedAt.Load(); at != nil && at.After(s.stateSaved) {
		s.stateSaved = *at // a load writes pages anyway
	}
	if every <= 0 || w.CommitTime().Sub(s.stateSaved) < every || s.vault.Writable() != nil {
		return nil
	}
	s.stateSaved = w.CommitTime() // a failure is not repeated with every commit
	if err := s.vault.publisher.Settle(); err != nil {
		return err
	}
	return s.vault.compactor.saveState(w, false)
}

// snapshotIfDue makes a snapshot if the policy wants one: enough commits, or enough
// time by the records themselves, since the last one, and a transaction among them.
// So where a vault by itself makes snapshots follows from its log, and from when it
// came to look.
func (s *snapshots) snapshotIfDue(ctx context.Context) error {
	if s.ledger.Options.SnapshotCommits < 0 && s.ledger.Options.SnapshotEvery < 0 || s.vault.Writable() != nil || !s.vault.replica.leads() || !s.snapping.TryLock() {
		return nil
	}
	defer s.snapping.Unlock()
	due, err := s.snapshotDue(s.ledger.View())
	if err != nil || !due {
		return err
	}
	if _, err = s.snapshot(ctx, false); errors.Is(err, base.ErrNotLeader) || errors.Is(err, base.ErrUnknown) {
		return nil // the next leader makes it
	}
	return err
}

// snapshotDue says whether the policy wants a snapshot. Callers hold snapping.
func (s *snapshots) snapshotDue(w *ledger.View) (bool, error) {
	last := &s.lastSnap
	if last.size == 0 {
		newest, err := s.newestSnapshot(w)
		if err != nil {
			return false, err
		}
		at := max(newest.Position, 1) // if there is none: the commit of genesis
		rec, _, err := s.ledger.RecordAt(at)
		if err != nil {
			return false, err
		}
		commit, ok := rec.Body.(*record.Commit)
		if !ok {
			return false, fmt.Errorf("%w: record %d is a %s, expected a commit line", base.ErrDamaged, at, rec.Kind)
		}
		*last = snapMark{size: at + 1, height: commit.Height, time: rec.Time, scanned: at + 1}
	}
	commits, every := s.ledger.Options.SnapshotCommits, s.ledger.Options.SnapshotEvery
	if !(commits >= 0 && w.Height()-1 >= last.height+uint64(commits)) && !(every >= 0 && w.CommitTime().Sub(last.time) >= every) {
		return false, nil
	}
	for ; last.scanned < w.Head().Size; last.scanned++ {
		line, err := s.ledger.Journal.Line(last.scanned)
		if err != nil {
			return false, s.ledger.Damaged(err)
		}
		f, err := record.ParseFrame(line)
		if err != nil {
			return false, fmt.Errorf("%w: record %d: %w", base.ErrDamaged, last.scanned, err)
		}
		if f.Kind == record.KindTx {
			return true, nil
		}
	}
	return false, nil
}

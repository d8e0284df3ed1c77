package vault

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/logscan"
	"graven/internal/engine/snapshot"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/wal"
)

// A replica ends a block early only when a decided group says so. Otherwise a leader that loses its place would
// continue in another block than its successor. So the leader predicts the records of the blocks, proposes them in a
// group of their own, and applies that group as every follower does.

// SnapshotPeers is what the [base.Shared] of a cluster adds for snapshots.
type SnapshotPeers interface {
	// MakeSnapshot lets the leader make a snapshot, and the replicas keep it.
	MakeSnapshot(ctx context.Context) (SnapshotInfo, error)
	// DropSnapshot lets the replicas drop one.
	DropSnapshot(ctx context.Context, number uint64) error
	// FetchManifest is a [snapshot.Fetch].
	FetchManifest(ctx context.Context, number uint64, hash record.ID) ([]byte, error)
}

// ReplicaSnapshots gives a cluster the steps that concern one replica.
func (v *Vault) ReplicaSnapshots() *snapshots { return &v.snapshots }

// peers returns nil on a single machine.
func (s *snapshots) peers() (peers SnapshotPeers) {
	if shared := s.vault.replica.shared; shared != nil {
		peers, _ = shared.Shared.(SnapshotPeers)
	}
	return peers
}

// decide makes a snapshot as the leader. Callers hold snapping.
func (s *snapshots) decide(ctx context.Context) (SnapshotInfo, error) {
	// Settling here leaves little to sync while writers wait.
	if err := errors.Join(s.keepFollowed(ctx), s.vault.publisher.Settle()); err != nil {
		return SnapshotInfo{}, fmt.Errorf("snapshot: %w", err)
	}
	(&Making{V: s.vault}).countFrom(s.ledger.View()) // a failure is not repeated with every commit
	r, err := s.vault.committer.Ask(ctx, &Errand{shared: true})
	if err != nil {
		return SnapshotInfo{}, fmt.Errorf("snapshot: %w", err)
	}
	s.vault.publisher.wake()
	return s.snapshotAt(s.ledger.View(), r.Seq)
}

// sequenceShared does an errand that ends blocks, before the group g that is still empty.
func (c *committer) sequenceShared(g *group, r *Request) error {
	if !r.errand.waited && !c.ledger.Options.Scripted {
		r.errand.waited = true
		return errNotFirst
	}
	w, seq, err := c.draftShared(r.errand)
	if err == nil && w != nil {
		err = c.decideShared(w)
	}
	*g = *c.NewGroup()
	r.answer(&Receipt{Seq: seq}, err)
	return nil
}

// draftShared returns the group of an errand, or nil if there is nothing to record, and the seq of its last record
// before the commit line. It leaves the tip as it is.
func (c *committer) draftShared(e *Errand) (w *wal.Group, seq uint64, err error) {
	if err := errors.Join(c.vault.publisher.Settle(), c.vault.publisher.sealable()); err != nil {
		return nil, 0, err
	}
	g, classes := c.NewGroup(), e.end
	defer c.revert(g)
	if err := c.takeSeals(g); err != nil {
		return nil, 0, err
	}
	if e.shared {
		classes = c.ledger.Blocks.Classes()
	}
	blocks := slices.Clone(g.seals)
	for _, class := range slices.Compact(sortedClasses(classes)) {
		rec, ok, err := block.Predict(c.ledger.Blocks, class)
		if ok {
			blocks, err = append(blocks, rec), c.add(g, &rec)
		}
		if err != nil {
			return nil, 0, c.ledger.Damaged(err)
		}
	}
	if e.shared {
		newest, err := c.vault.snapshots.newestSnapshot(c.ledger.View())
		if err != nil {
			return nil, 0, err
		}
		m, _, err := snapshot.Describe(c.ledger, snapshot.BorderOf(c.ledger, &g.before), newest.Number+1, blocks)
		if err == nil {
			err = c.add(g, &record.Snapshot{Number: m.Number, Position: m.Position, Manifest: record.IDOf(m.Text())})
		}
		if err != nil {
			return nil, 0, err
		}
	}
	if g.records == 0 {
		return nil, 0, nil
	}
	// This is seal without the end of a run, which cannot be taken back.
	tip, end := c.ledger.Tip, c.ledger.Journal.Tail()
	err = c.add(g, &record.Commit{Epoch: tip.Epoch, Height: tip.Height, Lines: record.IDOf(g.lines), Root: tip.Tree.Root(), State: tip.State.Root(), Prev: &tip.Prev})
	return &wal.Group{Height: tip.Height, First: g.before.Next, LogFile: end.File, LogOffset: end.Offset, Records: g.records, Lines: g.lines}, tip.Next - 1, err
}

// decideShared proposes a group, and applies it once it is decided.
func (c *committer) decideShared(w *wal.Group) error {
	if err := c.vault.keyring.reachSigner(); err != nil {
		return err
	}
	if err := c.reserve(w, nil, len(w.Lines)); err != nil {
		return err
	}
	if err := c.harden(w, &group{}); err != nil {
		return err
	}
	// The cluster does not hand a leader its own group. After a failure it reopens the vault, and does so then.
	if err := c.vault.replica.apply(w); err != nil {
		return c.vault.poisoned("sealing blocks", err)
	}
	return nil
}

// follow writes the manifest of a snapshot in a group that a replica is about to apply. A failure does not hold up
// the group, because the manifest can be fetched later.
func (s *snapshots) follow(in *logscan.Group) {
	if s.vault.replica.shared == nil {
		return
	}
	rec := snapshot.In(in)
	if rec == nil {
		return
	}
	var f *snapshot.Followed
	err := s.vault.publisher.Settle() // all blocks with earlier records become known as sealed
	if err == nil {
		f, err = snapshot.Follow(s.ledger, snapshot.BorderOf(s.ledger, &s.ledger.Tip), rec, in.Blocks)
	}
	if f == nil {
		s.complete.Store(false)
		s.ledger.Options.Logger.Info("the manifest of a snapshot will be fetched from a peer", "vault", s.ledger.Name, "snapshot", rec.Number, "err", err)
		return
	}
	s.followed.Store(f)
}

// keepFollowed writes the state pages and the lists of a replica's newest snapshot. Callers hold snapping.
func (s *snapshots) keepFollowed(ctx context.Context) error {
	f := s.followed.Load()
	if f == nil || s.ledger.View().Size() == f.View.Size() || !s.followed.CompareAndSwap(f, nil) {
		return nil // its group is not filed yet
	}
	m := &Making{V: s.vault, at: f.Border}
	m.countFrom(f.View)
	if err := s.vault.publisher.Settle(); err != nil {
		return err
	}
	if err := m.Keep(ctx); err != nil {
		return err
	}
	return s.files().Pin(ctx, f)
}

// Keep waits for the snapshot that record seq makes, and keeps its pages and lists until it is dropped.
func (s *snapshots) Keep(ctx context.Context, seq uint64) (SnapshotInfo, error) {
	if _, err := s.vault.Await(ctx, seq); err != nil {
		return SnapshotInfo{}, err
	}
	if err := s.snapping.lockWithin(ctx); err != nil {
		return SnapshotInfo{}, err
	}
	defer s.snapping.Unlock()
	if err := s.vault.Writable(); err != nil {
		return SnapshotInfo{}, err
	}
	rec, _, err := s.ledger.RecordAt(seq)
	if err != nil {
		return SnapshotInfo{}, err
	}
	made, ok := rec.Body.(*record.Snapshot)
	if !ok {
		return SnapshotInfo{}, fmt.Errorf("%w: record %d is no snapshot", base.ErrInvalid, seq)
	}
	if err := errors.Join(s.keepFollowed(s.ledger.Context()), snapshot.Demand(s.ledger, made.Number)); err != nil {
		return SnapshotInfo{}, err
	}
	return s.snapshotOf(rec)
}

// Recheck starts the search for missing manifests, also in a vault that nobody writes to.
func (s *snapshots) Recheck() { s.complete.Store(false); poke(s.vault.compactor.sealed) }

// fetchManifests gets the manifests that a replica lacks. What fails is tried again after the next write or Recheck.
func (s *snapshots) fetchManifests(ctx context.Context) {
	if peers := s.peers(); peers != nil && !s.complete.Swap(true) && snapshot.FetchMissing(ctx, s.ledger, peers.FetchManifest) != nil {
		s.complete.Store(false)
	}
}

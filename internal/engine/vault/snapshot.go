package vault

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/snapshot"
	"graven/internal/format/record"
)

// A snapshot is a position of the log with everything pinned that is needed there:
// the artifacts of all records up to it in sealed blocks, the state as a set of pages,
// the index as segments. It copies nothing. What it is stands in the folder
// snapshots/snapshot-<8 digits>, whose manifest a record of the log names by its
// SHA-256 (docs/decisions/0018). An open begins at the newest pages and segments,
// and so replays only what follows.

// snapshots makes and drops the vault's snapshots, on request and on its schedule.
type snapshots struct {
	component
	snapping    gate     // held while a snapshot is made or dropped; it guards what follows
	lastSnap    snapMark // what the policy counts from
	lists       snapshot.Files
	stateSaved  time.Time             // of the commit from which the next state pages are due
	blockStarts map[string]blockStart // by class

	// For a replica. These need no lock.
	complete atomic.Bool                       // it has all manifests that its peers have
	followed atomic.Pointer[snapshot.Followed] // its newest snapshot, until the pages are written
}

// files returns the writer of the lists. Callers hold snapping.
func (s *snapshots) files() *snapshot.Files {
	s.lists.Ledger = s.ledger
	return &s.lists
}

// SnapshotInfo describes a snapshot.
type SnapshotInfo struct {
	Number   uint64    // from 1
	Position uint64    // seq of the commit line that it stands behind
	Size     uint64    // of the tree there: Position+1
	Seq      uint64    // of its record
	Time     time.Time // of its record
	Manifest record.ID // SHA-256 of its manifest
	Pages    bool      // its state pages are kept for it; if not, its state is built from the log when it is wanted
}

// Snapshot makes a snapshot of the newest durable position. Nobody who writes or
// reads waits for it. Its pages and lists are kept until [Vault.DropSnapshot]. If ctx
// ends first, or the vault is closed, or after another error, there is no snapshot and
// nothing that would not be used or replaced by the next one.
//
// In a cluster the leader makes it, and writers wait while the open blocks are sealed.
func (v *Vault) Snapshot(ctx context.Context) (SnapshotInfo, error) {
	if peers := v.snapshots.peers(); peers != nil {
		return peers.MakeSnapshot(ctx)
	}
	return v.snapshots.Make(ctx)
}

// Make is [Vault.Snapshot] on a single machine or on the leader. Elsewhere it returns [base.ErrNotLeader].
func (s *snapshots) Make(ctx context.Context) (SnapshotInfo, error) {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	defer context.AfterFunc(s.ledger.Context(), func() { end(base.ErrClosed) })()
	if err := s.snapping.lockWithin(ctx); err != nil {
		return SnapshotInfo{}, fmt.Errorf("snapshot: another snapshot is in progress: %w", err)
	}
	defer s.snapping.Unlock()
	return s.snapshot(ctx, true)
}

// gate is a mutex whose wait may end with a context.
type gate struct {
	once sync.Once
	ch   chan struct{} // buffered 1; whoever has put something in holds the gate
}

func (g *gate) held() chan struct{} {
	g.once.Do(func() { g.ch = make(chan struct{}, 1) })
	return g.ch
}

// Lock waits for as long as it takes.
func (g *gate) Lock() { g.held() <- struct{}{} }

// lockWithin is Lock; the error is the cause of the context's end, and the gate not held then.
func (g *gate) lockWithin(ctx context.Context) error {
	select {
	case g.held() <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// TryLock takes hold if nobody has.
func (g *gate) TryLock() bool {
	select {
	case g.held() <- struct{}{}:
		return true
	default:
		return false
	}
}

func (g *gate) Unlock() { <-g.held() }

// Snapshots lists the snapshots that the log records, by number.
func (v *Vault) Snapshots() ([]SnapshotInfo, error) {
	w := v.View()
	var list []SnapshotInfo
	for seq, err := range w.OfKind(record.KindSnapshot) {
		if err != nil {
			return nil, err
		}
		info, err := v.snapshots.snapshotAt(w, seq)
		if err != nil {
			return nil, err
		}
		list = append(list, info)
	}
	slices.Reverse(list)
	return list, nil
}

// findSnapshot is the snapshot with a number. They are counted from 1 without gaps, so
// the newest says how many records come before the one that is wanted.
func (s *snapshots) findSnapshot(w *ledger.View, number uint64) (SnapshotInfo, error) {
	unknown := fmt.Errorf("snapshot %d: %w", number, base.ErrNotFound)
	skip, first := uint64(0), true
	for seq, err := range w.OfKind(record.KindSnapshot) {
		if err != nil {
			return SnapshotInfo{}, err
		}
		if skip--; !first && skip > 0 {
			continue
		}
		info, err := s.snapshotAt(w, seq)
		switch {
		case err != nil || info.Number == number:
			return info, err
		case !first:
			return info, fmt.Errorf("%w: record %d is snapshot %d, expected %d", base.ErrDamaged, seq, info.Number, number)
		case number == 0 || number > info.Number:
			return SnapshotInfo{}, unknown
		}
		skip, first = info.Number-number, false
	}
	return SnapshotInfo{}, unknown
}

// newestSnapshot is the one that was recorded last; its number is 0 if there is none.
// It is for the vault's own decisions, and does not look at tiles.
func (s *snapshots) newestSnapshot(w *ledger.View) (SnapshotInfo, error) {
	for seq, err := range w.OfKind(record.KindSnapshot) {
		if err != nil {
			return SnapshotInfo{}, err
		}
		rec, _, err := s.ledger.RecordAt(seq)
		if err != nil {
			return SnapshotInfo{}, err
		}
		return s.snapshotOf(rec)
	}
	return SnapshotInfo{}, nil
}

// snapshotAt reads the record of a snapshot.
func (s *snapshots) snapshotAt(w *ledger.View, seq uint64) (SnapshotInfo, error) {
	rec, _, err := w.Parsed(seq)
	if err != nil {
		return SnapshotInfo{}, err
	}
	return s.snapshotOf(rec)
}

// snapshotOf is the snapshot that a record is about.
func (sn *snapshots) snapshotOf(rec *record.Record) (SnapshotInfo, error) {
	s, ok := rec.Body.(*record.Snapshot)
	if !ok {
		return SnapshotInfo{}, fmt.Errorf("%w: record %d is a %s, the index says snapshot", base.ErrDamaged, rec.Seq, rec.Kind)
	}
	info := SnapshotInfo{Number: s.Number, Position: s.Position, Size: s.Position + 1, Seq: rec.Seq, Time: rec.Time, Manifest: s.Manifest}
	info.Pages = slices.ContainsFunc(sn.ledger.Pins.Pinned(), func(p ledger.Pin) bool { return p.Number == info.Number })
	return info, nil
}

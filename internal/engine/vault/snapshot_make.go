package vault

import (
	"context"
	"errors"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/snapshot"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// Making is a snapshot on its way. Its steps come in this order, and each may be the
// last before a crash:
//
//	border   nothing on disk; blocks that end early, as if they had been full
//	cover    these blocks sealed and recorded; nothing else refers to them differently
//	keep     a set of state pages, like any other
//	publish  the folder, whole, which no record names: the next snapshot replaces it
//	record   the snapshot
//
// Steps wait for the disk and for a group, never with a lock that commits wait for.
type Making struct {
	V        *Vault
	Demand   bool
	at       snapshot.Border
	manifest *vaultdir.SnapshotManifest
}

// snapshot makes a snapshot. Callers hold snapping.
func (s *snapshots) snapshot(ctx context.Context, demand bool) (info SnapshotInfo, err error) {
	if err := s.vault.Writable(); err != nil {
		return info, err
	}
	if s.vault.replica.shared != nil {
		return s.decide(ctx)
	}
	m := &Making{V: s.vault, Demand: demand}
	for _, step := range []func(context.Context) error{m.Border, m.Cover, m.Keep, m.Publish} {
		if err := errors.Join(step(ctx), context.Cause(ctx)); err != nil {
			return info, fmt.Errorf("snapshot: %w", err)
		}
		if s.ledger.Mending.Ctx.Err() != nil { // a caller's ctx learns of it from another goroutine, which may be late
			return info, fmt.Errorf("snapshot: %w", base.ErrClosed)
		}
	}
	seq, err := m.Record()
	if err != nil {
		return info, fmt.Errorf("snapshot: %w", err)
	}
	if err := s.retainPins(); err != nil { // it is there; what it replaces goes another time
		s.ledger.Options.Logger.Error("the state pages of old snapshots could not be released", "vault", s.ledger.Name, "err", err)
	}
	return s.snapshotAt(s.ledger.View(), seq)
}

// Border asks for a position. Wherever this ends, the policy counts from here: an
// attempt that fails begins new blocks, and is not to be repeated with every commit.
// Without hope none are begun.
func (m *Making) Border(ctx context.Context) error {
	if err := m.V.publisher.sealable(); err != nil {
		if err := m.V.publisher.Settle(); err != nil { // it may have been healed meanwhile
			return err
		}
		if err := m.V.publisher.sealable(); err != nil {
			m.countFrom(m.V.View())
			return err
		}
	}
	e := &Errand{Border: true}
	if _, err := m.V.committer.Ask(ctx, e); err != nil {
		return err
	}
	m.at = e.at
	m.countFrom(m.at.View)
	return nil
}

// countFrom lets the policy count from a view.
func (m *Making) countFrom(w *ledger.View) {
	m.V.snapshots.lastSnap = snapMark{size: w.Head().Size, height: w.Height() - 1, time: w.CommitTime(), scanned: w.Head().Size}
}

// Cover lets everything up to the border be synced, and its artifacts be in sealed
// blocks whose records are durable.
func (m *Making) Cover(ctx context.Context) error {
	if err := errors.Join(m.V.publisher.Settle(), m.V.publisher.sealable()); err != nil { // seals what ended at the border
		return err
	}
	if _, err := m.V.committer.Ask(ctx, &Errand{flush: true}); err != nil {
		return err
	}
	return m.V.publisher.Settle() // publishes these records, on which the blocks move
}

// Keep lets the index end at the border if it can, and writes the state there.
func (m *Making) Keep(context.Context) error {
	if err := m.V.compactor.saveState(m.at.View, true); err != nil {
		return err
	}
	// The next step hashes files, and must not keep the changes of a load in memory that long. The manifest takes its
	// state root from this view, so pages that were there before must have the same one.
	if set, written := m.V.ledger.Pages.At(m.at.View.Size()); written && set.Root == m.at.View.State().Root() {
		if paged, err := m.V.ledger.Pages.Map(set); err == nil {
			m.at.View = m.at.View.OnPages(paged)
		}
	}
	return nil
}

// saveState writes the index segments that are due, and the state pages of a view that is synced. With pin, these pages
// are kept when newer ones are written.
func (c *compactor) saveState(w *ledger.View, pin bool) error {
	c.keeping.Lock()
	defer c.keeping.Unlock()
	condemned, err := c.ledger.DiscardCondemned()
	if condemned || c.ledger.StateCondemned() || err != nil {
		return err // without pages: the next open builds the state again from the log
	}
	if err := c.ledger.SealRuns(c.vault.Published()); err != nil {
		return err
	}
	if pin {
		c.ledger.Pins.KeepPages(w.Size())
	}
	if _, there := c.ledger.Pages.At(w.Size()); there {
		return nil
	}
	return c.writeStateOf(w)
}

// Publish writes the folder. Whatever stands under its name is of an attempt that
// was never recorded.
func (m *Making) Publish(ctx context.Context) error {
	v, w := m.V, m.at.View
	newest, err := v.snapshots.newestSnapshot(v.View())
	if err != nil {
		return err
	}
	number := newest.Number + 1
	var blocks []byte
	if m.manifest, blocks, err = snapshot.Describe(v.ledger, m.at, number, nil); err != nil {
		return err
	}
	segments, err := v.snapshots.files().Segments(ctx, m.at, m.Demand)
	if err != nil {
		return err
	}
	folder := vaultdir.SnapshotFolder(number)
	err = errors.Join(v.ledger.Dir.Sweep(vaultdir.SnapshotsName), v.ledger.Dir.DiscardAll(folder))
	if err == nil {
		err = v.ledger.Dir.Discard(folder)
	}
	if err != nil {
		return err
	}
	err = v.ledger.Dir.PublishFolder(folder, func(d fsx.Disk) error {
		dir := fsx.NewDir(d, fsx.Rules{{Pattern: "*", Verbs: fsx.Publish}})
		return errors.Join(
			dir.PublishBytes(vaultdir.ManifestName, m.manifest.Text()),
			dir.PublishBytes(vaultdir.PinnedSegments, segments),
			dir.PublishBytes(vaultdir.PinnedBlocks, blocks),
		)
	})
	if err != nil {
		return err
	}
	// Its pages are kept from here on, recorded or not: an entry too many is dropped
	// with the next snapshot.
	return v.ledger.Pins.AddPin(ledger.Pin{Number: number, Size: w.Head().Size, Demand: m.Demand})
}

// Record writes the record of the snapshot. A crash before it is durable leaves a
// folder that means nothing.
func (m *Making) Record() (seq uint64, err error) {
	rec := &record.Snapshot{Number: m.manifest.Number, Position: m.manifest.Position, Manifest: record.IDOf(m.manifest.Text())}
	// Whether it was written must be known: this does not end with the caller's patience.
	r, err := m.V.committer.Ask(context.Background(), &Errand{record: rec})
	if err != nil {
		return 0, err
	}
	return r.Seq, nil
}

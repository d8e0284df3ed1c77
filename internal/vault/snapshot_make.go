package vault

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"graven/internal/base"
	"graven/internal/fsx"
	"graven/internal/index"
	"graven/internal/ledger"
	"graven/internal/vaultdir"
	"graven/record"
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
	at       border
	manifest vaultdir.SnapshotManifest
	blocks   []byte // text of pinned-blocks.txt
	segments []byte // text of pinned-segments.txt
}

// snapshot makes a snapshot. Callers hold snapping.
func (s *snapshots) snapshot(ctx context.Context, demand bool) (info SnapshotInfo, err error) {
	if err := s.vault.Writable(); err != nil {
		return info, err
	}
	if s.vault.replica.shared != nil {
		// It ends blocks where no group says so, and the other replicas would go on in them.
		return info, fmt.Errorf("snapshot: %w: the vault is held by a cluster; make one of a backup", base.ErrUnsupported)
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
	m.countFrom(m.at.view)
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
	v, size := m.V, m.at.view.Head().Size
	v.compactor.keeping.Lock()
	defer v.compactor.keeping.Unlock()
	condemned, err := v.ledger.DiscardCondemned()
	if condemned || v.ledger.StateCondemned() || err != nil {
		return err // without pages: the next open builds the state again from the log
	}
	if err := v.ledger.SealRuns(v.Published()); err != nil {
		return err
	}
	v.ledger.Pins.KeepPages(size)
	if _, there := v.ledger.Pages.At(size); there {
		return nil
	}
	return v.compactor.writeStateOf(m.at.view)
}

// Publish writes the folder. Whatever stands under its name is of an attempt that
// was never recorded.
func (m *Making) Publish(ctx context.Context) error {
	v, w := m.V, m.at.view
	newest, err := v.snapshots.newestSnapshot(v.View())
	if err != nil {
		return err
	}
	number := newest.Number + 1
	if err := m.list(ctx); err != nil {
		return err
	}
	m.manifest.Vault, m.manifest.Number, m.manifest.Position = v.ledger.Genesis.Vault, number, w.Head().Size-1
	m.manifest.Time, m.manifest.Height = w.CommitTime(), w.Height()-1
	m.manifest.Root, m.manifest.State = w.Head().Root, w.State().Root()
	m.manifest.Format, m.manifest.Runs, m.manifest.Records = v.ledger.Index.Version(), m.at.runs, m.at.from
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
			dir.PublishBytes(vaultdir.PinnedSegments, m.segments),
			dir.PublishBytes(vaultdir.PinnedBlocks, m.blocks),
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

// list makes the lists of pinned files.
func (m *Making) list(ctx context.Context) error {
	pins, err := m.V.ledger.Blocks.Pins(m.at.mark)
	if err != nil {
		return m.V.ledger.Damaged(err)
	}
	ids := map[string]record.ID{}
	for _, p := range pins {
		ids[p.Name] = p.ID
		m.manifest.Bytes += p.Size
	}
	m.manifest.Mark, m.manifest.Blocks = m.at.mark, uint64(len(pins))
	m.blocks = SumLines(ids)
	m.manifest.List = record.IDOf(m.blocks)
	for range 4 {
		m.segments, err = m.V.snapshots.listSegments(ctx, m.at.runs, m.at.view.Head().Size, m.Demand)
		if !errors.Is(err, fs.ErrNotExist) {
			break // otherwise a merge took the place of what was listed
		}
	}
	return err
}

// SumLines are files with their SHA-256 as sha256sum writes them, by name.
func SumLines(ids map[string]record.ID) []byte {
	names := make([]string, 0, len(ids))
	for name := range ids {
		names = append(names, name)
	}
	slices.Sort(names)
	var b bytes.Buffer
	for _, name := range names {
		fmt.Fprintf(&b, "%s  %s\n", ids[name].Hex(), name)
	}
	return b.Bytes()
}

// ParseSum reads a line that sumLines wrote, without its newline.
func ParseSum(line string) (id record.ID, name string, ok bool) {
	sum, name, ok := strings.Cut(line, "  ")
	id, err := record.ParseID("sha256:" + sum)
	return id, name, ok && err == nil && fsx.CheckName("open", name) == nil
}

// listSegments lists the files of the index that hold the first so many runs, and
// those of the state's pages at a size. On demand files of the index are read as a whole
// before their bytes count, and damaged ones are left out: that takes too long for what
// happens by itself.
func (s *snapshots) listSegments(ctx context.Context, runs, size uint64, demand bool) ([]byte, error) {
	names, err := s.ledger.Index.Files(runs)
	if err != nil {
		return nil, err
	}
	if set, ok := s.ledger.Pages.At(size); ok {
		files, err := s.ledger.Pages.Files(set)
		if err != nil {
			return nil, err
		}
		names = append(names, files...)
	}
	if s.sums == nil {
		s.sums = s.knownSums()
	}
	ids := map[string]record.ID{}
	for _, name := range names {
		id, ok := s.sums[name]
		if !ok {
			if demand {
				if whole, err := s.wholeOrMended(ctx, name); err != nil {
					return nil, err
				} else if !whole {
					continue // the next open for writing makes it again
				}
			}
			if id, _, err = vaultdir.HashFile(ctx, s.ledger.Dir, name); errors.Is(err, fs.ErrNotExist) {
				continue // it was damaged, and the next open for writing makes it again
			} else if err != nil {
				return nil, err
			}
		}
		ids[name] = id
	}
	s.sums = ids // what is not pinned any more will not come again
	return SumLines(ids), nil
}

// wholeOrMended reports whether a file has the bytes that it should have, by its own
// checksums; of those of the index only. One that is damaged is made again if it can be,
// and condemned if not.
func (s *snapshots) wholeOrMended(ctx context.Context, name string) (bool, error) {
	var d *index.DamageError
	err := s.ledger.Index.CheckFile(name, func(f index.File) index.File { return fileWithin{f, ctx} }, func(err error) error {
		errors.As(err, &d)
		return nil
	})
	if err != nil || d == nil || s.ledger.MendIndex(d) {
		return err == nil, err
	}
	s.ledger.Condemn(d)
	return false, nil
}

// fileWithin is a file that can be read until a context ends.
type fileWithin struct {
	index.File
	ctx context.Context
}

// ReadAt implements [index.File].
func (f fileWithin) ReadAt(p []byte, off int64) (int, error) {
	if f.ctx.Err() != nil {
		return 0, context.Cause(f.ctx)
	}
	return f.File.ReadAt(p, off)
}

// knownSums are those of index files that the newest snapshot with lists has: a name
// stands for the same bytes for ever, so that an index is hashed once and not for
// each snapshot. Names of state pages may come again after they were lost.
func (s *snapshots) knownSums() map[string]record.ID {
	sums := map[string]record.ID{}
	pins := s.ledger.Pins.Pinned()
	if len(pins) == 0 {
		return sums
	}
	text, err := s.ledger.Dir.ReadFile(vaultdir.SnapshotFolder(pins[len(pins)-1].Number)+"/"+vaultdir.PinnedSegments, ledger.MaxPinList)
	if err != nil {
		return sums // they are hashed again
	}
	for line := range strings.Lines(string(text)) {
		if id, name, ok := ParseSum(strings.TrimSuffix(line, "\n")); ok && strings.HasPrefix(name, "index/") {
			sums[name] = id
		}
	}
	return sums
}

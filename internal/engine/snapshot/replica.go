package snapshot

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/logscan"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
)

// In a cluster a snapshot is one group: the records of the blocks that end at its position, and then its own record.
// Every replica seals the blocks and writes the manifest when it applies that group.

// Followed is a snapshot whose manifest a replica has written. Its state pages and lists are still to come.
type Followed struct {
	Number uint64
	Border
	blocks []byte // the text of pinned-blocks.txt
}

// In returns the record of the snapshot that a group makes of the position right before it, or nil.
func In(g *logscan.Group) *record.Snapshot {
	for i := range len(g.Ends) - 1 {
		if line := g.Line(i); bytes.Contains(line[:min(len(line), 128)], []byte(`"kind":"snapshot"`)) {
			if rec, err := record.Parse(line); err == nil {
				if s, ok := rec.Body.(*record.Snapshot); ok && s.Position+1 == g.First {
					return s
				}
			}
		}
	}
	return nil
}

// Follow writes the manifest of a snapshot whose group is about to be filed. blocks are the group's block records.
// It returns nil if the group alone does not give that manifest, which happens with snapshots of a single machine.
func Follow(l *ledger.Ledger, at Border, rec *record.Snapshot, blocks []record.Block) (*Followed, error) {
	blocks = slices.DeleteFunc(slices.Clone(blocks), func(b record.Block) bool { return b.Number == nil })
	m, list, err := Describe(l, at, rec.Number, blocks)
	if err != nil || record.IDOf(m.Text()) != rec.Manifest {
		return nil, err
	}
	if err := l.Dir.DiscardAll(vaultdir.SnapshotFolder(rec.Number)); err != nil { // of an attempt that was never recorded
		return nil, err
	}
	if err := l.Dir.Replace(ManifestFile(rec.Number), m.Text()); err != nil {
		return nil, err
	}
	return &Followed{Number: rec.Number, Border: at, blocks: list}, nil
}

// ManifestFile returns the name of a snapshot's manifest in the vault's folder.
func ManifestFile(number uint64) string {
	return vaultdir.SnapshotFolder(number) + "/" + vaultdir.ManifestName
}

// Pin keeps the state pages of a followed snapshot like those of an automatic one, and writes its lists. The pin
// comes first, so that a crash leaves no list that nothing would remove.
func (s *Files) Pin(ctx context.Context, f *Followed) error {
	segments, err := s.Segments(ctx, f.Border, false)
	if err != nil {
		return err
	}
	if err := s.Ledger.Pins.AddPin(ledger.Pin{Number: f.Number, Size: f.View.Head().Size}); err != nil {
		return err
	}
	dir := s.Ledger.Dir.Sub(vaultdir.SnapshotFolder(f.Number))
	return errors.Join(dir.Replace(vaultdir.PinnedBlocks, f.blocks), dir.Replace(vaultdir.PinnedSegments, segments))
}

// Fetch asks other replicas for a manifest. It returns one with that hash, or [base.ErrNotFound] if all have answered
// and none has it.
type Fetch func(ctx context.Context, number uint64, hash record.ID) ([]byte, error)

// FetchMissing gets the manifests that a replica lacks: those of the time before the vault entered the cluster, and
// those that an older release has passed over. A manifest that no replica has is left out.
func FetchMissing(ctx context.Context, l *ledger.Ledger, fetch Fetch) error {
	for seq, err := range l.View().OfKind(record.KindSnapshot) {
		if err != nil {
			return err
		}
		rec, _, err := l.RecordAt(seq)
		if err != nil {
			return err
		}
		s, ok := rec.Body.(*record.Snapshot)
		if !ok {
			return fmt.Errorf("%w: record %d is a %s, the index says snapshot", base.ErrDamaged, seq, rec.Kind)
		}
		if there, err := l.Dir.Exists(ManifestFile(s.Number)); err != nil || ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		} else if there {
			continue
		}
		text, err := fetch(ctx, s.Number, s.Manifest)
		if err == nil {
			err = l.Dir.Replace(ManifestFile(s.Number), text)
		}
		if err != nil && !errors.Is(err, base.ErrNotFound) {
			return err
		}
	}
	return nil
}

package ledger

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"graven/internal/engine/base"
	"graven/internal/engine/logscan"
	"graven/internal/format/merkle"
	"graven/internal/format/notice"
	"graven/internal/storage/block"
	"graven/internal/storage/index"
)

// What is derived follows from the log, so it can be made again on the side, by the
// functions that an open uses: a second Ledger over the same folder reads log and
// blocks, replays a part of the log, and writes what follows into tmp/scratch.
// Mending an index segment and checking all of them work like this.

const Scratch = "tmp/scratch"

// mending makes damaged segments of the index again while the vault is in use.
type mending struct {
	mu    sync.Mutex      // held while one is made again
	Ctx   context.Context // ends with the vault
	stop  func()          // ends ctx
	Tries map[string]int  // of each file that could not be made again
}

// MaxMends is how often it is tried to make a segment again that cannot be.
const MaxMends = 3

// MendIndex is the index's Mender. It runs on the goroutine of a reader who has met
// damage: he waits, and so do others who meet the same. Whoever reads other segments,
// and all who write without meeting it, go on.
func (l *Ledger) MendIndex(d *index.DamageError) bool {
	m := &l.Mending
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.Ctx.Err() != nil || l.owner.Writable() != nil || m.Tries[d.File] >= MaxMends || d.File == SavedRunFile {
		return false
	}
	var err error
	if d.File == spillFile {
		err = l.mendSpill()
	} else if whole, failed := l.segmentWhole(d.File); failed != nil || whole {
		return whole // somebody else has mended it
	} else {
		err = l.remakeSegment(d)
	}
	if err != nil {
		if m.Ctx.Err() == nil {
			m.Tries[d.File]++
		}
		l.Options.Logger.Error("a damaged index segment could not be rebuilt", "vault", l.Name, "damage", d, "err", err)
		return false
	}
	l.Options.Logger.Warn("a damaged index segment was rebuilt from the log", "vault", l.Name, "damage", d)
	l.owner.Repaired(base.RemadeFile(d.File, d.Error()))
	return true
}

// segmentWhole reports whether a file of the index is whole, or not in play any more.
func (l *Ledger) segmentWhole(file string) (whole bool, err error) {
	whole = true
	err = l.Index.CheckFile(file, func(f index.File) index.File { return f }, func(error) error {
		whole = false
		return nil
	})
	return whole, err
}

// remakeSegment makes a segment again from the records that it is about. If one
// before it turns out to be damaged too, that comes first.
func (l *Ledger) remakeSegment(d *index.DamageError) error {
	for {
		span, ok, err := l.Index.Span(d.File)
		if err != nil || !ok {
			return err // another has taken its place
		}
		err = l.remakeSpan(span)
		var before *index.DamageError
		if !errors.As(err, &before) || before.File == d.File {
			return err
		}
		if err := l.remakeSegment(before); err != nil {
			return err
		}
	}
}

// remakeSpan replays the runs of a segment on the side and puts what they give in its place.
func (l *Ledger) remakeSpan(span index.Span) (err error) {
	const folder = Scratch + "/mend"
	if err := l.Dir.DiscardAll(folder); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.Dir.DiscardAll(folder)) }()
	fork, err := l.Index.Fork(l.Dir.Sub(folder), span.Before.Runs)
	if err != nil {
		return err
	}
	side := l.side(fork, span.Before)
	defer func() { err = errors.Join(err, side.Close()) }()
	s, err := side.openSide(span.To)
	if err != nil {
		return err
	}
	// Not by treeHashes: who mends a tile at this moment may be waiting for us.
	root, err := merkle.RootFrom(span.To, l.View().tree)
	if err != nil {
		return err
	}
	if got := s.Tree.Root(); s.Size != span.To || got != root {
		return fmt.Errorf("%w: the first %d records have root %v, the tree says %v", base.ErrDamaged, s.Size, got, root)
	}
	if err := side.loadSide(s, l.enteredAt(span.To)); err != nil {
		return err
	}
	if err := side.replaySide(l.Mending.Ctx, span); err != nil {
		return err
	}
	return l.Index.Take(fork, span.Level, span.Number)
}

// enteredAt is how far the blocks had come at the end of a segment, nil if that is
// not known.
func (l *Ledger) enteredAt(to uint64) *block.Mark {
	rows, err := l.Index.EnteredAt(to)
	if err != nil || len(rows) == 0 {
		return nil
	}
	m := markOf(rows)
	return &m
}

// side is a second Ledger over the same folder, which reads only and knows what an
// index knows of the records before a border.
func (l *Ledger) side(x *index.Index, from index.Border) *Ledger {
	side := New(l.Name, l.Dir, l.Host, l.Options, nil)
	side.Genesis, side.ReadOnly = l.Genesis, notice.Of("this is a temporary copy used to rebuild the index")
	side.Index, side.Startup.indexed, side.Startup.indexedBy, side.Startup.Runs, side.Recent = x, from.To, from.Commit, from.Runs, newRecent(from.Txs)
	side.Tip.Versions = from.Versions
	return side
}

// openSide opens log and blocks and scans the records from the border up to a size.
func (l *Ledger) openSide(size uint64) (*logscan.Scanner, error) {
	if err := l.OpenJournal(); err != nil {
		return nil, err
	}
	if err := l.OpenBlocks(); err != nil {
		return nil, err
	}
	l.Blocks.SetFinder(Finder{l.Index})
	if l.Startup.indexed > 0 {
		if err := l.startAt(l.Startup.indexed); err != nil {
			return nil, err
		}
	}
	s, _, err := l.Scan(size)
	return s, err
}

// loadSide makes the artifacts known that were mentioned in the records scanned. Of
// those, some may lie in blocks whose records come later; until says how far blocks
// have to be loaded for that, nil that nobody knows.
func (l *Ledger) loadSide(s *logscan.Scanner, until *block.Mark) error {
	if err := l.loadBlocks(s.Blocks, false); err != nil {
		return err
	}
	if until == nil {
		l.Blocks.LoadUnnamed()
	} else {
		l.Blocks.ExpectUnnamed(l.runMark, func() { l.Blocks.LoadUnnamedWithin(*until) })
	}
	if l.Startup.lost != nil {
		return fmt.Errorf("%w: a sealed block cannot be read: %w", base.ErrDamaged, l.Startup.lost)
	}
	if err := l.Docs.LoadDocuments(); err != nil {
		return err
	}
	l.Tip = Tip{Position: s.Position(), Versions: l.Tip.Versions}
	return nil
}

// replaySide replays the runs of a segment, seals and merges them.
func (l *Ledger) replaySide(ctx context.Context, span index.Span) error {
	order, err := l.begin()
	if err != nil {
		return err
	}
	r := &Replayer{Ledger: l, Mend: true, Order: order, based: base.NoLimit}
	const stretch = 256
	for from := l.Startup.Entry.Size; from < span.To; from += stretch {
		lines, err := l.Journal.Lines(from, min(span.To, from+stretch))
		if err != nil {
			return l.Damaged(err)
		}
		for i, line := range lines {
			if err := r.Line(from+uint64(i), line); err != nil {
				return err
			}
		}
		if _, err := l.Index.MergeTo(ctx, span.Level); err != nil {
			return err
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	if to, _ := l.Index.Border(); to != span.To {
		return fmt.Errorf("the index runs should end at record %d, but end at record %d", span.To, to)
	}
	return nil
}

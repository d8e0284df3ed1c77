package graven

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"graven/internal/block"
	"graven/internal/index"
	"graven/merkle"
)

// What is derived follows from the log, so it can be made again on the side, by the
// functions that an open uses: a second Ledger over the same folder reads log and
// blocks, replays a part of the log, and writes what follows into tmp/scratch.
// Mending an index segment and checking all of them work like this.

const scratch = "tmp/scratch"

// mending makes damaged segments of the index again while the vault is in use.
type mending struct {
	mu    sync.Mutex      // held while one is made again
	ctx   context.Context // ends with the vault
	stop  func()          // ends ctx
	tries map[string]int  // of each file that could not be made again
}

// maxMends is how often it is tried to make a segment again that cannot be.
const maxMends = 3

// mendIndex is the index's Mender. It runs on the goroutine of a reader who has met
// damage: he waits, and so do others who meet the same. Whoever reads other segments,
// and all who write without meeting it, go on.
func (l *Ledger) mendIndex(d *index.DamageError) bool {
	m := &l.mending
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ctx.Err() != nil || l.owner.Writable() != nil || m.tries[d.File] >= maxMends {
		return false
	}
	if whole, err := l.segmentWhole(d.File); err != nil || whole {
		return whole // somebody else has mended it
	}
	err := l.remakeSegment(d)
	if err != nil {
		if m.ctx.Err() == nil {
			m.tries[d.File]++
		}
		l.opts.Logger.Error("a damaged index segment could not be rebuilt", "vault", l.name, "damage", d, "err", err)
		return false
	}
	l.opts.Logger.Warn("a damaged index segment was rebuilt from the log", "vault", l.name, "damage", d)
	l.owner.Repaired(remadeFile(d.File, d.Error()))
	return true
}

// segmentWhole reports whether a file of the index is whole, or not in play any more.
func (l *Ledger) segmentWhole(file string) (whole bool, err error) {
	whole = true
	err = l.index.CheckFile(file, func(f index.File) index.File { return f }, func(error) error {
		whole = false
		return nil
	})
	return whole, err
}

// remakeSegment makes a segment again from the records that it is about. If one
// before it turns out to be damaged too, that comes first.
func (l *Ledger) remakeSegment(d *index.DamageError) error {
	for {
		span, ok, err := l.index.Span(d.File)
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
	const folder = scratch + "/mend"
	if err := l.dir.DiscardAll(folder); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.dir.DiscardAll(folder)) }()
	fork, err := l.index.Fork(l.dir.Sub(folder), span.Before.Runs)
	if err != nil {
		return err
	}
	side := l.side(fork, span.Before)
	defer func() { err = errors.Join(err, side.close()) }()
	s, err := side.openSide(span.To)
	if err != nil {
		return err
	}
	// Not by treeHashes: who mends a tile at this moment may be waiting for us.
	root, err := merkle.RootFrom(span.To, l.View().tree)
	if err != nil {
		return err
	}
	if got := s.tree.Root(); s.size != span.To || got != root {
		return fmt.Errorf("%w: the first %d records have root %v, the tree says %v", ErrDamaged, s.size, got, root)
	}
	if err := side.loadSide(s, l.enteredAt(span.To)); err != nil {
		return err
	}
	if err := side.replaySide(l.mending.ctx, span); err != nil {
		return err
	}
	return l.index.Take(fork, span.Level, span.Number)
}

// enteredAt is how far the blocks had come at the end of a segment, nil if that is
// not known.
func (l *Ledger) enteredAt(to uint64) *block.Mark {
	rows, err := l.index.EnteredAt(to)
	if err != nil || len(rows) == 0 {
		return nil
	}
	m := markOf(rows)
	return &m
}

// side is a second Ledger over the same folder, which reads only and knows what an
// index knows of the records before a border.
func (l *Ledger) side(x *index.Index, from index.Border) *Ledger {
	side := newLedger(l.name, l.dir, l.host, l.opts, nil)
	side.genesis, side.readOnly = l.genesis, "this is a temporary copy used to rebuild the index"
	side.index, side.startup.indexed, side.startup.indexedBy, side.startup.runs, side.recent = x, from.To, from.Commit, from.Runs, newRecent(from.Txs)
	side.tip.versions = from.Versions
	return side
}

// openSide opens log and blocks and scans the records from the border up to a size.
func (l *Ledger) openSide(size uint64) (*scanner, error) {
	if err := l.openJournal(); err != nil {
		return nil, err
	}
	var err error
	if l.blocks, err = block.Open(l.dir.Sub("blocks"), l.genesis.Vault); err != nil {
		return nil, err
	}
	l.blocks.SetFinder(finder{l.index})
	if l.startup.indexed > 0 {
		if err := l.startAt(l.startup.indexed); err != nil {
			return nil, err
		}
	}
	s, _, err := l.scan(size)
	return s, err
}

// loadSide makes the artifacts known that were mentioned in the records scanned. Of
// those, some may lie in blocks whose records come later; until says how far blocks
// have to be loaded for that, nil that nobody knows.
func (l *Ledger) loadSide(s *scanner, until *block.Mark) error {
	if err := l.loadBlocks(s.blocks, false); err != nil {
		return err
	}
	if until == nil {
		l.blocks.LoadUnnamed()
	} else {
		l.blocks.LoadUnnamedWithin(*until)
	}
	if l.startup.lost {
		return fmt.Errorf("%w: a sealed block cannot be read", ErrDamaged)
	}
	if err := l.docs.loadDocuments(); err != nil {
		return err
	}
	l.tip = tip{logPosition: s.position(), versions: l.tip.versions}
	return nil
}

// replaySide replays the runs of a segment, seals and merges them.
func (l *Ledger) replaySide(ctx context.Context, span index.Span) error {
	order, err := l.begin()
	if err != nil {
		return err
	}
	r := &replayer{ledger: l, mend: true, order: order, based: noLimit}
	const stretch = 256
	for from := l.startup.entry.size; from < span.To; from += stretch {
		lines, err := l.journal.Lines(from, min(span.To, from+stretch))
		if err != nil {
			return l.damaged(err)
		}
		for i, line := range lines {
			if err := r.line(from+uint64(i), line); err != nil {
				return err
			}
		}
		if _, err := l.index.MergeTo(ctx, span.Level); err != nil {
			return err
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	if to, _ := l.index.Border(); to != span.To {
		return fmt.Errorf("the index runs should end at record %d, but end at record %d", span.To, to)
	}
	return nil
}

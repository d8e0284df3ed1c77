package ledger

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"graven/internal/engine/base"
	"graven/internal/engine/damage"
	"graven/internal/format/merkle"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/storage/index"
	"graven/internal/storage/savedrun"
)

// The index may hold the first records of the unfinished run only as a partial segment: from the saved run, or from a
// spill. That only answers lookups. The segment of the run, whose root goes into the log, and each later partial segment
// are made by a replay of the whole run on the side.

// partialRun describes the partial segment. The zero value says that there is none.
type partialRun struct {
	border   index.Border // where the run begins
	prefixes []byte       // of the open blocks there; nil: see PrefixesFile

	to     uint64        // the first record after the partial segment
	commit merkle.Hash   // leaf hash of the record before that
	tables []index.Table // nil unless they are in memory
}

func (p partialRun) exists() bool { return p.to > 0 }

// partialState is the [partialRun] of a ledger.
type partialState struct {
	changing sync.Mutex // held from a replay until the index uses its result. Its holder must not cause a call of MendIndex
	now      atomic.Pointer[partialRun]
}

func (s *partialState) get() partialRun {
	if p := s.now.Load(); p != nil {
		return *p
	}
	return partialRun{}
}

func (s *partialState) set(p partialRun) { s.now.Store(&p) }

// sealPartial makes the segment of the run that has the partial segment, and puts it in play.
func (l *Ledger) sealPartial(r *EndedRun) (made index.Made, err error) {
	l.partial.changing.Lock()
	defer l.partial.changing.Unlock()
	err = l.replayRun(l.partial.get(), r.To, r.commit, &r.End, l.Dir.Sub("index"), func(side *Ledger, _ block.Mark) (err error) {
		ended := side.nextEnded(r.To)
		if ended == nil || ended.To != r.To { // the file's counts were wrong
			return &index.DamageError{File: SavedRunFile, Want: "the counts that the log gives", Got: fmt.Sprintf("counts by which run %d ends at record %d", r.number, r.To)}
		}
		made, err = side.sealSegment(ended)
		return err
	})
	if errors.Is(err, base.ErrDamaged) && !errors.Is(err, base.ErrDerived) { // the second ledger has no owner to tell
		return made, l.Report(damage.Source{By: "seal"}, err)
	}
	if err == nil {
		err = l.Index.Adopt(r.number)
	}
	if err == nil {
		l.partial.set(partialRun{})
	}
	return made, err
}

// replayRunSoFar returns what [Ledger.RunSoFar] gives after a replay on the side. The arguments are those of replayRun.
func (l *Ledger) replayRunSoFar(p partialRun, to uint64, commit merkle.Hash, until *block.Mark) (f *savedrun.File, err error) {
	err = l.replayRun(p, to, commit, until, l.Dir.Sub(Scratch), func(side *Ledger, mark block.Mark) (err error) {
		if side.EndedRuns() > 0 {
			return fmt.Errorf("run %d ends before record %d", p.border.Runs, to)
		}
		f, err = side.RunSoFar(to, mark)
		return err
	})
	return f, err
}

// replayRun replays the unfinished run into a second ledger, from its first record up to to, and calls use with that
// ledger and with what has entered the blocks. commit is the leaf hash of the last record. until is the mark that l had
// there or later, or nil if that is not known. What the second ledger seals goes to dir.
func (l *Ledger) replayRun(p partialRun, to uint64, commit merkle.Hash, until *block.Mark, dir fsx.Dir, use func(*Ledger, block.Mark) error) (err error) {
	fork, err := l.Index.Fork(dir, p.border.Runs)
	if err != nil {
		return err
	}
	side := l.side(fork, p.border)
	side.Options.ReadOnly, side.Startup.saved.prefixes = true, p.prefixes
	defer func() { err = errors.Join(err, side.Close()) }()
	s, err := side.openSide(to)
	if err != nil {
		return err
	}
	if got := merkle.LeafHash(s.Commit); s.Size != to || got != commit {
		return fmt.Errorf("%w: the log has commit %v at size %d, expected %v at size %d", base.ErrDamaged, got, s.Size, commit, to)
	}
	side.skipPrefixes()
	if err := side.loadSide(s, until); err != nil {
		return err
	}
	order, err := side.begin()
	if err != nil {
		return err
	}
	r := &Replayer{Ledger: side, Order: order, based: base.NoLimit, trusting: true}
	if err := r.upTo(to); err != nil {
		return err
	}
	return use(side, order.Mark())
}

package ledger

import (
	"errors"

	"graven/internal/format/merkle"
	"graven/internal/storage/block"
)

// Runs and blocks end where the log says, so a vault cannot end them to free memory. It spills instead: what it knows of
// the unfinished run becomes a partial segment in a temporary file, and is read through the cache like any segment.

// spillFile is unlinked right after it is created, so a crash leaves at most an empty file.
const spillFile = "tmp/run"

// RunWeight returns about how many bytes the ledger holds for records that no segment file covers, and for the artifacts
// of blocks that are not in the index as a whole.
func (l *Ledger) RunWeight() int64 {
	bytes := l.Index.Weight() + l.Blocks.Weight() + l.Recent.weight()
	for _, t := range l.partial.get().tables {
		bytes += int64(len(t.Data))
	}
	return bytes
}

// Spill lowers [Ledger.RunWeight] in steps of rising cost, for as long as due returns true. size is synced, and the runs
// that end within it are sealed. It must not run beside [Ledger.SealRuns]. After an error the ledger works as before.
func (l *Ledger) Spill(size uint64, due func() bool) error {
	if err := l.forgetIndexed(); err != nil {
		return err
	}
	if p := l.partial.get(); p.tables != nil && due() {
		l.partial.changing.Lock()
		err := l.spillTables(p)
		l.partial.changing.Unlock()
		if err != nil {
			return err
		}
	}
	if indexed, _ := l.Index.Border(); size <= indexed || l.EndedRuns() > 0 || !due() { // an ended run is sealed soon
		return nil
	}
	if err := l.spillUpTo(size); err != nil {
		return err
	}
	l.Recent.forget(size)
	return l.forgetIndexed()
}

// forgetIndexed frees the places of the artifacts that the index has.
func (l *Ledger) forgetIndexed() error {
	entered, err := l.Index.Entered()
	if err == nil {
		l.Blocks.ForgetOpen(markOf(entered))
	}
	return err
}

// spillUpTo makes the partial segment of the records before size.
func (l *Ledger) spillUpTo(size uint64) error {
	line, err := l.Journal.Line(size - 1)
	if err != nil {
		return err
	}
	p, until := l.partial.get(), l.Blocks.Mark()
	if !p.exists() {
		if ends := l.Index.Ends(); len(ends) > 0 {
			p.border = ends[len(ends)-1].Border
		}
		if p.prefixes, err = l.indexedPrefixes(); err != nil {
			return err
		}
	}
	p.to, p.commit = size, merkle.LeafHash(line)
	l.partial.changing.Lock()
	defer l.partial.changing.Unlock()
	return l.replayAndSpill(p, &until)
}

// mendSpill replaces a damaged spill file.
func (l *Ledger) mendSpill() error {
	l.partial.changing.Lock()
	defer l.partial.changing.Unlock()
	if p := l.partial.get(); p.exists() {
		return l.replayAndSpill(p, nil)
	}
	return nil // the run's segment has taken its place
}

// replayAndSpill makes the partial segment that p describes. The caller holds changing.
func (l *Ledger) replayAndSpill(p partialRun, until *block.Mark) error {
	f, err := l.replayRunSoFar(p, p.to, p.commit, until)
	if err != nil {
		return err
	}
	p.tables = tablesOf(f)
	return l.spillTables(p)
}

// spillTables puts the tables of p in play from a temporary file. The caller holds changing.
func (l *Ledger) spillTables(p partialRun) error {
	f, err := l.Dir.Append(spillFile, true)
	if err != nil {
		return err
	}
	if err := l.Dir.Discard(spillFile); err != nil {
		return errors.Join(err, f.Close())
	}
	if err := l.Index.Spill(spillFile, p.to, p.tables, f); err != nil {
		return err
	}
	p.tables = nil
	l.partial.set(p)
	return nil
}

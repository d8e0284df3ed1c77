package ledger

import (
	"bytes"
	"errors"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/fsx"
	"graven/internal/storage/block"
	"graven/internal/storage/index"
	"graven/internal/storage/savedrun"
	"graven/merkle"
	"graven/record"
)

// A clean close saves the index of the unfinished run, and the next startup begins at its end as if a run had ended
// there. The file only answers lookups. The segment of the run, whose root goes into the log, and the next version of
// the file are made by a replay of the whole run on the side.

// SavedRunFile holds the index of the unfinished run (docs/format.md §12.8).
const SavedRunFile = "meta/host/run"

const (
	maxSavedRun  = 64 << 20 // bytes; a larger run is replayed
	prefixesPart = "prefixes"
)

// savedRun is what startup took from [SavedRunFile]. The zero value says that it took nothing.
type savedRun struct {
	run      run          // the counts at the end of the file's records
	border   index.Border // where the run begins
	prefixes []byte       // of the open blocks, at the end of the file's records
}

// begins reports whether the index holds the first records of a run only as the saved run.
func (s *savedRun) begins(number uint64) bool { return s.run.Records > 0 && s.run.Number == number }

// ReadSavedRun returns the saved run of a vault's folder, or nil if there is none that is intact and of that vault.
func ReadSavedRun(dir fsx.Dir, vault record.VaultID) *savedrun.File {
	b, err := dir.ReadFile(SavedRunFile, maxSavedRun)
	if err != nil {
		return nil
	}
	f, err := savedrun.Parse(b)
	if err != nil || f.Vault != vault {
		return nil
	}
	return f
}

// resumeRun puts the saved run in play if it continues the index from border, ends within limit and belongs to the log.
// It returns where the index ends then. Whatever is wrong with the file only makes startup replay the run.
func (l *Ledger) resumeRun(border index.Border, limit uint64) index.Border {
	l.Startup.saved = savedRun{}
	if limit <= border.To || !l.Options.ReadOnly && !l.owner.Standalone() || l.recovering() {
		return border
	}
	f := ReadSavedRun(l.Dir, l.Genesis.Vault)
	if f == nil || f.Number != border.Runs || f.From != border.To || f.To > limit || !inLog(l.Dir, f) {
		return border
	}
	end, err := l.Index.BeginPartial(SavedRunFile, f.To, f.Part)
	if err != nil {
		return border
	}
	l.Startup.saved = savedRun{
		run:    run{Number: f.Number, From: f.From, Before: border.Commit, Records: f.To - f.From, Ops: f.Ops, Bytes: f.Bytes},
		border: border, prefixes: bytes.Clone(f.Part(prefixesPart)),
	}
	end.Commit = f.Commit
	return end
}

// inLog reports whether the log has the commit line with which a saved run ends. That line binds all records before it.
func inLog(dir fsx.Dir, f *savedrun.File) bool {
	log, err := dir.Open(vaultdir.LogName(f.Line.File))
	if err != nil {
		return false
	}
	defer log.Close()
	line := make([]byte, f.Line.Length)
	n, _ := log.ReadAt(line, int64(min(f.Line.Offset, record.MaxInt))) // a failure leaves a line with another hash
	return merkle.LeafHash(line[:n]) == f.Commit
}

// SaveForStartup writes [PrefixesFile] and [SavedRunFile] if they are due. Nobody may commit any more, and the log and
// the blocks must be synced. A crash leaves the old or the new version of each file, and either is verified before use.
func (l *Ledger) SaveForStartup() error {
	saved := &l.Startup.saved
	resumed := saved.begins(l.Tip.Run.Number)
	if l.Condemned.has(SavedRunFile) {
		return l.Dir.Discard(SavedRunFile)
	}
	var err error
	if !resumed { // otherwise the border has not moved
		err = l.savePrefixes()
	}
	unsaved := l.Tip.Run.Ops
	if resumed {
		unsaved -= saved.run.Ops
	}
	if unsaved >= uint64(l.Options.SaveOps) && l.EndedRuns() == 0 && l.owner.Standalone() && l.Tip.Next == l.View().Size() {
		return errors.Join(err, l.saveRun(resumed))
	}
	if there, _ := l.Dir.Exists(SavedRunFile); there && !resumed {
		err = errors.Join(err, l.Dir.Discard(SavedRunFile))
	}
	return err
}

// saveRun replaces [SavedRunFile].
func (l *Ledger) saveRun(resumed bool) error {
	mark := l.Blocks.Mark()
	var f *savedrun.File
	var err error
	if resumed {
		err = l.replaySavedRun(l.Tip.Next, l.Tip.Prev, mark, l.Dir.Sub(Scratch), func(side *Ledger, mark block.Mark) (err error) {
			f, err = side.RunSoFar(l.Tip.Next, mark)
			return err
		})
	} else {
		f, err = l.RunSoFar(l.Tip.Next, mark)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", SavedRunFile, err)
	}
	f.Parts = append(f.Parts, savedrun.Part{Name: prefixesPart, Data: block.AppendPrefixes(nil, l.Genesis.Vault, block.Prefixes(l.Blocks, mark))})
	size := 4 << 10 // for the header
	for _, p := range f.Parts {
		size += len(p.Data)
	}
	if size > maxSavedRun {
		return nil
	}
	return l.Dir.Replace(SavedRunFile, savedrun.Append(make([]byte, 0, size), f))
}

// RunSoFar returns the saved run, without prefixes, of a ledger that has applied the records up to to and has all of its
// unfinished run in memory. mark is what has entered the blocks.
func (l *Ledger) RunSoFar(to uint64, mark block.Mark) (*savedrun.File, error) {
	line, err := l.Journal.Line(to - 1)
	if err != nil {
		return nil, err
	}
	at, err := l.Journal.Position(to - 1)
	if err != nil {
		return nil, err
	}
	r := l.Tip.Run
	f := &savedrun.File{
		Vault: l.Genesis.Vault, Number: r.Number, From: r.From, To: to, Ops: r.Ops, Bytes: r.Bytes,
		Commit: merkle.LeafHash(line), Line: savedrun.Line{File: at.File, Offset: uint64(at.Offset), Length: uint16(len(line))},
	}
	rows, err := l.rowsOf(&EndedRun{
		number: r.Number, from: r.From, To: to, Txs: l.Recent.Transactions(), versions: l.Tip.Versions,
		before: r.Before, commit: f.Commit, begin: l.runMark, End: mark,
	})
	if err != nil {
		return nil, err
	}
	tables, err := l.Index.Partial(rows)
	for _, t := range tables {
		f.Parts = append(f.Parts, savedrun.Part(t))
	}
	return f, err
}

// sealSavedRun makes the segment of a run that began as the saved run, and puts it in play.
func (l *Ledger) sealSavedRun(r *EndedRun) (made index.Made, err error) {
	err = l.replaySavedRun(r.To, r.commit, r.End, l.Dir.Sub("index"), func(side *Ledger, _ block.Mark) (err error) {
		ended := side.nextEnded(r.To)
		if ended == nil || ended.To != r.To { // the file's counts were wrong
			return &index.DamageError{File: SavedRunFile, Want: "the counts that the log gives", Got: fmt.Sprintf("counts by which run %d ends at record %d", r.number, r.To)}
		}
		made, err = side.sealSegment(ended)
		return err
	})
	if err != nil {
		return made, err
	}
	return made, l.Index.Adopt(r.number)
}

// replaySavedRun replays the run that began as the saved run into a second ledger, from its first record up to to, and
// calls use with that ledger and with what has entered the blocks. commit is the leaf hash of the last record, and until
// is the mark that l had there. What the second ledger seals goes to dir.
func (l *Ledger) replaySavedRun(to uint64, commit merkle.Hash, until block.Mark, dir fsx.Dir, use func(*Ledger, block.Mark) error) (err error) {
	from := l.Startup.saved.border
	fork, err := l.Index.Fork(dir, from.Runs)
	if err != nil {
		return err
	}
	side := l.side(fork, from)
	side.Options.ReadOnly = true
	defer func() { err = errors.Join(err, side.Close()) }()
	s, err := side.openSide(to)
	if err != nil {
		return err
	}
	if got := merkle.LeafHash(s.Commit); s.Size != to || got != commit {
		return fmt.Errorf("%w: the log has commit %v at size %d, expected %v at size %d", base.ErrDamaged, got, s.Size, commit, to)
	}
	side.skipPrefixes()
	if err := side.loadSide(s, &until); err != nil {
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

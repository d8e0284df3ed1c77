package ledger

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/storage/index"
	"graven/internal/storage/savedrun"
)

// A clean close saves the index of the unfinished run, and the next startup begins at its end as if a run had ended
// there. The file is then the index's partial segment; see partial.go.

// SavedRunFile holds the index of the unfinished run (docs/format.md §12.8).
const SavedRunFile = "meta/host/run"

const (
	maxSavedRun  = 64 << 20 // bytes; a larger run is replayed
	prefixesPart = "prefixes"
)

// savedRun is what startup took from [SavedRunFile]. The zero value says that it took nothing.
type savedRun struct {
	run      run    // the counts at the end of the file's records
	prefixes []byte // of the open blocks, at the end of the file's records
}

// begins reports whether the file is about the first records of a run.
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
	l.partial.set(partialRun{})
	if limit <= border.To || !l.Options.ReadOnly && !l.owner.Standalone() || l.recovering() {
		return border
	}
	f := ReadSavedRun(l.Dir, l.Genesis.Vault)
	if f == nil || f.Number != border.Runs || f.From != border.To || f.To > limit || !inLog(l.Dir, f) {
		return border
	}
	end, err := l.Index.BeginPartial(SavedRunFile, f.To, tablesOf(f))
	if err != nil {
		return border
	}
	l.Startup.saved = savedRun{
		run:      run{Number: f.Number, From: f.From, Before: border.Commit, Records: f.To - f.From, Ops: f.Ops, Bytes: f.Bytes},
		prefixes: bytes.Clone(f.Part(prefixesPart)),
	}
	l.partial.set(partialRun{border: border, to: f.To, commit: f.Commit, tables: tablesOf(f)})
	end.Commit = f.Commit
	return end
}

// tablesOf returns the parts of a saved run that are tables of the index.
func tablesOf(f *savedrun.File) (tables []index.Table) {
	for _, p := range f.Parts {
		if p.Name != prefixesPart {
			tables = append(tables, index.Table(p))
		}
	}
	return tables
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

// SaveForStartup writes [PrefixesFile], [SavedRunFile] and the catalogue of blocks if they are due. Nobody may commit any
// more, and the log and the blocks must be synced. A crash leaves the old or the new version of each file, and either is
// verified before use.
func (l *Ledger) SaveForStartup() error {
	saved, partial := &l.Startup.saved, l.partial.get()
	resumed := saved.begins(l.Tip.Run.Number)
	if l.Condemned.has(SavedRunFile) {
		return l.Dir.Discard(SavedRunFile)
	}
	var err error
	if !resumed { // otherwise the border has not moved
		err = l.savePrefixes(partial)
	}
	unsaved := l.Tip.Run.Ops
	if resumed {
		unsaved -= saved.run.Ops
	}
	isDue := unsaved >= uint64(l.Options.SaveOps) || l.Tip.Run.Records > 0 && l.hasCostlyRecords()
	if isDue && l.EndedRuns() == 0 && l.owner.Standalone() && l.Tip.Next == l.View().Size() {
		return errors.Join(err, l.saveRun(partial), l.updateCatalogue(context.Background(), l.Tip.Next))
	}
	if there, _ := l.Dir.Exists(SavedRunFile); there && !resumed {
		err = errors.Join(err, l.Dir.Discard(SavedRunFile))
	}
	return errors.Join(err, l.updateCatalogue(context.Background(), l.nextStart()))
}

// saveRun replaces [SavedRunFile].
func (l *Ledger) saveRun(partial partialRun) error {
	mark := l.Blocks.Mark()
	var f *savedrun.File
	var err error
	if partial.exists() {
		f, err = l.replayRunSoFar(partial, l.Tip.Next, l.Tip.Prev, &mark)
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

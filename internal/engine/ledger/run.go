package ledger

import (
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/index"
	"graven/internal/storage/journal"
)

// run is the stretch of records that will be one index segment of level 0. Where
// it ends follows from the log and the limits in genesis: with the first commit by
// which one of them is reached (docs/format.md §12).
type run struct {
	Number uint64      // counted from 0
	From   uint64      // its first record
	Before merkle.Hash // leaf hash of the commit line before that; zero for the first run

	Records, Ops, Bytes uint64 // so far; the bytes are those of op lines, with newlines
}

// full reports whether the run ends with a commit that was just counted.
func (r *run) full(g *record.Genesis) bool {
	return r.Records >= g.RunRecords || r.Ops >= g.RunOps || r.Bytes >= g.RunBytes
}

// EndedRun is a run whose records are all known. Its segment is made once the log
// is synced up to its end.
type EndedRun struct {
	number, from, To uint64      // records [from, to)
	Txs, versions    uint64      // up to its end, since genesis
	before, commit   merkle.Hash // leaf hashes of the commit lines at its borders
	// begin and end say what had entered the blocks before its first record and
	// behind its last; set by whoever files the group.
	begin, End block.Mark
}

// EndRun begins the tip's next run, with record next, if the commit before it, whose leaf
// hash is given, ends the present one.
func (l *Ledger) EndRun(next uint64, commit merkle.Hash) *EndedRun {
	r := l.Tip.Run
	if !r.full(l.Genesis) {
		return nil
	}
	l.Tip.Run = run{Number: r.Number + 1, From: next, Before: commit}
	l.Index.EndRun()
	return &EndedRun{
		number: r.Number, from: r.From, To: next, Txs: l.Recent.Transactions(), versions: l.Tip.Versions, before: r.Before, commit: commit,
	}
}

// FinishRun hands a run to the keeper, now that its records are filed and no later
// ones; mark says what has entered the blocks so far.
func (l *Ledger) FinishRun(r *EndedRun, mark block.Mark) {
	r.begin, r.End = l.runMark, mark
	l.runMark = r.End
	l.runsMu.Lock()
	defer l.runsMu.Unlock()
	l.runsEnded = append(l.runsEnded, r)
}

// rowsOf is what the index stores of a run besides the versions of keys, which it
// has in memory.
func (l *Ledger) rowsOf(r *EndedRun) (index.Run, error) {
	out := index.Run{
		Number: r.number, From: r.from, To: r.To, Before: r.before, Commit: r.commit, Txs: r.Txs, Versions: r.versions, Entered: enteredRows(r.End),
	}
	l.Recent.rows(&out)
	err := l.Journal.Places(r.from, r.To, index.GridStep, func(seq uint64, at journal.Pos) {
		out.Grid = append(out.Grid, index.Grid{Seq: seq, File: at.File, Offset: at.Offset})
	})
	if err != nil {
		return out, err
	}
	out.Artifacts = make([]index.Place, 0, r.End.Since(r.begin))
	for p, err := range l.Blocks.Entered(r.begin, r.End) {
		if err != nil {
			return out, err
		}
		out.Artifacts = append(out.Artifacts, index.Place{
			ID: p.ID, Class: p.Class, Chunk: p.Chunks, Number: p.Number, Block: p.Block, Offset: p.Offset, Size: int64(p.Size),
		})
	}
	return out, nil
}

// rows adds to a run what is remembered of its records.
func (d *recent) rows(out *index.Run) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, r := range d.idRows[d.idsBefore(out.From):d.idsBefore(out.To)] {
		out.IDs = append(out.IDs, index.IDRow{Actor: r.key.Actor, ID: r.key.Id, Seq: r.Seq, Number: r.number, Req: r.Req})
	}
	for _, r := range d.signedRows[d.signedBefore(out.From):d.signedBefore(out.To)] {
		out.Signed = append(out.Signed, index.Signed{Req: r.req, Seq: r.seq})
	}
	for _, r := range d.others[d.othersBefore(out.From):d.othersBefore(out.To)] {
		out.Features = append(out.Features, index.Feature{Name: record.Feature(r.kind, r.v), Seq: r.seq})
		switch {
		case r.v != record.Version:
		case r.kind == record.KindBlock:
			out.Blocks = append(out.Blocks, r.seq)
		default:
			out.Documents = append(out.Documents, index.Document{Kind: r.kind, Seq: r.seq})
		}
	}
}

// enteredRows is a mark as the index stores it.
func enteredRows(m block.Mark) []index.Entered {
	rows := []index.Entered{{Total: m.Chunks}} // of chunk blocks
	for _, c := range m.Classes {
		rows = append(rows, index.Entered{Class: c.Class, Number: c.Number, Count: c.Count, Total: c.Total})
	}
	return rows
}

// markOf is the mark of what the index stored.
func markOf(rows []index.Entered) (m block.Mark) {
	for _, r := range rows {
		if r.Class == "" {
			m.Chunks = r.Total
			continue
		}
		m.Classes = append(m.Classes, block.ClassMark{Class: r.Class, Number: r.Number, Count: r.Count, Total: r.Total})
	}
	return m
}

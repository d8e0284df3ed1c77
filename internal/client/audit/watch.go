package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"slices"
	"time"

	"graven/internal/format/appendonly"
	"graven/internal/format/ending"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// Two watches apply rules about the content of transactions: [tableWatch] and [retentionWatch]. Each has its own
// position, so that what a server withholds from one cannot stop the other. They share one pass over the log and one file.

const (
	watchesVersion = 1
	maxWatches     = 256 << 20 // bytes of tables.json
)

// savedWatches is the content of tables.json. It is derived from the log, and is rebuilt if it is missing or unreadable.
type savedWatches struct {
	V int `json:"v"`
	// Tables are the append-only tables after the first Size records.
	Size      uint64             `json:"size"`
	Tables    []appendonly.Entry `json:"tables"`
	Retention savedRetention     `json:"retention"`
	End       ending.State       `json:"end,omitzero"`
}

// watches is what a round knows about the rules.
type watches struct {
	tables    tableWatch
	retention retentionWatch
	end       ending.State
	saved     [2]uint64 // the positions of both that are durable
	savedAt   time.Time

	// The newest wide transaction whose ops were fetched, because both watches may ask for it.
	wideSeq uint64
	wideOps []record.Op
}

func (w *watches) positions() [2]uint64 { return [2]uint64{w.tables.size, w.retention.size} }

// readWatches loads what earlier rounds have found.
func (r *round) readWatches() error {
	var saved savedWatches
	b, err := r.folder.ReadFile(tablesFile, maxWatches)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		err = nil
	case err != nil:
		return err
	case json.Unmarshal(b, &saved) != nil || saved.V != watchesVersion || saved.Size > r.Size || !saved.Retention.fits(r.Size) ||
		slices.ContainsFunc(saved.Tables, func(e appendonly.Entry) bool { return e.Table == nil }):
		r.o.Logger.Warn("checking append-only tables and retention from the first record", "url", r.URL, "why", r.path(tablesFile)+" cannot be used")
		saved = savedWatches{}
	}
	r.tables = tableWatch{set: appendonly.NewSet(saved.Tables), size: saved.Size}
	r.end = saved.End
	r.retention = retentionWatch{savedRetention: saved.Retention, size: saved.Retention.Seen}
	if r.retention.Since != 0 {
		err = r.openFacts()
	}
	r.saved, r.savedAt = r.positions(), time.Now()
	return err
}

// saveWatches makes their positions durable, if they have moved. A crash between its two writes leaves the facts ahead of
// tables.json, which is harmless: the facts have their own position.
func (r *round) saveWatches() error {
	if r.positions() == r.saved {
		return nil
	}
	if err := r.writeFacts(); err != nil {
		return err
	}
	b, err := json.Marshal(savedWatches{watchesVersion, r.tables.size, r.tables.set.Entries(), r.retention.savedRetention, r.end})
	if err == nil {
		err = r.folder.Replace(tablesFile, append(b, '\n'))
	}
	if err == nil {
		r.saved, r.savedAt = r.positions(), time.Now()
	}
	return err
}

// closeWatches ends their part of a round.
func (r *round) closeWatches() error {
	err := r.saveWatches()
	return errors.Join(err, r.closeFacts())
}

// catchUp reads the records that an earlier round has checked but a watch has not seen. That happens after a crash,
// and in a folder that an older auditor has used.
func (r *round) catchUp(ctx context.Context, size uint64) error {
	for {
		seq := size
		if r.retention.newer == nil {
			seq = r.retention.size
		}
		if !r.tables.withheld {
			seq = min(seq, r.tables.size)
		}
		if seq >= size {
			return nil
		}
		r.tree.forget(seq)
		line, err := r.tree.entry(seq)
		if err == nil {
			err = r.watch(ctx, seq, proof.GroupRecord{Line: line})
		}
		if err != nil {
			return err
		}
	}
}

// watchGroup applies the rules to a verified group that follows the first size records.
func (r *round) watchGroup(ctx context.Context, size uint64, group []proof.GroupRecord) error {
	for i, g := range group {
		if err := r.watch(ctx, size+uint64(i), g); err != nil {
			return err
		}
	}
	return nil
}

// watch shows a verified record to the watches whose turn it is.
func (r *round) watch(ctx context.Context, seq uint64, g proof.GroupRecord) error {
	if err := r.watchEnd(ctx, seq, g); err != nil {
		return err
	}
	if seq == r.tables.size && !r.tables.withheld {
		if err := r.unlessWithheld(r.watchTables(ctx, g)); err != nil {
			return err
		}
	}
	if seq == r.retention.size && r.retention.newer == nil {
		if err := r.unlessNewer(r.watchRetention(ctx, g)); err != nil {
			return err
		}
	}
	if time.Since(r.savedAt) < keepEvery {
		return nil
	}
	return r.saveWatches()
}

// breached is the finding for a record that breaks a rule about its content.
func (r *round) breached(seq uint64, line []byte, why error) *Finding {
	f := found(Unsound, "record %d: %v", seq, why)
	f.proof, _ = r.proveRecord(seq, line) // the finding stands without it
	return f
}

// mayContain reports whether one of a record's ops can contain one of the marks. Op lines have one spelling, so a search
// spares most records a second parse.
func mayContain(g proof.GroupRecord, marks ...string) bool {
	contains := func(line []byte) bool {
		return slices.ContainsFunc(marks, func(mark string) bool { return bytes.Contains(line, []byte(mark)) })
	}
	unfetched := g.Ops == nil && bytes.Contains(g.Line, []byte(`"wide":`))
	return unfetched || contains(g.Line) || slices.ContainsFunc(g.Ops, contains)
}

// opsOf returns a record that is known to be in the log, and its ops if it is a transaction. It fetches the op lines of a
// wide one unless g has them.
func (r *round) opsOf(ctx context.Context, seq uint64, g proof.GroupRecord) (rec *record.Record, ops []record.Op, err error) {
	if rec, err = record.Parse(g.Line); err != nil {
		return nil, nil, found(Unsound, "record %d: %v", seq, err)
	}
	tx, ok := rec.Body.(*record.Tx)
	switch {
	case !ok:
		return rec, nil, nil
	case tx.Wide == nil:
		return rec, tx.Ops, nil
	case seq == r.wideSeq:
		return rec, r.wideOps, nil
	case g.Ops == nil:
		ops, err = r.client.Ops(ctx, seq, tx)
	default:
		ops, _, err = tx.Wide.Open(append(bytes.Join(g.Ops, []byte{'\n'}), '\n'))
	}
	if err == nil {
		r.wideSeq, r.wideOps = seq, ops
	}
	return rec, ops, err
}

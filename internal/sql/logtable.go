package sql

import (
	"context"
	"iter"
	"slices"
	"strings"

	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/sql/engine"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// actorColumn is the place of the column actor in graven.log.
const actorColumn = 3

// logLines are the records of the log.
func logLines(r *tables.Reader, from, to any, reverse bool) iter.Seq2[[]cell, error] {
	return logRows(r.View, from, to, func(first, last uint64) iter.Seq2[[]byte, error] { return scanLog(r.View, first, last, reverse) })
}

// logLinesBy is [logLines] for at least the transactions of an actor. Only a vault of this process leaves others out.
func logLinesBy(ctx context.Context, r *tables.Reader, actor string, from, to any, reverse bool) iter.Seq2[[]cell, error] {
	indexed, local := r.View.(tables.Indexed)
	if !local {
		return logLines(r, from, to, reverse)
	}
	return logRows(r.View, from, to, func(first, last uint64) iter.Seq2[[]byte, error] {
		return func(yield func([]byte, error) bool) {
			// A cursor outlives the statement that opens it, and each of its rows is a point to cancel at.
			for seq, err := range indexed.Candidates(context.WithoutCancel(ctx), ledger.RecordQuery{First: first, Last: last, Reverse: reverse, Actors: []string{actor}}) {
				var line []byte
				if err == nil {
					line, err = r.View.Record(seq)
				}
				if !yield(line, err) {
					return
				}
			}
		}
	})
}

// logRows turns the lines within bounds on seq into rows.
func logRows(w tables.View, from, to any, lines func(first, last uint64) iter.Seq2[[]byte, error]) iter.Seq2[[]cell, error] {
	first, last := int64(0), int64(w.Seq())
	if n, ok := from.(int64); ok {
		first = max(first, n)
	}
	if n, ok := to.(int64); ok {
		last = min(last, n)
	}
	return func(yield func([]cell, error) bool) {
		if first > last {
			return
		}
		for line, err := range lines(uint64(first), uint64(last)) {
			rec, line, err := parseRecord(line, err)
			if err != nil {
				yield(nil, err)
				return
			}
			var actor, id any
			if tx, ok := rec.Body.(*record.Tx); ok {
				actor, id = tx.Actor, tx.ID
			}
			if !yield([]cell{is(int64(rec.Seq)), is(types.Moment(rec.Time)), is(rec.Kind), is(actor), is(id), is(string(line))}, nil) {
				return
			}
		}
	}
}

// scanLog is [tables.Remote.ScanLog] for any view.
func scanLog(w tables.View, first, last uint64, reverse bool) iter.Seq2[[]byte, error] {
	if remote, ok := w.(tables.Remote); ok {
		return remote.ScanLog(first, last, reverse)
	}
	return func(yield func([]byte, error) bool) {
		for i := range last - first + 1 {
			seq := first + i
			if reverse {
				seq = last - i
			}
			if !yield(w.Record(seq)) {
				return
			}
		}
	}
}

// timeLimits adds the limits on the log's column time to a choice, and returns their names.
func (s *ledgerSource) timeLimits(c *engine.Choice, q engine.Question) (names []string) {
	var uses []int
	for i, l := range q.Limits {
		if l.Column == 1 && l.Op != "" && strings.Trim(l.Op, "<=>") == "" {
			names = append(names, "time"+l.Op)
			uses = append(uses, i)
		}
	}
	if names == nil || !s.session.db.fast.Take(fastpath.LogByTime) {
		return nil
	}
	c.Uses = append(c.Uses, uses...)
	c.Rows = max(c.Rows/16, 1)
	return names
}

// actorLimit is [ledgerSource.timeLimits] for an equality on the column actor. It leaves the estimate as it is, because one
// actor may have written everything.
func (s *ledgerSource) actorLimit(c *engine.Choice, q engine.Question) (names []string) {
	i := slices.Index(q.Limits, engine.Limit{Column: actorColumn, Op: "="})
	if i < 0 || !s.session.db.fast.Take(fastpath.LogByActor) {
		return nil
	}
	c.Uses = append(c.Uses, i)
	return []string{"actor"}
}

// withinTimes narrows the bounds on the log's column seq to the records within bounds on time. Times never go back
// within a vault, so a binary search finds them.
func withinTimes(w tables.View, from, to any, times []positionBound) (first, last int64, err error) {
	earliest, latest, err := recordsWithin(w, times)
	first, last = int64(earliest), int64(latest)
	if n, ok := from.(int64); ok {
		first = max(first, n)
	}
	if n, ok := to.(int64); ok {
		last = min(last, n)
	}
	return first, last, err
}

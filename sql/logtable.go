package sql

import (
	"iter"
	"strings"

	"graven/record"
	"graven/sql/engine"
	"graven/sql/internal/fastpath"
	"graven/sql/internal/tables"
	"graven/sql/types"
)

// logLines are the records of the log.
func logLines(r *tables.Reader, from, to any, reverse bool) iter.Seq2[[]cell, error] {
	first, last := int64(0), int64(r.View.Seq())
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
		seq, step := first, int64(1)
		if reverse {
			seq, step = last, -1
		}
		for line, err := range scanLog(r.View, uint64(first), uint64(last), reverse) {
			rec, line, err := parseRecord(line, err)
			if err != nil {
				yield(nil, err)
				return
			}
			var actor, id any
			if tx, ok := rec.Body.(*record.Tx); ok {
				actor, id = tx.Actor, tx.ID
			}
			if !yield([]cell{is(seq), is(types.Moment(rec.Time)), is(rec.Kind), is(actor), is(id), is(string(line))}, nil) {
				return
			}
			seq += step
		}
	}
}

// scanLog is [tables.LogScanner.ScanLog] for any view.
func scanLog(w tables.View, first, last uint64, reverse bool) iter.Seq2[[]byte, error] {
	if remote, ok := w.(remoteView); ok {
		if scanner, ok := remote.View.(tables.LogScanner); ok {
			return scanner.ScanLog(first, last, reverse)
		}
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

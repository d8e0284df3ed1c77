package valueindex

import (
	"context"
	"errors"
	"iter"

	"graven/internal/format/record"
	"graven/internal/storage/segment"
)

// kind is what tells one index from another. All else about their files is the same.
type kind struct {
	folder  string // relative to the vault's folder
	table   string // with the version of the rows
	newRows func(*record.Genesis) runRows
}

// runRows are the rows that one run gives an index.
type runRows interface {
	// add takes in the next record. ops is the result of [OpLines].
	add(seq uint64, line []byte, ops [][]byte) error
	// sort puts the rows into the order of a file. It is called once, after the last record.
	sort()
	len() int
	// at returns row i. Its key is appended to buffer.
	at(i int, buffer []byte) segment.Row
	keys() uint64
	footer() Summary
}

func allRows(rows runRows) iter.Seq2[segment.Row, error] {
	return func(yield func(segment.Row, error) bool) {
		var row segment.Row
		for i := range rows.len() {
			if row = rows.at(i, row.Key[:0]); !yield(row, nil) {
				return
			}
		}
	}
}

// run is one run of the log, as some kinds of index see it.
type run struct {
	to   uint64 // the record after its last
	rows map[*kind]runRows
	work uint64 // records and ops that were read
}

var errOpenRun = errors.New("valueindex: the run has not ended")

// readRun reads the run that begins with record from (docs/format.md §12.1). If the run does not end by limit, it returns
// the part before limit, and errOpenRun.
func readRun(ctx context.Context, log Log, g *record.Genesis, from, limit uint64, kinds ...*kind) (run, error) {
	r := run{to: from, rows: map[*kind]runRows{}}
	var all []runRows
	for _, k := range kinds {
		r.rows[k] = k.newRows(g)
		all = append(all, r.rows[k])
	}
	var ops, size uint64
	err := log.Groups(from, limit, func(first uint64, lines [][]byte) error {
		for i, line := range lines {
			seq := first + uint64(i)
			opLines, err := opLinesIn(log, seq, line)
			for j := 0; err == nil && j < len(all); j++ {
				err = all[j].add(seq, line, opLines)
			}
			if err != nil {
				return err
			}
			ops += uint64(len(opLines))
			for _, op := range opLines {
				size += uint64(len(op)) + 1
			}
		}
		r.to = first + uint64(len(lines)) + 1
		ended := r.to-from >= g.RunRecords || ops >= g.RunOps || size >= g.RunBytes
		if ctx.Err() == nil && ended {
			return errStop
		}
		return ctx.Err()
	})
	if err != nil && !errors.Is(err, errStop) {
		return run{}, err
	}
	for _, rows := range all {
		rows.sort()
	}
	r.work = r.to - from + ops
	if errors.Is(err, errStop) {
		return r, nil
	}
	return r, errOpenRun
}

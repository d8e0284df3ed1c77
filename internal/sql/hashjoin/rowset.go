package hashjoin

import (
	"database/sql/driver"
	"errors"
	"maps"
	"slices"

	"graven/internal/sql/engine"
)

// RowSet answers (a, b) IN (subquery) with true, false or NULL, for a subquery that gives the same rows throughout a
// statement. SQLite reads all rows of the subquery to tell false from NULL.
//
// Two rows match if they are equal wherever neither has NULL. The answer is true for a match without any NULL, and NULL
// for another match. So the rows are hashed without the columns in which either side has NULL, and a search tries each
// pattern of NULLs that the subquery has.
//
// The statement calls [RowSet.Add] for each row and then [RowSet.End], in the first argument of [RowSet.Has].
type RowSet struct {
	Space  *Space
	Hashes []Hash                         // by column; at most MaxRowWidth
	Equal  []func(a, b driver.Value) bool // by column; not called for NULL
}

const (
	// MaxRowWidth bounds the columns of a [RowSet].
	MaxRowWidth = 64
	// maxCopies bounds the patterns of NULLs in searches for which the rows are hashed again.
	maxCopies = 32
)

// nulls has a bit for each column that is NULL.
type nulls uint64

func nullsOf[V any](row []V) (n nulls) {
	for i, v := range row {
		if any(v) == nil {
			n |= 1 << i
		}
	}
	return n
}

// rowSetRun is the state of a RowSet in one run of its statement.
type rowSetRun struct {
	*RowSet
	all      *buckets // in one bucket
	count    int
	seen     map[nulls]bool
	patterns []nulls // the keys of seen in order, so that a row without NULL is found first
	complete bool

	hashed  *buckets // has a copy of all rows for each of copies
	copies  []nulls
	scanned int // rows that searches have read from all since the last copy
}

func (s *RowSet) run() *rowSetRun {
	return engine.Local(s.Space.Conn, s, func() *rowSetRun {
		return &rowSetRun{RowSet: s, all: newBuckets(s.Space), hashed: newBuckets(s.Space), seen: map[nulls]bool{}}
	})
}

// Close frees the rows.
func (r *rowSetRun) Close() error { return errors.Join(r.all.Close(), r.hashed.Close()) }

// Add is an [engine.Func] that stores a row. If the engine has a copy of the subquery, that adds nothing.
func (s *RowSet) Add(row []driver.Value) (driver.Value, error) {
	r := s.run()
	if r.complete {
		return nil, nil
	}
	r.count++
	r.seen[nullsOf(row)] = true
	return nil, r.all.add(0, row)
}

// End is an [engine.Func] that completes the set.
func (s *RowSet) End([]driver.Value) (driver.Value, error) {
	r := s.run()
	if r.complete {
		return nil, nil
	}
	r.complete, r.patterns = true, slices.Sorted(maps.Keys(r.seen))
	return nil, r.hashFor(0)
}

// Has is an [engine.Func] that searches for the row after its first argument. It returns 1, 0 or NULL.
func (s *RowSet) Has(args []driver.Value) (driver.Value, error) {
	r, row := s.run(), args[1:]
	if !r.complete {
		return nil, errNotGathered
	}
	match, err := r.find(row)
	switch {
	case err != nil || match == nil:
		return int64(0), err
	case nullsOf(row)|nullsOf(match) != 0:
		return nil, nil
	}
	return int64(1), nil
}

// find returns a row that matches, or nil. It scans for rows with NULL until that has cost as much as hashing does.
func (r *rowSetRun) find(row []driver.Value) ([]any, error) {
	own := nullsOf(row)
	if !slices.Contains(r.copies, own) {
		if r.scanned < r.count || len(r.copies) == maxCopies {
			match, read, err := r.firstMatch(r.all.read(0), row, ^nulls(0))
			r.scanned += read
			return match, err
		}
		if err := r.hashFor(own); err != nil {
			return nil, err
		}
	}
	for _, theirs := range r.patterns {
		match, _, err := r.firstMatch(r.hashed.read(r.hash(row, own|theirs)), row, own|theirs)
		if match != nil || err != nil {
			return match, err
		}
	}
	return nil, nil
}

// firstMatch returns the first row that matches and has NULL only in the allowed columns, and how many rows it has read.
func (r *rowSetRun) firstMatch(rows bucketReader, row []driver.Value, allowed nulls) (match []any, read int, err error) {
	for {
		if there, err := r.advance(&rows); err != nil || !there {
			return nil, read, err
		}
		read++
		if nullsOf(rows.row)&^allowed == 0 && r.matches(row, rows.row) {
			return rows.row, read, nil
		}
	}
}

func (s *RowSet) advance(rows *bucketReader) (bool, error) {
	there, err := rows.next()
	if there { // the rows have counted against the statement's limit already
		err = s.Space.Conn.Context().Err()
	}
	return there, err
}

func (s *RowSet) matches(row []driver.Value, other []any) bool {
	for i, v := range row {
		if v != nil && other[i] != nil && !s.Equal[i](v, other[i]) {
			return false
		}
	}
	return true
}

// hashFor hashes all rows for searches with one pattern of NULLs.
func (r *rowSetRun) hashFor(own nulls) error {
	r.copies, r.scanned = append(r.copies, own), 0
	rows, row := r.all.read(0), make([]driver.Value, len(r.Hashes))
	for {
		if there, err := r.advance(&rows); err != nil || !there {
			return err
		}
		for i, v := range rows.row {
			row[i] = v
		}
		if err := r.hashed.add(r.hash(row, own|nullsOf(row)), row); err != nil {
			return err
		}
	}
}

func (s *RowSet) hash(row []driver.Value, ignored nulls) int64 {
	hash := int64(ignored)
	for i, v := range row {
		hash *= 0x2545F4914F6CDD1D
		if ignored>>i&1 == 0 {
			hash += s.Hashes[i](v)
		}
	}
	return hash
}

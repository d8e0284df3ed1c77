package postgres

// A row that was erased in the ledger stays erased while the source still has it. The ledger knows such rows by their
// keys, or only by their number if they had none. The table graven_ingest_erased has what the source did to them since.

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"graven/internal/ingest"
	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
)

const (
	createErased = `CREATE TABLE IF NOT EXISTS graven_ingest_erased (table_oid bigint, name text, seq bigint NOT NULL, row_count bigint NOT NULL,
		PRIMARY KEY (table_oid, name))`
	ledgerOID = "to_regclass($1)::oid::bigint"
)

// The names of marks begin with their version. That of a key has the count 1 if an erased row has moved to the key, and
// 0 if it has left.
const truncatedMark = "v1:truncated" // the source has none of the earlier rows

// settledMark counts the unidentified rows that the source has deleted. Which rows are unidentified depends on the key.
func (e *erasures) settledMark() string {
	name := "v1:settled"
	for _, c := range e.table.Columns {
		if slices.Contains(e.table.Key, c.Name) {
			name += ":" + strconv.Itoa(c.Number)
		}
	}
	return name
}

func keyMark(key []*string) string { return fmt.Sprintf("v1:%x", digestOf(key)) }

// mark is a row of graven_ingest_erased. It is about versions up to the record seq.
type mark struct {
	seq   uint64
	count int
}

// erasures are those of one encrypted table.
type erasures struct {
	db           *ingest.DB
	table        *table // as the ledger has it
	oid          *string
	rows         *sql.ErasedRows
	position     uint64
	marks        map[string]mark // those that were read or planned
	unidentified *int            // nil until they are counted
	created      bool            // graven_ingest_erased exists, or is planned
	stored       bool            // it has marks of this table
}

// readErasures returns nil for a table that is not encrypted.
func readErasures(ctx context.Context, db *ingest.DB, t *table) (_ *erasures, err error) {
	e := &erasures{db: db, table: t, marks: map[string]mark{}}
	if e.rows, err = db.ErasedRows(ctx, t.sqlName(), t.Key); err != nil || e.rows == nil {
		return nil, err
	}
	if e.position, err = newestRecord(ctx, db); err != nil {
		return nil, err
	}
	rows, err := db.Rows(ctx, "SELECT "+ledgerOID, new(t.sqlName()))
	if err != nil {
		return nil, err
	}
	e.oid = rows[0][0]
	rows, err = db.Rows(ctx, "SELECT 1 FROM graven_ingest_erased WHERE table_oid = $1 LIMIT 1", e.oid)
	if e.created, e.stored = err == nil, len(rows) > 0; err != nil && sqlstate.Of(err) != sqlstate.UndefinedTable {
		return nil, err
	}
	for _, name := range []string{truncatedMark, e.settledMark()} {
		if e.marks[name], err = e.mark(ctx, name); err != nil {
			return nil, err
		}
	}
	return e, nil
}

func (e *erasures) mark(ctx context.Context, name string) (m mark, err error) {
	if m, known := e.marks[name]; known || !e.stored {
		return m, nil
	}
	err = e.db.Query(ctx, func(row []*string) error {
		_, err := fmt.Sscan(*row[0]+" "+*row[1], &m.seq, &m.count)
		return err
	}, "SELECT seq, row_count FROM graven_ingest_erased WHERE table_oid = $1 AND name = $2", e.oid, &name)
	return m, err
}

func (e *erasures) setMark(p *plan, name string, count int) {
	if !e.created {
		p.add(createErased)
	}
	e.created, e.marks[name] = true, mark{e.position, count}
	p.add("INSERT INTO graven_ingest_erased VALUES ($1, $2, $3, $4) ON CONFLICT (table_oid, name) DO UPDATE SET seq = excluded.seq, row_count = excluded.row_count",
		e.oid, &name, new(strconv.FormatUint(e.position, 10)), new(strconv.Itoa(count)))
}

// has reports whether a row that the ledger lacks is known by its key to be erased. taken is [sql.RowFate.Taken].
func (e *erasures) has(ctx context.Context, row []*string) (erased, taken bool, err error) {
	if len(e.table.Key) == 0 {
		return false, false, nil
	}
	key, truncated := e.table.keyOf(row), e.marks[truncatedMark].seq
	fate, err := e.rows.Find(key)
	if err != nil {
		return false, false, err
	}
	m, err := e.mark(ctx, keyMark(key))
	if m.seq >= fate.Seq {
		return m.count > 0 && m.seq > truncated, fate.Taken, err
	}
	return fate.ErasedBy != 0 && fate.Seq > truncated, fate.Taken, err
}

// unsettled returns how many rows of the source are erased in the ledger, and cannot be recognised by a key.
func (e *erasures) unsettled(ctx context.Context) (int, error) {
	if e.unidentified == nil {
		n, err := e.rows.Unidentified(ctx, e.marks[truncatedMark].seq)
		if err != nil {
			return 0, err
		}
		e.unidentified = &n
	}
	return max(0, *e.unidentified-e.settled()), nil
}

func (e *erasures) settled() int {
	if m := e.marks[e.settledMark()]; m.seq > e.marks[truncatedMark].seq {
		return m.count
	}
	return 0
}

func (e *erasures) settle(p *plan, n int) { e.setMark(p, e.settledMark(), e.settled()+n) }

// moved reports whether erased rows may have other keys in the source, because a migration has rewritten the key's columns.
func (e *erasures) moved(ctx context.Context) (bool, error) {
	if !e.table.unsure(e.table.Key) {
		return false, nil
	}
	if _, err := e.unsettled(ctx); err != nil {
		return false, err
	}
	all, err := e.db.ErasedRows(ctx, e.table.sqlName(), nil)
	if err != nil {
		return false, err
	}
	n, err := all.Unidentified(ctx, e.marks[truncatedMark].seq)
	return n > *e.unidentified, err
}

// count returns how many rows of the ledger have the key of old. If row is not nil, they must also have its subject.
func (e *erasures) count(ctx context.Context, old, row []*string) (n int, err error) {
	var args arguments
	text := "SELECT 1 FROM " + e.table.sqlName() + e.table.where(old, &args)
	if subject := e.rows.Subject(); row != nil && subject != "" {
		text += " AND " + e.table.sameText([]string{subject}, row, &args)
	}
	err = e.db.Query(ctx, func([]*string) error { n++; return nil }, text, args...)
	return n, err
}

// sieve separates the erased rows from the other rows of a snapshot that the ledger lacks.
type sieve struct {
	*erasures             // nil: no row is erased
	known     int         // rows that were recognised by their keys
	doubtful  [][]*string // rows that count as erased, as long as there are no more than unsettled ones
	mixed     bool        // erased rows are among the others, because they cannot be told apart
}

// pass takes a missing row, and returns the rows that turn out to be differences.
func (s *sieve) pass(ctx context.Context, row []*string) (missing [][]*string, err error) {
	if s.erasures == nil {
		return [][]*string{row}, nil
	}
	if erased, _, err := s.has(ctx, row); erased || err != nil {
		s.known++
		return nil, err
	}
	n, err := s.unsettled(ctx)
	if s.doubtful = append(s.doubtful, row); s.mixed || len(s.doubtful) > n {
		missing, s.doubtful, s.mixed = s.doubtful, nil, true
	}
	return missing, err
}

func (s *sieve) erased() int { return s.known + len(s.doubtful) }

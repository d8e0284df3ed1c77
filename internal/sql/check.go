package sql

import (
	"bytes"

	"graven/internal/engine/ledger"
	"graven/internal/format/record/retention"
	"graven/internal/sql/builtin"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
)

// checkFunctions hold what is in a table against itself. Nobody needs that to believe a proof, but for one thing:
// whoever can sign for the log can write entries of an index that do not fit the rows, and what a query finds by that
// index is then proven, and not all.
func checkFunctions(m builtin.Registry) {
	m.Add("graven_check", "text", "bigint", func(e *builtin.Env, a []any) (any, error) {
		r, err := sessionOf(e).reader(false)
		if err != nil {
			return nil, err
		}
		c, err := sessionOf(e).catalogOf(r)
		if err != nil {
			return nil, err
		}
		t := c.Tables.Get(sessionOf(e).relationNamed(c, a[0].(string)))
		if t == nil {
			return nil, sqlstate.New(sqlstate.UndefinedTable, "relation %q does not exist", a[0])
		}
		if err := sessionOf(e).mayTable(c, t, ActionSelect); err != nil {
			return nil, err
		}
		return sessionOf(e).db.check(sessionOf(e), r, c, t)
	}).Wild = true
}

// checkTable reads all rows of a table and all entries of its indexes, and counts the rows. Each must be under the key that
// its values make, and have its entry in each index; then as many entries as rows are all that there may be.
func (s *Session) checkTable(r *tables.Reader, c *tables.Catalog, t *tables.Table) (rows int64, err error) {
	indexed := make([]int64, len(t.Indexes)) // rows that have an entry
	erased := map[string]bool{}              // keys of rows, whose entries cannot be checked
	leaveOut := func(t *tables.Table, row *ledger.Entry, by *retention.ErasedError) error {
		erased[string(row.Key)] = true
		return s.leaveOut(t, row, by)
	}
	err = r.Each(t, leaveOut, func(key []byte, row []any) error {
		rows++
		if err := t.Belongs(key, row); err != nil {
			return err
		}
		for i := range t.Indexes {
			x := &t.Indexes[i]
			if x.Building {
				continue
			}
			at, want, err := s.entry(c, t, x, row, key)
			if err != nil {
				return err
			}
			if at == nil {
				continue
			}
			indexed[i]++
			it, there, err := r.Get(at)
			if err != nil {
				return err
			}
			if !there {
				return sqlstate.New(sqlstate.IndexCorrupted, "index %q of table %q has no entry at %q for the row at %q", x.Name, t.Name, at, key)
			}
			if has, err := r.Text(it); err != nil {
				return err
			} else if !bytes.Equal(has, want) {
				return sqlstate.New(sqlstate.IndexCorrupted, "index %q of table %q has %q at %q, but the row at %q requires %q", x.Name, t.Name, has, at, key, want)
			}
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	for i, x := range t.Indexes {
		if x.Building {
			continue
		}
		entries, prefix := int64(0), t.RowPrefix(x.Number)
		index := &cursor{source: &source{table: t}, reader: r, index: x.Number, skip: max(len(x.Columns), len(x.Keys))}
		for it, err := range r.Scan(prefix, tables.After(prefix), false) {
			var row []byte
			if err == nil && len(erased) > 0 {
				row, err = index.rowKey(it)
			}
			if err != nil {
				return 0, err
			}
			if !erased[string(row)] {
				entries++
			}
		}
		if entries != indexed[i] {
			return 0, sqlstate.New(sqlstate.IndexCorrupted, "index %q of table %q has %d entries for %d rows", x.Name, t.Name, entries, indexed[i])
		}
	}
	return rows, nil
}

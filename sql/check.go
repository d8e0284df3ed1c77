package sql

import (
	"bytes"

	"graven/sql/internal/builtin"
	"graven/sql/sqlstate"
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
		t := c.tables[ownName(a[0].(string))]
		if t == nil {
			return nil, sqlstate.New(sqlstate.UndefinedTable, "relation %q does not exist", a[0])
		}
		return r.check(t)
	}).Wild = true
}

// check reads all rows of a table and all entries of its indexes, and counts the rows. Each must be under the key that
// its values make, and have its entry in each index; then as many entries as rows are all that there may be.
func (r *reader) check(t *table) (rows int64, err error) {
	err = r.each(t, func(key []byte, row []any) error {
		rows++
		if err := t.belongs(key, row); err != nil {
			return err
		}
		for i := range t.Indexes {
			x := &t.Indexes[i]
			if x.Building {
				continue
			}
			at, want, err := t.indexKey(x, row, key)
			if err != nil {
				return err
			}
			it, there, err := r.get(at)
			if err != nil {
				return err
			}
			if !there {
				return sqlstate.New(sqlstate.IndexCorrupted, "index %q of table %q has no entry at %q for the row at %q", x.Name, t.Name, at, key)
			}
			if has, err := r.text(it); err != nil {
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
	for _, x := range t.Indexes {
		if x.Building {
			continue
		}
		entries, prefix := int64(0), t.rowPrefix(x.Number)
		for _, err := range r.scan(prefix, after(prefix), false) {
			if err != nil {
				return 0, err
			}
			entries++
		}
		if entries != rows {
			return 0, sqlstate.New(sqlstate.IndexCorrupted, "index %q of table %q has %d entries for %d rows", x.Name, t.Name, entries, rows)
		}
	}
	return rows, nil
}

// each calls do for all rows of a table, which it must not change.
func (r *reader) each(t *table, do func(key []byte, row []any) error) error {
	prefix := t.rowPrefix(0)
	for it, err := range r.scan(prefix, after(prefix), false) {
		if err != nil {
			return err
		}
		text, err := r.text(it)
		if err != nil {
			return err
		}
		row, err := t.values(text)
		if err == nil {
			err = do(it.key, row)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

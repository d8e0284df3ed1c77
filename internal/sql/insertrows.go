package sql

import (
	"bytes"
	"slices"

	"graven/internal/sql/bind"
	"graven/internal/sql/locks"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
)

// insertion is a running INSERT. It takes rows in batches, so its memory does not depend on their number.
type insertion struct {
	*change
	w    *writer
	p    *Prepared
	args []any

	batch     [][]any
	batchSize tables.Held
	count     int
	done      [][]any         // for RETURNING
	mine      map[string]bool // for DO UPDATE: the ids of the rows that this statement has made or changed
	checked   int             // entries of w.added that resolveEarly has already left there
	kept      tables.Held     // the size of all that outlasts a batch
}

// insert makes new rows. It returns them only for RETURNING.
func (c *change) insert(w *writer, p *Prepared, args []any) (n int, done [][]any, err error) {
	in := &insertion{change: c, w: w, p: p, args: args, mine: map[string]bool{}}
	for _, list := range c.rows {
		values := make([]any, len(list))
		for i, n := range list {
			if n == nil {
				continue
			}
			if values[i], err = n.Eval(w.session.env(), args); err != nil {
				return 0, nil, err
			}
		}
		if err := in.add(values, list); err != nil {
			return 0, nil, err
		}
	}
	if c.source != nil {
		if err := w.find(c.source, p, args, func(row []any) error { return in.add(row, nil) }); err != nil {
			return 0, nil, err
		}
	}
	if err = in.flush(); err == nil && in.count == 0 {
		err = c.rules.checkDefaults(w, c.targets)
	}
	return in.count, in.done, err
}

func (in *insertion) add(values []any, given []*bind.Node) error {
	row, err := in.rules.filled(in.w, in.targets, values, given)
	if err != nil {
		return err
	}
	in.batch = append(in.batch, row)
	if err := in.batchSize.Add(row); err != nil || len(in.batch) < batchRows && in.batchSize < batchBytes {
		return err
	}
	if err := in.flush(); err != nil {
		return err
	}
	return in.resolveEarly()
}

// flush writes the rows of the batch.
func (in *insertion) flush() error {
	rows := in.batch
	in.batch, in.batchSize = nil, 0
	if err := in.rules.check(in.w, rows); err != nil {
		return err
	}
	if err := in.w.reserveRows(in.table, rows, in.conflict); err != nil {
		return err
	}
	for _, row := range rows {
		row, err := in.write(row)
		if err != nil {
			return err
		}
		if row == nil {
			continue
		}
		if in.conflict != nil && in.conflict.update != nil {
			id := rowIDOf(in.w.newest())
			in.mine[id], err = true, in.kept.Add([]any{id})
		}
		if in.count++; err == nil && in.returning != nil {
			in.done, err = append(in.done, row), in.kept.Add(row)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// rowIDOf is the part of a row's key that stays when its table gets a new number.
func rowIDOf(key []byte) string { return string(key[bytes.IndexByte(key, ' '):]) }

// write inserts a row, or does what ON CONFLICT says. It returns the row that it has written, or nil.
func (in *insertion) write(row []any) ([]any, error) {
	w, k := in.w, in.conflict
	if k == nil {
		return row, w.add(in.table, row)
	}
	t, err := w.makeSpace(in.table)
	if err != nil {
		return nil, err
	}
	old, key, err := k.lock(w, t, row)
	switch {
	case err != nil:
		return nil, err
	case old == nil:
		return row, w.add(t, row)
	case (in.mine[rowIDOf(key)] || w.changed(key)) && k.update != nil:
		e := sqlstate.New(sqlstate.CardinalityViolation, "ON CONFLICT DO UPDATE command cannot affect row a second time")
		e.Hint = "Ensure that no rows proposed for insertion within the same command have duplicate constrained values."
		return nil, e
	}
	after, err := k.resolve(w, in.change, in.p, in.args, old, row)
	if err != nil || after == nil {
		return nil, err
	}
	return after, w.replace(t, key, old, after)
}

// lock is find for a transaction with locks. If no row is in the way, the keys stay locked for the insert. Otherwise
// DO UPDATE locks that row, and DO NOTHING nothing.
func (k *conflict) lock(w *writer, t *tables.Table, row []any) (old []any, key []byte, err error) {
	s := w.session
	if _, err := w.enter(t, locks.RowExclusive); err != nil {
		return nil, nil, err
	}
	for again := true; again; {
		mark := s.owner.Mark()
		if old, key, err = k.find(w, t, row); old == nil || !s.locking() {
			return old, key, err
		}
		s.locks.Release(s.owner, mark) // the holder of the row may need them
		if again = false; k.update != nil {
			if again, err = w.lock(t, key, locks.ForNoKeyUpdate); err != nil {
				return nil, nil, err
			}
			again = again && w.reader.Exact // otherwise the reader has not moved
		}
	}
	if !floats(s.level()) && w.reader.Writes[string(key)] == nil && !w.reader.Owns(key) {
		err = s.unchanged(key, w.reader.View)
	}
	if err == nil && k.update != nil {
		_, _, err = w.reader.Note(key)
	}
	return old, key, err
}

// resolveEarly forgets the written rows whose foreign keys already hold. The others are checked when the statement
// ends, as usual, since the rows that they name may still come.
func (in *insertion) resolveEarly() error {
	w := in.w
	if w.before != nil || len(w.gone) > 0 && len(w.linksTo(in.table.Name)) > 0 {
		return nil // the statement may still take away a row that these refer to
	}
	w.gone = nil
	left := w.added[:in.checked]
	for _, a := range w.added[in.checked:] {
		for _, f := range a.table.Foreign {
			err := w.refers(a, f)
			if sqlstate.Of(err) == sqlstate.ForeignKeyViolation {
				left, err = append(left, a), in.kept.Add(a.now)
				if err == nil {
					break
				}
			}
			if err != nil {
				return err
			}
		}
	}
	clear(w.added[len(left):])
	w.added, in.checked = slices.Clip(left), len(left)
	return nil
}

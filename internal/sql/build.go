package sql

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// buildIndex makes an index of a table that has more rows than a transaction can take, or that others write all the
// time: in many transactions, while they go on. Until it has all rows they only keep it up, and nobody finds rows by it.
func (s *Session) buildIndex(ctx context.Context, st *syntax.CreateIndex) error {
	return s.buildIndexWithin(ctx, st, usualBuildLimits())
}

func (s *Session) buildIndexWithin(ctx context.Context, st *syntax.CreateIndex, limits buildLimits) error {
	var number int64
	var made tables.Index
	commit := s.commit
	err := s.step(ctx, commit, func(d *definer) error {
		resolved, err := s.resolve(d.catalog, st)
		if err != nil {
			return err
		}
		st := resolved.(*syntax.CreateIndex)
		before := d.catalog.Tables.Get(st.Table.Name)
		if err := d.createIndex(st, true); err != nil {
			return err
		}
		if t := d.catalog.Tables.Get(st.Table.Name); len(t.Indexes) > len(before.Indexes) { // else there is one, and that will do
			number, made = t.Identity(), t.Indexes[len(t.Indexes)-1]
		}
		return nil
	})
	if err != nil || !made.Building {
		return err
	}
	// change does something with the index, if it is still there.
	change := func(ctx context.Context, do func(d *definer, t *tables.Table, x *tables.Index) error) error {
		return s.step(ctx, commit, func(d *definer) error {
			t := d.catalog.TableNumbered(number)
			i := -1
			if t != nil {
				t = t.Clone()
				i = slices.IndexFunc(t.Indexes, func(x tables.Index) bool { return x.Number == made.Number })
			}
			if i < 0 {
				return sqlstate.New(sqlstate.UndefinedObject, "index %q was dropped while it was being built", made.Name)
			}
			return do(d, t, &t.Indexes[i])
		})
	}
	began := s.written
	var from, busy []byte // rows before busy were changed while their entries were being written in order
	for done := false; !done && err == nil; {
		var next []byte
		var slice *sortedBuild
		some := 20_000
		err = change(ctx, func(d *definer, t *tables.Table, x *tables.Index) (err error) {
			if prefix := t.RowPrefix(0); !bytes.HasPrefix(from, prefix) { // at first, or TRUNCATE or ALTER has moved the rows
				from, busy = prefix, nil
			}
			if bytes.Compare(from, busy) >= 0 {
				if slice, err = d.sortSlice(ctx, t, x, from, began, limits); slice != nil || err != nil {
					return err
				}
				busy = tables.After(t.RowPrefix(0))
			}
			some = max(some/2, 50) // fewer if others have changed one of them meanwhile
			next, done, err = d.fillSome(t, x, from, some)
			return err
		})
		if err == nil && slice != nil {
			if err = slice.commit(ctx); errors.Is(err, base.ErrConflict) {
				busy, err = slice.rows.To, nil
				continue
			}
			next, err = slice.rows.To, tables.LedgerError(err)
			done = bytes.Equal(next, tables.After(slice.table.RowPrefix(0)))
		}
		from = next
	}
	if err == nil {
		err = change(ctx, func(d *definer, t *tables.Table, x *tables.Index) error {
			x.Building = false
			return d.save(tables.TablePrefix, t.Name, t)
		})
	}
	if err != nil {
		commit = s.submit // a wait for claims may be what has failed
		_ = change(context.WithoutCancel(ctx), func(d *definer, t *tables.Table, x *tables.Index) error {
			t.Indexes = slices.DeleteFunc(t.Indexes, func(o tables.Index) bool { return o.Number == x.Number })
			return d.save(tables.TablePrefix, t.Name, t)
		})
	}
	return err
}

// step commits a change of the catalogue, or of what belongs to it, by itself. Who was in the way is waited for.
func (s *Session) step(ctx context.Context, commit func(context.Context, *tables.Reader) error, do func(d *definer) error) error {
	return s.Retry(func() error {
		r, err := s.reader(true)
		if err != nil {
			return err
		}
		s.applyDryRun(r)
		d, end, err := s.definer(ctx, r)
		if err == nil {
			err = do(d)
		}
		if end(); err != nil {
			return err
		}
		return commit(ctx, r)
	})
}

// fillSome makes the entries of some rows, from a key on. next is where to go on. Only a change of these rows is in its
// way: others that come belong to whoever writes them.
func (d *definer) fillSome(t *tables.Table, x *tables.Index, from []byte, some int) (next []byte, done bool, err error) {
	n := 0
	rows := &tables.Reader{View: d.reader.View}
	for it, err := range rows.Scan(from, tables.After(t.RowPrefix(0)), false) {
		if err != nil {
			return nil, false, err
		}
		if n++; n > some {
			return slices.Clone(it.Key), false, nil
		}
		d.reader.Points[string(it.Key)] = it.Entry.Seq
		text, err := d.reader.Text(it)
		if by := tables.Erasure(err); by != nil && by.Lost == retention.LostKey {
			return nil, false, d.unindexed(t, &it.Entry, by)
		} else if by != nil {
			continue
		}
		if err != nil {
			return nil, false, t.RowError(err)
		}
		row, err := t.Values(text)
		if err != nil {
			return nil, false, err
		}
		at, id, err := d.session.entry(d.catalog, t, x, row, it.Key)
		if err != nil {
			return nil, false, err
		}
		if at == nil {
			continue
		}
		old, there, err := d.reader.Get(at)
		if err == nil && there {
			var was []byte
			if was, err = d.reader.Text(old); err == nil && !bytes.Equal(was, id) {
				err = d.session.duplicate(d.catalog, t, x, row, true)
			}
		}
		if err == nil && !there {
			err = d.reader.Put(at, id, false)
		}
		if err != nil {
			return nil, false, err
		}
	}
	return nil, true, nil
}

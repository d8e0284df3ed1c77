package sql

import (
	"errors"
	"math"
	"slices"
	"strings"

	"graven/internal/sql/refs"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

func sequenceWithOID(c *tables.Catalog, oid int64) *tables.Sequence {
	if q := tables.Numbered[*tables.Sequence](c, tables.NumberOfOID(oid)); q != nil && sequenceOID(q) == oid {
		return q
	}
	return nil
}

// mostOf is the greatest number of a type.
func mostOf(t types.Type) int64 {
	return map[types.Kind]int64{types.Int2: math.MaxInt16, types.Int4: math.MaxInt32, types.Int8: math.MaxInt64}[t.Kind]
}

// defineSequence gives a sequence what a statement says.
func defineSequence(q *tables.Sequence, o *syntax.Sequenced) error {
	wrong := func(format string, args ...any) error {
		return sqlstate.New(sqlstate.InvalidParameter, format, args...)
	}
	t := types.Of(types.Int8)
	if q.Type != "" {
		t = q.Typ()
	}
	if o.Type.Kind != types.Unknown {
		t = o.Type
	}
	if !t.IsInteger() || t.Array {
		return wrong("sequence type must be smallint, integer, or bigint")
	}
	most := mostOf(t)
	fresh := q.Increment == 0
	if fresh {
		q.Increment = 1
	}
	if o.Increment != nil {
		q.Increment = *o.Increment
	}
	if q.Increment == 0 {
		return wrong("INCREMENT must not be zero")
	}
	up := q.Increment > 0
	was := mostOf(q.Typ())
	retyped := q.Type != "" && q.Type != t.String()
	q.Type = t.String()
	if fresh || o.NoMin || retyped && q.Min == -was-1 {
		q.Min = map[bool]int64{true: 1, false: -most - 1}[up]
	}
	if fresh || o.NoMax || retyped && q.Max == was {
		q.Max = map[bool]int64{true: most, false: -1}[up]
	}
	if o.Min != nil {
		q.Min = *o.Min
	}
	if o.Max != nil {
		q.Max = *o.Max
	}
	if q.Min < -most-1 || q.Max > most || q.Min >= q.Max {
		return wrong("MINVALUE (%d) must be less than MAXVALUE (%d), and both of type %s", q.Min, q.Max, t)
	}
	if fresh {
		q.Start = map[bool]int64{true: q.Min, false: q.Max}[up]
	}
	if o.Start != nil {
		q.Start = *o.Start
	}
	if q.Start < q.Min || q.Start > q.Max {
		return wrong("START value (%d) is not between MINVALUE (%d) and MAXVALUE (%d)", q.Start, q.Min, q.Max)
	}
	return nil
}

// newSequence makes the sequence of a column, or one that stands alone (t is nil).
func (d *definer) newSequence(name string, t *tables.Table, column int, o *syntax.Sequenced) (*tables.Sequence, error) {
	if o.Name != nil {
		name = o.Name.Name
	}
	if err := d.free(name); err != nil {
		return nil, err
	}
	q := &tables.Sequence{Number: d.number(name), Name: name}
	if t != nil {
		q.Table, q.Column = t.Identity(), column
	}
	if err := defineSequence(q, o); err != nil {
		return nil, err
	}
	delete(d.session.numbers, q.Number)
	// A transaction that was undone may have had this number, and older programs left its counter.
	if _, err := d.reader.View.Get(q.CounterKey()); err == nil {
		if err := d.reader.Put(q.CounterKey(), nil, true); err != nil {
			return nil, err
		}
	}
	return q, d.save(tables.SequencePrefix, name, q)
}

// numbered gives a new column its sequence, if it wants one.
func (d *definer) numbered(t *tables.Table, c *tables.Column, def *syntax.ColumnDef) error {
	if !def.Serial && def.Identity == "" {
		return nil
	}
	if !c.Typ.IsInteger() || c.Typ.Array {
		return sqlstate.New(sqlstate.InvalidParameter, "identity column type must be smallint, integer, or bigint")
	}
	if c.Default != "" {
		return sqlstate.New(sqlstate.Syntax, "both default and identity specified for column %q of table %q", c.Name, t.Name)
	}
	if def.Sequence.Type.Kind == types.Unknown {
		def.Sequence.Type = c.Typ.Plain()
	}
	name := chooseName(d.catalog.Local(t.Name), c.Name, "seq", func(name string) bool { return d.freeIndex(t, name) != nil })
	q, err := d.newSequence(d.catalog.Beside(t.Name, name), t, c.Number, &def.Sequence)
	if err == nil && def.Serial {
		c.Default = "nextval('" + strings.ReplaceAll(quotedName(d.catalog, q.Name), "'", "''") + "'::regclass)"
	}
	return err
}

func (d *definer) sequence(st *syntax.Sequence) error {
	q := d.catalog.Sequences.Get(st.Name.Name)
	if !st.Alter {
		err := d.free(st.Name.Name)
		if err != nil {
			return d.session.unless(st.IfThere, err)
		}
		if q, err = d.newSequence(st.Name.Name, nil, 0, &st.Sequenced); err != nil {
			return err
		}
		return d.own(*q, st.Sequenced)
	}
	if q == nil {
		return sqlstate.New(sqlstate.WrongObjectType, "%q is not a sequence", st.Name)
	}
	changed := *q
	if err := defineSequence(&changed, &st.Sequenced); err != nil {
		return err
	}
	if d.session.txn == nil { // in a transaction others may need the numbers before it ends
		if err := giveBack(q, d.writer); err != nil {
			return err
		}
	}
	if to := st.Sequenced.RestartAt; to != nil {
		if *to < changed.Min || *to > changed.Max {
			return sqlstate.New(sqlstate.InvalidParameter, "RESTART value (%d) is not between MINVALUE (%d) and MAXVALUE (%d)", *to, changed.Min, changed.Max)
		}
		if err := changed.Save(d.reader, *to-changed.Increment); err != nil {
			return err
		}
	} else if st.Sequenced.Restart {
		if err := changed.Restart(d.reader); err != nil {
			return err
		}
	} else if changed.Start != q.Start { // what comes next stays
		if _, there, err := d.reader.Get(q.CounterKey()); err != nil || !there {
			if err = errors.Join(err, changed.Save(d.reader, q.Start-changed.Increment)); err != nil {
				return err
			}
		}
	}
	return d.own(changed, st.Sequenced)
}

// own saves a sequence with the column that it belongs to from now on.
func (d *definer) own(q tables.Sequence, o syntax.Sequenced) error {
	if t := d.catalog.TableNumbered(q.Table); t != nil && (o.OwnerNone || o.Owner != nil) {
		if c := t.ByNumber(q.Column); c != nil && c.Identity != "" {
			return sqlstate.New(sqlstate.FeatureNotSupported, "cannot change ownership of identity sequence %q, of column %q of table %q", q.Name, c.Name, t.Name)
		}
	}
	if o.OwnerNone {
		q.Table, q.Column = 0, 0
	}
	if o.Owner != nil {
		t := d.catalog.Tables.Get(o.Owner.Schema)
		if t == nil {
			return sqlstate.New(sqlstate.UndefinedTable, "relation %q does not exist", o.Owner.Schema)
		}
		c := t.Column(o.Owner.Name)
		if c == nil {
			return sqlstate.New(sqlstate.UndefinedColumn, "column %q of relation %q does not exist", o.Owner.Name, t.Name)
		}
		if c.Identity != "" {
			return sqlstate.New(sqlstate.FeatureNotSupported, "column %q of table %q is an identity column, and already has a sequence", c.Name, t.Name)
		}
		q.Table, q.Column = t.Identity(), c.Number
	}
	return d.save(tables.SequencePrefix, q.Name, &q)
}

// dropSequences lets go of those of a column, or with 0 of a whole table.
func (d *definer) dropSequences(t *tables.Table, column int) error {
	for _, q := range d.catalog.SequencesOf(t) {
		if column == 0 || q.Column == column {
			for _, o := range tables.Mentioning[*tables.Table](d.catalog, q.Name) {
				for _, c := range o.Columns {
					if o.Identity() != t.Identity() && slices.Contains(sequencesIn(c.Default), q.Name) {
						e := sqlstate.New(sqlstate.DependentObjects, "cannot drop sequence %s of table %s because column %s of table %s depends on it", q.Name, t.Name, c.Name, o.Name)
						e.Hint = "Drop that column's default first."
						return e
					}
				}
			}
			if err := d.forget(tables.SequencePrefix, q.Name); err != nil {
				return err
			}
		}
	}
	return nil
}

// dropSequence drops a sequence by itself.
func (d *definer) dropSequence(q *tables.Sequence, cascade bool) error {
	if t := d.catalog.TableNumbered(q.Table); t != nil && t.ByNumber(q.Column) != nil && t.ByNumber(q.Column).Identity != "" {
		return sqlstate.New(sqlstate.DependentObjects, "cannot drop sequence %s because column %s of table %s requires it", q.Name, t.ByNumber(q.Column).Name, t.Name)
	}
	if err := d.dropUsers(object{name: q.Name}, "sequence "+q.Name, cascade); err != nil {
		return err
	}
	return d.forget(tables.SequencePrefix, q.Name)
}

// sequencesIn are the catalogue names of the relations that strings in a stored expression name, as that of nextval does.
func sequencesIn(text string) (names []string) {
	for _, r := range refs.Find(text, refs.Expression) {
		if r.Kind == refs.Regclass {
			names = append(names, tables.Join(r.Schema, r.Name))
		}
	}
	return names
}

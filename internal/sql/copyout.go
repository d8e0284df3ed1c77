package sql

import (
	"context"
	"errors"

	"graven/internal/sql/copyfmt"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// CopyOut is a COPY TO that was checked. Close it after use.
type CopyOut struct {
	source  *Prepared
	format  copyfmt.Options
	changes bool // the rows come from RETURNING
}

// CopyOut checks a COPY TO.
func (s *Session) CopyOut(st *syntax.Copy) (out *CopyOut, err error) {
	defer caught(&err)
	named := *st
	var t *tables.Table
	if st.Query == nil && st.Change == nil {
		b, err := s.copyBinder(st)
		if err != nil {
			return nil, err
		}
		// Other relations, such as history tables and system catalogues, are left to the query.
		if t, err = b.copyTable(st); sqlstate.Of(err) == sqlstate.WrongObjectType {
			return nil, err
		}
		if t != nil {
			if named.Columns, err = copyColumns(t, st.Columns); err != nil {
				return nil, err
			}
		}
	}
	p, err := s.Prepare(named.Selection(), nil)
	if err != nil {
		return nil, withoutPosition(err)
	}
	c := &CopyOut{source: p, changes: st.Change != nil}
	var names []string
	for _, column := range p.Columns() {
		names = append(names, column.Name)
	}
	c.format, err = s.copyOptions(st, t, names)
	switch {
	case c.changes && p.Columns() == nil:
		err = sqlstate.New(sqlstate.FeatureNotSupported, "COPY query must have a RETURNING clause")
	case len(p.Params()) > 0:
		err = sqlstate.New(sqlstate.UndefinedParameter, "there is no parameter $1")
	}
	if err != nil {
		return nil, errors.Join(err, p.Close())
	}
	return c, nil
}

// Columns are the names of the columns in each row.
func (c *CopyOut) Columns() []string { return c.format.Columns }

// Run passes the data to give, one row at a time. give must not keep the slice.
func (c *CopyOut) Run(ctx context.Context, give func(data []byte) error) (tag string, err error) {
	s, columns := c.source.session, c.source.Columns()
	w := copyfmt.NewWriter(give, c.format)
	texts, values := make([]string, len(columns)), make([]*string, len(columns))
	rows := 0
	write := func(row []any) error {
		for i, v := range row {
			switch values[i] = &texts[i]; {
			case v == nil:
				values[i] = nil
			case c.format.Binary:
				texts[i] = string(types.AppendBinary(nil, columns[i].Type, v))
			default:
				texts[i] = s.FormatValue(columns[i].Type, v)
			}
		}
		rows++
		return w.Write(values)
	}
	run := func() error {
		if _, err := c.source.Run(ctx, nil, write); err != nil {
			return err
		}
		return w.Close()
	}
	if c.changes { // if a row cannot be written, nothing changes
		err = s.atomically(ctx, run)
	} else {
		err = run()
	}
	return "COPY " + itoa(rows), err
}

// Close ends the COPY.
func (c *CopyOut) Close() error { return c.source.Close() }

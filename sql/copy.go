package sql

import (
	"context"
	"errors"
	"slices"
	"strings"

	"graven/sql/internal/tables"
	"graven/sql/sqlstate"
	"graven/sql/syntax"
	"graven/sql/types"
)

// CopyIn takes rows in the format of a COPY from the client. Close it after use.
type CopyIn struct {
	session *Session
	insert  *Prepared
	table   string
	columns []string
	types   []types.Type
	parse   func(t types.Type, text string) (any, error)
	parts   bool
	rows    int // so many are in
}

// CopyRow is a row as it came.
type CopyRow struct {
	Values []*string // nil: NULL
	Line   int       // the last of its lines, from 1; in the binary format which row it is
	Text   string    // all of it; empty in the binary format
	Err    error     // why it cannot be read; nil: it can
}

// CopyIn checks a COPY FROM.
func (s *Session) CopyIn(st *syntax.Copy) (*CopyIn, error) {
	row := &syntax.Values{Rows: [][]syntax.Expr{{}}}
	r, err := s.reader(false)
	if err != nil {
		return nil, err
	}
	c, err := s.catalogOf(r)
	if err != nil {
		return nil, err
	}
	t := c.Tables[st.Table.Name]
	if t == nil {
		return nil, sqlstate.New(sqlstate.UndefinedTable, "relation %q does not exist", st.Table)
	}
	columns := st.Columns
	if columns == nil {
		for _, k := range t.Columns {
			if k.Computed == "" {
				columns = append(columns, k.Name)
			}
		}
	}
	for i := range columns {
		row.Rows[0] = append(row.Rows[0], &syntax.Param{N: i + 1})
	}
	p, err := s.Prepare(syntax.Parsed{Statement: &syntax.Insert{Table: st.Table, Columns: columns, Query: &syntax.Query{Body: row}, Overriding: true}, Params: len(columns)}, nil)
	if err != nil {
		return nil, err
	}
	parse := s.ParseValue
	if st.Binary {
		parse = func(t types.Type, text string) (any, error) { return types.ParseBinary(t, []byte(text)) }
	}
	return &CopyIn{session: s, insert: p, table: t.Name, columns: columns, types: p.Params(), parse: parse, parts: s.txn == nil && s.settings["graven.copy_in_parts"] == "on"}, nil
}

// Columns are the names of the columns that a row has values for.
func (c *CopyIn) Columns() []string { return c.columns }

// InParts reports whether the rows are committed some at a time, as the setting graven.copy_in_parts wants: then there
// can be any number, and after an error those that came before stay.
func (c *CopyIn) InParts() bool { return c.parts }

// Run inserts rows, all or none, or some at a time; it can be called again with others. A nil is NULL. The tag has the
// number of all.
func (c *CopyIn) Run(ctx context.Context, rows []CopyRow) (tag string, err error) {
	some := len(rows) + 1
	if c.parts {
		some = 5000
	}
	for part := range slices.Chunk(rows, some) {
		if err := c.session.atomically(ctx, func() error { return c.some(ctx, part) }); err != nil {
			return "", err
		}
		c.rows += len(part)
	}
	return "COPY " + itoa(c.rows), nil
}

// Rows is how many are in. Unless it is a COPY in parts, they go again when the transaction fails.
func (c *CopyIn) Rows() int { return c.rows }

// Told is an error, with what it has left.
func (c *CopyIn) Told(err error) error {
	var said *sqlstate.Error
	many := errors.Is(err, tables.ErrMany)
	if !errors.As(err, &said) || !many && (!c.parts || c.rows == 0) {
		return err
	}
	with := *said
	if many {
		with.Hint = "Outside a transaction, and with SET graven.copy_in_parts = on, COPY commits in batches of rows."
		return &with
	}
	with.Detail = strings.TrimSpace(said.Detail + " " + itoa(c.rows) + " earlier rows were committed, because graven.copy_in_parts is on.")
	return &with
}

// some inserts rows, in a transaction. What they refer to may come behind them.
func (c *CopyIn) some(ctx context.Context, rows []CopyRow) (err error) {
	s := c.session
	s.later = &writer{ctx: ctx, session: s, reader: s.txn.reader}
	for _, row := range rows {
		if err = c.one(ctx, row); err != nil {
			break
		}
	}
	later := s.later
	if s.later = nil; err == nil && later.catalog != nil {
		err = later.references()
	}
	return err
}

func (c *CopyIn) one(ctx context.Context, row CopyRow) (err error) {
	if row.Err != nil {
		return c.where(row.Err, row, "", row.Text)
	}
	args := make([]any, len(row.Values))
	for i, text := range row.Values {
		if text == nil {
			continue
		}
		if args[i], err = c.parse(c.types[i], *text); err != nil {
			return c.where(err, row, ", column "+c.columns[i], *text)
		}
	}
	_, err = c.insert.Run(ctx, args, func([]any) error { return nil })
	if sqlstate.Of(err) == sqlstate.UniqueViolation { // PostgreSQL has forgotten the text by then
		return c.where(err, row, "", "")
	}
	return c.where(err, row, "", row.Text)
}

// where is an error with the place in the COPY that it is about.
func (c *CopyIn) where(err error, row CopyRow, column, text string) error {
	var said *sqlstate.Error
	if !errors.As(err, &said) {
		return err
	}
	with := *said
	with.Where = "COPY " + c.table + ", line " + itoa(row.Line) + column
	if text != "" && row.Text != "" {
		const most = 100
		if len(text) > most {
			text = strings.ToValidUTF8(text[:most], "") + "..."
		}
		with.Where += `: "` + text + `"`
	}
	return &with
}

// Close ends the COPY.
func (c *CopyIn) Close() error { return c.insert.Close() }

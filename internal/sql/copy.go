package sql

import (
	"context"
	"errors"
	"slices"
	"strings"

	"graven/internal/format/record"
	"graven/internal/sql/copyfmt"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// CopyIn takes rows in the format of a COPY from the client. Close it after use.
type CopyIn struct {
	session *Session
	insert  *Prepared
	table   string
	columns []string
	types   []types.Type
	format  copyfmt.Options
	filter  *copyFilter // nil: there is no WHERE
	parts   bool
	batch   int // rows in a batch
	rows    int // so many are in

	orphans    []copyOrphan
	orphanSize tables.Held
	lastBatch  int // how many rows readBatch has read last; it belongs to the goroutine that reads

	failedLine   int
	failedColumn string
}

// CopyRow is a row as it came.
type CopyRow struct {
	Values []*string // nil: NULL
	Line   int       // the last of its lines, from 1; in the binary format which row it is
	Text   string    // all of it; empty in the binary format
	Err    error     // why it cannot be read; nil: it can
	// Default marks the columns that get their default instead of a value; nil: none does.
	Default []bool
}

// A batch of a COPY is one statement, and in a COPY in parts one transaction. It ends after so many
// rows or bytes.
const (
	copyBatchRows  = 5000
	copyBatchBytes = 4 << 20
)

// CopyIn checks a COPY FROM.
func (s *Session) CopyIn(st *syntax.Copy) (in *CopyIn, err error) {
	defer caught(&err)
	b, err := s.copyBinder(st)
	if err != nil {
		return nil, err
	}
	t, err := b.copyTable(st)
	if err != nil {
		return nil, err
	}
	if err := s.mayTable(b.Catalog, t, ActionInsert); err != nil {
		return nil, err
	}
	c := &CopyIn{session: s, table: st.Table.Name, parts: s.txn == nil && s.settings["graven.copy_in_parts"] == "on"}
	c.batch = max(1, min(copyBatchRows, record.MaxOps*9/10/(1+len(t.Indexes))))
	if c.columns, err = copyColumns(t, st.Columns); err != nil {
		return nil, err
	}
	if c.format, err = s.copyOptions(st, t, c.columns); err != nil {
		return nil, err
	}
	if s.readsOnly() && !strings.HasPrefix(t.Name, tables.Temp+".") {
		return nil, sqlstate.New(sqlstate.ReadOnlyTransaction, "cannot execute COPY FROM in a read-only transaction")
	}
	// Rows carry no transaction numbers here, so FREEZE has nothing to do but to check its condition.
	if st.Freeze && (s.txn == nil || s.txn.reader.Writes[string(tables.DocKey(tables.TablePrefix, t.Name))] == nil) {
		return nil, sqlstate.New(sqlstate.NotInState, "cannot perform COPY FREEZE because the table was not created or truncated in the current subtransaction")
	}
	row := &syntax.Values{Rows: [][]syntax.Expr{{}}}
	for i := range c.columns {
		row.Rows[0] = append(row.Rows[0], &syntax.Param{N: i + 1})
	}
	insert := &syntax.Insert{Table: st.Table, Columns: c.columns, Query: &syntax.Query{Body: row}, Overriding: true}
	if c.insert, err = s.Prepare(syntax.Parsed{Statement: insert, Params: len(c.columns)}, nil); err != nil {
		return nil, err
	}
	c.types = c.insert.Params()
	if st.Where != nil {
		c.filter = &copyFilter{condition: st.Where, alias: st.Table.Name}
		if err := c.filter.bind(b, t); err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	return c, nil
}

// Columns are the names of the columns that a row has values for.
func (c *CopyIn) Columns() []string { return c.columns }

// BatchRows is a number of rows that, with their index entries, one transaction can always take.
func (c *CopyIn) BatchRows() int { return c.batch }

// Run inserts rows, all or none, or some at a time; it can be called again with others. A nil is NULL. The tag has the
// number of all.
func (c *CopyIn) Run(ctx context.Context, rows []CopyRow) (tag string, err error) {
	all := make([]copyRow, len(rows))
	for i, row := range rows {
		all[i] = copyRow{CopyRow: row, start: row.Line}
	}
	if c.parts {
		for part := range slices.Chunk(all, c.batch) {
			if err := c.commitPart(ctx, part); err != nil {
				return "", err
			}
		}
		return c.tag(), nil
	}
	n := 0
	if err := c.session.atomically(ctx, func() (err error) { n, err = c.insertBatch(ctx, all, true); return err }); err != nil {
		return "", err
	}
	c.rows += n
	return c.tag(), nil
}

// commitPart inserts rows in a transaction of their own, which is tried again after a conflict.
func (c *CopyIn) commitPart(ctx context.Context, rows []copyRow) error {
	s, n := c.session, 0
	err := s.Retry(func() error {
		return s.atomically(ctx, func() (err error) { n, err = c.insertBatch(ctx, rows, true); return err })
	})
	if err == nil {
		c.rows += n
	}
	return err
}

func (c *CopyIn) tag() string { return "COPY " + itoa(c.rows) }

// Failed returns where in the data the last error was: the line on which the row starts, and the
// column. The line is 0 and the column is empty if the error is not about one.
func (c *CopyIn) Failed() (line int, column string) { return c.failedLine, c.failedColumn }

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

// where is an error with the place in the COPY that it is about.
func (c *CopyIn) where(err error, row *copyRow, column, text string) error {
	var said *sqlstate.Error
	if !errors.As(err, &said) || row.Line == 0 { // the header of binary data has no line
		return err
	}
	with := *said
	with.Where = "COPY " + c.table + ", line " + itoa(row.Line)
	if column != "" {
		with.Where += ", column " + column
	}
	c.failedLine, c.failedColumn = row.start, column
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
func (c *CopyIn) Close() error {
	return errors.Join(c.filter.close(c.session), c.insert.Close())
}

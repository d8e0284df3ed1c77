package sqldriver

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"

	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
)

var errBusy = errors.New("sqldriver: the rows of the previous query are still open; close them first")

// stmt is a statement that is read anew each time: which side it runs on may change.
type stmt struct {
	conn *conn
	text string
}

// Prepare implements [driver.Conn].
func (c *conn) Prepare(text string) (driver.Stmt, error) { return stmt{c, text}, nil }

func (s stmt) Close() error  { return nil }
func (s stmt) NumInput() int { return -1 }

func (s stmt) Exec([]driver.Value) (driver.Result, error) { return nil, driver.ErrSkip }
func (s stmt) Query([]driver.Value) (driver.Rows, error)  { return nil, driver.ErrSkip }

func (s stmt) ExecContext(ctx context.Context, args []driver.NamedValue) (driver.Result, error) {
	return s.conn.ExecContext(ctx, s.text, args)
}

func (s stmt) QueryContext(ctx context.Context, args []driver.NamedValue) (driver.Rows, error) {
	return s.conn.QueryContext(ctx, s.text, args)
}

// ExecContext implements [driver.ExecerContext].
func (c *conn) ExecContext(ctx context.Context, text string, args []driver.NamedValue) (driver.Result, error) {
	if c.busy {
		return nil, errBusy
	}
	list, err := sql.Parse(text)
	if err != nil {
		return nil, err
	}
	if len(list) != 1 {
		return c.script(ctx, list, args)
	}
	st := list[0]
	if done, err := c.control(ctx, st); done {
		return driver.RowsAffected(0), err
	}
	if !sql.Writes(st) {
		return c.count(ctx, text, args)
	}
	since, err := c.writing(ctx)
	if err != nil {
		return nil, err
	}
	done, err := c.writer.ExecContext(ctx, text, args)
	if err != nil {
		return nil, err
	}
	n, _ := done.RowsAffected() // pgx always knows
	return done, c.did(ctx, since, st.Statement, n, true)
}

// script runs the statements of one text, which are one transaction unless they say themselves what is one.
func (c *conn) script(ctx context.Context, list []sql.Statement, args []driver.NamedValue) (done driver.Result, err error) {
	if len(args) > 0 {
		return nil, sqlstate.New(sqlstate.Syntax, "parameters require a single statement, but this text has %d statements", len(list))
	}
	open, ends, writes := c.open(), false, false
	for _, st := range list {
		switch s := st.Statement.(type) {
		case *syntax.Begin:
			if writes && !open { // they would be of that transaction, and it begins at the server only now
				return nil, sqlstate.New(sqlstate.FeatureNotSupported, "in a text with BEGIN, all changes must come after the BEGIN")
			}
			open, ends = true, true
		case *syntax.Commit:
			open, ends = false, true
		case *syntax.Rollback:
			if s.To == "" {
				open, ends = false, true
			}
		default:
			if sql.Writes(st) {
				if ends && !open {
					return nil, sqlstate.New(sqlstate.FeatureNotSupported, "in a text with COMMIT or ROLLBACK, all changes must come before the COMMIT or ROLLBACK")
				}
				writes = true
			}
		}
	}
	done = driver.RowsAffected(0)
	var whole driver.Tx
	if writes && !ends && !c.open() {
		if whole, err = c.BeginTx(ctx, driver.TxOptions{}); err != nil {
			return nil, err
		}
	}
	for _, st := range list {
		if done, err = c.ExecContext(ctx, st.Text, nil); err != nil {
			if whole != nil {
				err = errors.Join(err, whole.Rollback())
			}
			return nil, err
		}
	}
	if whole != nil {
		err = whole.Commit()
	}
	return done, err
}

// count runs a query, and only says how many rows it has.
func (c *conn) count(ctx context.Context, text string, args []driver.NamedValue) (driver.Result, error) {
	rows, err := c.QueryContext(ctx, text, args)
	if err != nil {
		return nil, err
	}
	for n := int64(0); ; n++ {
		switch err := rows.Next(make([]driver.Value, len(rows.Columns()))); {
		case errors.Is(err, io.EOF):
			return driver.RowsAffected(n), rows.Close()
		case err != nil:
			return nil, errors.Join(err, rows.Close())
		}
	}
}

// writing makes ready for a change, and says which record it can be at the earliest.
func (c *conn) writing(ctx context.Context) (since uint64, err error) {
	if c.tx == nil && c.open() {
		return 0, sqlstate.New(sqlstate.ReadOnlyTransaction, "nothing can be changed in a read-only transaction")
	}
	known, _ := c.client.Checkpoint()
	return known.Size, c.dial(ctx)
}

// did notes a change in its transaction, or wants the proof of it.
func (c *conn) did(ctx context.Context, since uint64, st syntax.Statement, rows int64, all bool) error {
	if c.tx != nil {
		c.tx.changed = true
		return c.tx.changes.add(st, rows, all)
	}
	var one changes
	if err := one.add(st, rows, all); err != nil {
		return err
	}
	return c.kept(ctx, since, one)
}

// QueryContext implements [driver.QueryerContext].
func (c *conn) QueryContext(ctx context.Context, text string, args []driver.NamedValue) (driver.Rows, error) {
	if c.busy {
		return nil, errBusy
	}
	list, err := sql.Parse(text)
	if err != nil {
		return nil, err
	}
	if len(list) != 1 {
		return nil, sqlstate.New(sqlstate.Syntax, "a query must be a single statement, but this text has %d", len(list))
	}
	st := list[0]
	if done, err := c.control(ctx, st); done {
		return none{}, err
	}
	_, asks := st.Statement.(*syntax.Query)
	own, alone := ofSession(st.Statement)
	switch {
	case asks && own && !alone && c.writes != nil && (c.tx == nil || !c.tx.changed):
		return nil, sqlstate.New(sqlstate.FeatureNotSupported, "a query that uses locks or sequences runs on the server, so other data that it reads cannot be verified; call the lock or sequence functions in a separate statement")
	case sql.Writes(st):
		since, err := c.writing(ctx)
		if err != nil {
			return nil, err
		}
		rows, err := c.writer.QueryContext(ctx, text, args)
		if err != nil {
			return nil, err
		}
		return &changing{Rows: rows, conn: c, ctx: ctx, since: since, statement: st.Statement}, nil
	case asks && c.writes != nil && own && alone:
		if err := c.dial(ctx); err != nil {
			return nil, err
		}
		return c.writer.QueryContext(ctx, text, args)
	case c.tx != nil && c.tx.changed:
		return c.writer.QueryContext(ctx, text, args)
	case c.tx != nil && asks:
		if err := dropLocking(st.Statement); err != nil {
			return nil, err
		}
		// The server only notes that this was read, and takes the locks.
		if _, err := c.writer.Conn().Exec(ctx, text, values(args)...); err != nil {
			return nil, err
		}
	case !c.open():
		if err := c.client.Update(ctx); err != nil {
			return nil, err
		}
	}
	c.ledger.Context = ctx
	return c.ask(ctx, st, args)
}

// dropLocking removes the locking clauses of a query, because the server has run them on the same rows.
func dropLocking(query any) (err error) {
	syntax.Walk(query, func(x any) bool {
		if q, is := x.(*syntax.Query); is {
			if slices.ContainsFunc(q.Locks, func(l syntax.Locking) bool { return l.Wait != "" && l.Wait != "nowait" }) {
				err = sqlstate.New(sqlstate.FeatureNotSupported, "the rows that SKIP LOCKED leaves out cannot be verified; use it in the subquery of an UPDATE with RETURNING")
			}
			q.Locks = nil
		}
		return true
	})
	return err
}

// ofSession reports whether a query asks for what is the server's session's own, its locks and the numbers that it takes,
// and whether it does so alone: with no table, and no function that is about something else.
func ofSession(query any) (own, alone bool) {
	alone = true
	syntax.Walk(query, func(x any) bool {
		switch x := x.(type) {
		case *syntax.TableRef:
			alone = false
		case *syntax.Call:
			name := x.Name.Name
			if slices.Contains([]string{"nextval", "setval", "currval", "lastval"}, name) || strings.HasPrefix(name, "pg_advisory_") || strings.HasPrefix(name, "pg_try_advisory_") {
				own = true
				return false
			}
			around := name == "generate_series"
			for _, a := range x.Args {
				has, only := ofSession(a)
				around, alone = around || has, alone && only
				own = own || has
			}
			alone = alone && around
			return false
		}
		return true
	})
	return own, alone
}

func values(args []driver.NamedValue) (list []any) {
	for _, a := range args {
		list = append(list, a.Value)
	}
	return list
}

// none is what statements give that have no rows.
type none struct{}

func (none) Columns() []string         { return nil }
func (none) Close() error              { return nil }
func (none) Next([]driver.Value) error { return io.EOF }

// changing are rows of a statement that changes something: they end with the proof that it is in the log.
type changing struct {
	driver.Rows
	conn      *conn
	ctx       context.Context
	since     uint64
	statement syntax.Statement
	rows      int64
	end       error // io.EOF: all were read
}

// Next implements [driver.Rows].
func (r *changing) Next(dest []driver.Value) error {
	if r.end = r.Rows.Next(dest); r.end == nil {
		r.rows++
	}
	return r.end
}

// Close implements [driver.Rows].
func (r *changing) Close() error {
	if err := r.Rows.Close(); err != nil || r.end != nil && !errors.Is(r.end, io.EOF) {
		return err
	}
	if st, is := r.statement.(*syntax.Insert); is && len(r.Columns()) == 0 { // nobody has counted
		r.rows = max(given(st), 0)
	}
	return r.conn.did(r.ctx, r.since, r.statement, r.rows, r.end != nil)
}

// ask runs a statement over what is proven.
func (c *conn) ask(ctx context.Context, st sql.Statement, args []driver.NamedValue) (driver.Rows, error) {
	p, err := c.session.Prepare(st, nil)
	if err != nil {
		return nil, err
	}
	in, err := parameters(c.session, p, args)
	if err != nil {
		return nil, errors.Join(err, p.Close())
	}
	c.busy = true
	r := &rows{conn: c, prepared: p, codecs: pgtype.NewMap()}
	r.next, r.stop = iter.Pull2(func(yield func([]driver.Value, error) bool) {
		enough := errors.New("the caller stopped reading rows")
		_, err := p.Run(ctx, in, func(row []any) error {
			out, err := r.values(row)
			if err == nil && !yield(out, nil) {
				err = enough
			}
			return err
		})
		if err != nil && !errors.Is(err, enough) {
			yield(nil, err)
		}
	})
	return r, nil
}

// parameters makes values of the types that a statement wants, as pgx would for a server.
func parameters(s *sql.Session, p *sql.Prepared, args []driver.NamedValue) ([]any, error) {
	kinds := p.Params()
	if len(args) != len(kinds) {
		return nil, fmt.Errorf("sqldriver: the statement has %d parameters, but %d were given", len(kinds), len(args))
	}
	m := pgtype.NewMap()
	out := make([]any, len(args))
	for i, a := range args {
		text, err := m.Encode(kinds[i].OID(), pgtype.TextFormatCode, a.Value, nil)
		if err == nil && text != nil {
			out[i], err = s.ParseValue(kinds[i], string(text))
		}
		if err != nil {
			return nil, fmt.Errorf("sqldriver: parameter $%d: %w", i+1, err)
		}
	}
	return out, nil
}

// rows are an answer that is made while it is read.
type rows struct {
	conn     *conn
	prepared *sql.Prepared
	codecs   *pgtype.Map
	next     func() ([]driver.Value, error, bool)
	stop     func()
}

// values are a row as programs take it.
func (r *rows) values(row []any) ([]driver.Value, error) {
	out := make([]driver.Value, len(row))
	for i, c := range r.prepared.Columns() {
		if row[i] == nil {
			continue
		}
		text := r.conn.session.FormatISO(c.Type, row[i])
		out[i] = text
		if t, ok := r.codecs.TypeForOID(c.Type.OID()); ok {
			var err error
			if out[i], err = t.Codec.DecodeDatabaseSQLValue(r.codecs, t.OID, pgtype.TextFormatCode, []byte(text)); err != nil {
				return nil, fmt.Errorf("sqldriver: column %q: %w", c.Name, err)
			}
		}
	}
	return out, nil
}

// Columns implements [driver.Rows].
func (r *rows) Columns() (names []string) {
	for _, c := range r.prepared.Columns() {
		names = append(names, c.Name)
	}
	return names
}

// ColumnTypeDatabaseTypeName implements [driver.RowsColumnTypeDatabaseTypeName].
func (r *rows) ColumnTypeDatabaseTypeName(i int) string {
	oid := r.prepared.Columns()[i].Type.OID()
	if t, ok := r.codecs.TypeForOID(oid); ok {
		return strings.ToUpper(t.Name)
	}
	return strconv.FormatUint(uint64(oid), 10)
}

// Next implements [driver.Rows].
func (r *rows) Next(dest []driver.Value) error {
	row, err, more := r.next()
	if err != nil {
		return err
	}
	if !more {
		return io.EOF
	}
	copy(dest, row)
	return nil
}

// Close implements [driver.Rows].
func (r *rows) Close() error {
	r.stop()
	r.conn.busy = false
	return r.prepared.Close()
}

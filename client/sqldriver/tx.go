package sqldriver

import (
	"context"
	databasesql "database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"graven/internal/client"
	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
	"graven/internal/util/timex"
)

// tx is a transaction that may write. It is one of the server, and the session here reads at its position.
type tx struct {
	there    pgx.Tx
	conn     *conn
	ctx      context.Context
	position uint64
	began    time.Time

	state
	savepoints []savepoint
}

// state is what a savepoint brings back.
type state struct {
	changed bool    // rows are what the server says: nobody can prove what is not committed
	changes changes // what the record has to show
}

type savepoint struct {
	name string
	state
}

// Begin implements [driver.Conn].
func (c *conn) Begin() (driver.Tx, error) { return c.BeginTx(context.Background(), driver.TxOptions{}) }

// BeginTx implements [driver.ConnBeginTx]. It refuses the levels at which statements see newer commits. All others are
// serializable.
func (c *conn) BeginTx(ctx context.Context, o driver.TxOptions) (driver.Tx, error) {
	if c.open() {
		return nil, errOpen
	}
	if err := checkLevel(databasesql.IsolationLevel(o.Isolation).String()); err != nil {
		return nil, err
	}
	if o.ReadOnly || c.session.Setting("graven.as_of") != "" { // in the past there is nothing to write
		if err := c.client.Update(ctx); err != nil {
			return nil, err
		}
		return reading{c}, c.here(ctx, "BEGIN READ ONLY")
	}
	t, err := c.begin(ctx)
	if err != nil {
		return nil, err
	}
	c.tx = t
	return t, nil
}

// checkLevel refuses an isolation level at which a transaction has no single position.
func checkLevel(level string) error {
	if level = strings.ToUpper(level); level != "READ COMMITTED" && level != "READ UNCOMMITTED" {
		return nil
	}
	return sqlstate.New(sqlstate.FeatureNotSupported, "a verified transaction reads one position, so it cannot be %s; ask for SERIALIZABLE", level)
}

var errOpen = sqlstate.New(sqlstate.ActiveTransaction, "there is already a transaction in progress")

// begin begins a transaction of the server. It has to see all that this client has: another replica may be a little
// behind, and gets some time.
func (c *conn) begin(ctx context.Context) (*tx, error) {
	known, _ := c.client.Checkpoint()
	if err := c.dial(ctx); err != nil {
		return nil, err
	}
	const most = 300 * time.Millisecond
	for wait := 5 * time.Millisecond; ; wait *= 2 {
		there, err := c.writer.Conn().BeginTx(ctx, pgx.TxOptions{IsoLevel: pgx.Serializable}) // proofs need one position
		if err != nil {
			if pgconn.SafeToRetry(err) {
				return nil, driver.ErrBadConn
			}
			return nil, err
		}
		t := &tx{there: there, conn: c, ctx: ctx}
		if err = t.where(ctx); err == nil && t.position+1 >= known.Size {
			if err = c.reach(ctx, t.position); err == nil {
				return t, nil
			}
		}
		if err == nil && wait > most {
			err = fmt.Errorf("%w: the transaction begins at record %d, but this client knows of %d records", client.ErrLie, t.position, known.Size)
		}
		if err := errors.Join(err, t.Rollback()); err != nil {
			return nil, err
		}
		if err := timex.Sleep(ctx, wait); err != nil {
			return nil, err
		}
	}
}

// where asks which record is the newest that the transaction sees, and what time it is there.
func (t *tx) where(ctx context.Context) error {
	said, err := t.conn.writer.Conn().PgConn().Exec(ctx, "SHOW graven.position; SELECT now()").ReadAll()
	if err != nil {
		return err
	}
	var text []string
	for _, r := range said {
		if len(r.Rows) == 1 && len(r.Rows[0]) == 1 {
			text = append(text, string(r.Rows[0][0]))
		}
	}
	if len(text) != 2 {
		return fmt.Errorf("%w: the server did not report the transaction's position and time", client.ErrLie)
	}
	if t.position, err = strconv.ParseUint(text[0], 10, 64); err != nil || t.position == 0 {
		return fmt.Errorf("%w: the server reports the transaction's position as %q", client.ErrLie, text[0])
	}
	now, err := types.Parse(types.Of(types.TimestampTZ), text[1])
	if err != nil {
		return fmt.Errorf("%w: the server reports the transaction's time as %q", client.ErrLie, text[1])
	}
	t.began = types.Time(now.(int64))
	const most = 5 * time.Minute // clocks differ; but rows that are asked for by now() must not be those of another year
	if off := time.Since(t.began).Abs(); off > most {
		return fmt.Errorf("%w: the transaction has the time %s, which differs from the local clock by %v", client.ErrLie, text[1], off.Round(time.Second))
	}
	return nil
}

// reach lets the session here see what a transaction of the server sees.
func (c *conn) reach(ctx context.Context, seq uint64) error {
	if known, _ := c.client.Checkpoint(); known.Size <= seq {
		if err := c.client.Update(ctx); err != nil {
			return err
		}
		if known, _ = c.client.Checkpoint(); known.Size <= seq {
			return fmt.Errorf("%w: the transaction is at record %d, but the log has %d records", client.ErrLie, seq, known.Size)
		}
	}
	c.ledger.Pinned = seq
	return nil
}

// Commit implements [driver.Tx].
func (t *tx) Commit() error { return t.commit(t.ctx) }

func (t *tx) commit(ctx context.Context) error {
	t.end()
	if err := t.there.Commit(ctx); err != nil {
		return err
	}
	return t.conn.kept(ctx, t.position+1, t.changes)
}

// Rollback implements [driver.Tx]. It is done also if the context of the transaction has ended, which may be why.
func (t *tx) Rollback() error {
	t.end()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(t.ctx), 5*time.Second)
	defer cancel()
	return t.there.Rollback(ctx)
}

func (t *tx) end() { t.conn.tx, t.conn.byHand, t.conn.ledger.Pinned = nil, false, 0 }

// mark follows what the statement does to savepoints: it sets one, drops one, or returns the changes to one.
func (t *tx) mark(st syntax.Statement) {
	find := func(name string) int {
		for i := len(t.savepoints) - 1; i >= 0; i-- {
			if t.savepoints[i].name == name {
				return i
			}
		}
		return 0 // the server has found it
	}
	switch st := st.(type) {
	case *syntax.Savepoint:
		t.savepoints = append(t.savepoints, savepoint{st.Name, state{t.changed, t.changes.clone()}})
	case *syntax.Release:
		t.savepoints = t.savepoints[:find(st.Name)]
	case *syntax.Rollback:
		i := find(st.To)
		t.state = state{t.savepoints[i].changed, t.savepoints[i].changes.clone()}
		t.savepoints = t.savepoints[:i+1]
	}
}

// reading is a transaction that only reads.
type reading struct{ conn *conn }

func (r reading) Commit() error   { return r.end("COMMIT") }
func (r reading) Rollback() error { return r.end("ROLLBACK") }

func (r reading) end(how string) error {
	r.conn.byHand = false
	return r.conn.here(context.Background(), how)
}

// control runs what is about the connection itself, and not its tables: transactions and settings. They hold on both
// sides. false: it is another statement.
func (c *conn) control(ctx context.Context, st sql.Statement) (done bool, err error) {
	chained := sqlstate.New(sqlstate.FeatureNotSupported, "AND CHAIN is not supported; begin the next transaction separately")
	switch s := st.Statement.(type) {
	case *syntax.Begin:
		if err := checkLevel(s.Isolation); err != nil {
			return true, err
		}
		_, err := c.BeginTx(ctx, driver.TxOptions{ReadOnly: s.Access == "read only" || c.writes == nil})
		if err == nil {
			c.byHand = true
		}
		return true, err
	case *syntax.Commit:
		if s.Chain {
			return true, chained
		}
		return true, c.finish(ctx, true)
	case *syntax.Rollback:
		if s.Chain {
			return true, chained
		}
		if s.To == "" {
			return true, c.finish(ctx, false)
		}
		return true, c.savepoint(ctx, st)
	case *syntax.Savepoint, *syntax.Release:
		return true, c.savepoint(ctx, st)
	case *syntax.Set:
		level := s.Isolation
		if s.Name == "transaction_isolation" || s.Name == "default_transaction_isolation" {
			level = s.Value
		}
		if err := checkLevel(level); err != nil {
			return true, err
		}
		if c.writer != nil {
			if _, err := c.writer.Conn().Exec(ctx, st.Text); err != nil {
				return true, err
			}
		}
		if s.Name == "graven.as_of" && !c.open() {
			if err := c.client.Update(ctx); err != nil {
				return true, err
			}
		}
		err := c.here(ctx, st.Text)
		switch {
		case err != nil || s.Local || s.Name == "transaction":
		case s.Name == "all":
			clear(c.settings)
		default:
			c.settings[s.Name] = st.Text
		}
		return true, err
	case *syntax.Chore, *syntax.SetConstraints:
		if c.tx != nil {
			_, err := c.writer.Conn().Exec(ctx, st.Text)
			return true, err
		}
		return true, c.here(ctx, st.Text)
	case *syntax.Discard:
		if c.open() {
			return true, errOpen
		}
		if s.What == "all" { // the next writer has the usual settings
			clear(c.settings)
			err = c.hangUp()
		}
		return true, errors.Join(err, c.here(ctx, st.Text))
	case *syntax.Prepare, *syntax.Execute: // nobody would know what is to be in the log
		return true, sqlstate.New(sqlstate.FeatureNotSupported, "%s in SQL is not supported; use Prepare of database/sql", strings.ToUpper(strings.Fields(st.Text)[0]))
	case *syntax.Deallocate:
		return true, nil
	}
	return false, nil
}

// finish ends a transaction that was begun in SQL.
func (c *conn) finish(ctx context.Context, commit bool) error {
	switch {
	case !c.open(): // PostgreSQL warns; but here whoever spoke to a pool may have had another connection for his BEGIN
		return sqlstate.New(sqlstate.NoTransaction, "there is no transaction in progress on this connection; begin it with BeginTx, or use one Conn for the entire transaction")
	case !c.byHand:
		return sqlstate.New(sqlstate.ActiveTransaction, "this transaction was started with BeginTx; end it with Commit or Rollback")
	case c.tx != nil && commit:
		return c.tx.commit(ctx)
	case c.tx != nil:
		return c.tx.Rollback()
	case commit:
		return reading{c}.Commit()
	}
	return reading{c}.Rollback()
}

// savepoint runs a statement about savepoints where the transaction is.
func (c *conn) savepoint(ctx context.Context, st sql.Statement) error {
	if c.tx == nil {
		return c.here(ctx, st.Text)
	}
	_, err := c.writer.Conn().Exec(ctx, st.Text)
	if err == nil {
		c.tx.mark(st.Statement)
	}
	return err
}

// here runs a statement of the session here that has no rows.
func (c *conn) here(ctx context.Context, text string) error {
	list, err := sql.Parse(text)
	if err != nil {
		return err
	}
	c.ledger.Context = ctx
	p, err := c.session.Prepare(list[0], nil)
	if err != nil {
		return err
	}
	defer p.Close()
	_, err = p.Run(ctx, nil, func([]any) error { return nil })
	return err
}

package sql

import (
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/sql/bind"
	"graven/internal/sql/builtin"
	"graven/internal/sql/pgfmt"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// portal is a cursor: a query of a transaction whose rows come when they are asked for. Its session is its own, and so
// is what it reads: the transaction as it was when the cursor was made. What it reads is noted as read by the transaction.
type portal struct {
	session   *Session
	query     *Prepared
	args      []any
	rows      [][]any // of a query that locks them
	next      func() ([]any, error, bool)
	stop      func()
	cancel    context.CancelFunc
	ended     bool // there are no more rows
	failed    error
	savepoint int    // how many there were when it was made; outlived: its transaction has committed
	hold      bool   // it was declared WITH HOLD
	erasure   uint64 // the record of the last shred or disposal that it has noticed
}

// outlived is the savepoint of a cursor that no rollback closes.
const outlived = -1

// maxCursors bounds how many a session has: each has an engine of its own.
const maxCursors = 20

// errClosed ends a query whose rows nobody wants any more.
var errClosed = errors.New("the cursor is closed")

// declare makes a cursor. kinds are the types of its parameters.
func (s *Session) declare(st *syntax.Declare, kinds []types.Type, args []any) error {
	switch {
	case s.txn == nil && !st.Hold:
		return sqlstate.New(sqlstate.NoTransaction, "DECLARE CURSOR can only be used in transaction blocks")
	case s.cursors[st.Name] != nil:
		return sqlstate.New("42P03", "cursor %q already exists", st.Name)
	case st.Hold && st.Query.Statement.(*syntax.Query).Locks != nil:
		return sqlstate.New(sqlstate.FeatureNotSupported, "DECLARE CURSOR WITH HOLD ... FOR UPDATE is not supported")
	}
	if err := s.open(st.Name, st.Query, kinds, args); err != nil {
		return err
	}
	if s.cursors[st.Name].hold = st.Hold; s.txn == nil {
		s.holdCursors()
	}
	return nil
}

// open begins a query whose rows are to come when they are asked for.
func (s *Session) open(name string, query syntax.Parsed, kinds []types.Type, args []any) (err error) {
	if len(s.cursors) >= maxCursors {
		return sqlstate.New(sqlstate.LimitExceeded, "a session can have at most %d cursors", maxCursors)
	}
	now, err := s.reader(false)
	if err != nil {
		return err
	}
	own, err := s.db.Session(s.actor)
	if err != nil {
		return err
	}
	own.txn = &transaction{reader: now, began: s.began(), readOnly: true, level: s.level(), pinned: true}
	own.lockless, own.backend = true, s.self()
	own.temporaries.changes = s.temporaries.changes // the reader has the temporary tables
	own.configured, own.numbers, own.indirect, own.may = s.configured, s.numbers, s.indirect, s.may
	own.databaseAlias = s.databaseAlias
	c := &portal{session: own, args: args}
	if s.txn != nil {
		own.txn.catalog, c.savepoint = s.txn.catalog, len(s.txn.savepoints)
	}
	closeOwn := func() error {
		if own.txn.reader == now { // the transaction may still return to a savepoint
			own.txn = nil
		}
		return own.Close()
	}
	if c.query, err = own.PrepareContext(s.planning.context(), query, kinds); err != nil {
		return errors.Join(err, closeOwn())
	}
	if f := c.query.beside; f != "" {
		return errors.Join(sqlstate.New(sqlstate.FeatureNotSupported, "%s in a cursor is not supported", f), c.query.Close(), closeOwn())
	}
	if len(args) < len(c.query.Params()) {
		return errors.Join(sqlstate.New(sqlstate.UndefinedParameter, "there is no parameter $%d", len(args)+1), c.query.Close(), closeOwn())
	}
	if err := s.fix(c, query, kinds); err != nil {
		return errors.Join(err, c.query.Close(), closeOwn())
	}
	ctx, cancel := context.WithCancel(context.Background()) //nolint:gosec // close calls it
	c.cancel = cancel
	c.next, c.stop = iter.Pull2(func(yield func([]any, error) bool) {
		if c.query.forRows {
			for i := 0; i < len(c.rows) && yield(c.rows[i], nil); {
				i++
			}
			return
		}
		wanted := true
		_, err := c.query.Run(ctx, args, func(row []any) error {
			if wanted = yield(row, nil); !wanted {
				return errClosed
			}
			return nil
		})
		if wanted && err != nil {
			yield(nil, err)
		}
	})
	if s.cursors == nil {
		s.cursors = map[string]*portal{}
	}
	s.cursors[name] = c
	return nil
}

// fix takes the locks of a cursor's query for s, and fixes what the cursor reads. A query that locks rows runs at once.
func (s *Session) fix(c *portal, query syntax.Parsed, kinds []types.Type) error {
	if _, err := s.takeTableLocks(s.ctx, c.query.locks); err != nil {
		return err
	}
	r, err := s.reader(false)
	if err != nil {
		return err
	}
	if s.txn != nil {
		s.pin()
		c.session.txn.catalog = s.txn.catalog
	}
	c.session.txn.reader, _ = r.Frozen(r.View)
	if !c.query.forRows {
		return nil
	}
	p, err := s.Prepare(query, kinds)
	if err != nil {
		return err
	}
	_, err = p.Run(s.ctx, c.args, func(row []any) error {
		c.rows = append(c.rows, slices.Clone(row))
		return nil
	})
	return errors.Join(err, p.Close())
}

// ErrEnough ends a statement whose other rows are not wanted. It fails nothing.
var ErrEnough = errors.New("enough rows have been read")

// Streams reports whether the rows of a statement can come when they are asked for: it is a query in a transaction.
func (p *Prepared) Streams() bool {
	_, is := p.parsed.Statement.(*syntax.Query)
	return is && p.session.txn != nil && p.beside == "" && !p.forRows
}

// streamed is what a cursor of the protocol is called here: SQL has no such names.
func streamed(name string) string { return "\x00" + name }

// Stream begins to run a statement that streams, under a name. More gives its rows. It ends with the transaction.
func (p *Prepared) Stream(name string, args []any) error {
	p.session.EndStream(name)
	p.session.ctx = context.Background() // the statement has run, so the transaction has its locks
	return p.session.open(streamed(name), p.parsed, p.params, args)
}

// More gives the next rows of a stream; n below 0: all. It tells how many there were.
func (s *Session) More(ctx context.Context, name string, n int, give func(row []any) error) (int, error) {
	c, err := s.cursorNamed(streamed(name))
	if err != nil {
		return 0, sqlstate.New(sqlstate.NoCursor, "portal %q does not exist", name)
	}
	return s.advance(ctx, c, int64(n), give)
}

// EndStream lets go of a stream, if it is there.
func (s *Session) EndStream(name string) {
	if c, err := s.cursorNamed(streamed(name)); err == nil {
		c.close()
		delete(s.cursors, streamed(name))
	}
}

func (c *portal) close() {
	c.stop()
	c.cancel()
	_, _ = c.query.Close(), c.session.Close() // they have nothing to say that matters now
}

// Cursor tells the columns of a cursor; false: there is none of that name.
func (s *Session) Cursor(name string) (columns []Column, found bool) {
	if s.cursors[name] == nil {
		return nil, false
	}
	return s.cursors[name].query.Columns(), true
}

// Meant is the query that a statement stands for: that of the cursor which FETCH reads, or the one which EXECUTE runs. Empty:
// it says itself what it asks.
func (s *Session) Meant(st syntax.Statement) string {
	switch st := st.(type) {
	case *syntax.Fetch:
		if c, err := s.cursorNamed(st.Name); err == nil {
			return Asked(c.query.parsed.Text, c.query.params, c.args)
		}
	case *syntax.Execute:
		if p := s.statements[st.Name]; p != nil {
			return p.parsed.Text
		}
	}
	return ""
}

// Asked is the text of a statement with its parameters.
func Asked(text string, kinds []types.Type, args []any) string {
	for i, v := range args[:min(len(args), len(kinds))] {
		text += "\n$" + itoa(i+1) + " = "
		if v == nil {
			text += "NULL"
			continue
		}
		text += "'" + types.Format(kinds[i], v) + "'"
	}
	return text
}

// cursorNamed finds one, or says that there is none.
func (s *Session) cursorNamed(name string) (*portal, error) {
	if s.cursors[name] == nil {
		return nil, sqlstate.New(sqlstate.NoCursor, "cursor %q does not exist", name)
	}
	return s.cursors[name], nil
}

// fetch gives the next rows of a cursor.
func (s *Session) fetch(ctx context.Context, st *syntax.Fetch, give func(row []any) error) (string, error) {
	c, err := s.cursorNamed(st.Name)
	if err != nil {
		return "", err
	}
	if st.Move {
		give = func([]any) error { return nil }
	}
	n, err := s.advance(ctx, c, st.N, give)
	return map[bool]string{true: "MOVE ", false: "FETCH "}[st.Move] + itoa(n), err
}

// advance gives the next most rows of a cursor, or below 0 all.
func (s *Session) advance(ctx context.Context, c *portal, most int64, give func(row []any) error) (n int, err error) {
	defer context.AfterFunc(ctx, c.cancel)() // this statement's end is that of the query
	c.session.Notify = s.Notify
	c.noticeErasures()
	defer func() { c.session.tellErased(); c.session.Notify = nil }()
	for ; int64(n) != most && !c.ended; n++ {
		row, err, more := c.next()
		if c.failed == nil {
			c.failed = err
		}
		if c.failed != nil {
			return n, c.failed
		}
		if !more {
			c.ended = true
			break
		}
		if err := give(row); err != nil {
			return n, err
		}
	}
	return n, nil
}

// noticeErasures keeps the joins of a cursor from returning rows that they hashed before an erasure.
func (c *portal) noticeErasures() {
	if len(c.query.decrypts) == 0 {
		return
	}
	now := c.session.db.view()
	last, err := now.In(record.SpaceSystem).Get([]byte(retain.ErasureKey))
	if err != nil && !errors.Is(err, base.ErrNotFound) { // any record may be one
		last.Seq = now.Seq()
	}
	if last.Seq != c.erasure {
		c.erasure = last.Seq
		c.session.joinSpace.Epoch++
	}
}

// closeCursors closes those that were made behind so many savepoints.
func (s *Session) closeCursors(behind int) {
	for name, c := range s.cursors {
		if c.savepoint > behind {
			c.close()
			delete(s.cursors, name)
		}
	}
}

// HasCursors reports whether the session has an open cursor, which reads with the rights that it was declared with.
func (s *Session) HasCursors() bool { return len(s.cursors) > 0 }

// holdCursors keeps the cursors WITH HOLD of a transaction that has committed. Their rows need not be stored,
// because the position that they read never changes.
func (s *Session) holdCursors() {
	for _, c := range s.cursors {
		if c.hold {
			c.savepoint, c.session.txn.reader.Watched = outlived, false
		}
	}
}

// closeCursor is CLOSE.
func (s *Session) closeCursor(name string) (string, error) {
	if name == "" {
		s.closeCursors(outlived - 1)
		return "CLOSE CURSOR ALL", nil
	}
	c, err := s.cursorNamed(name)
	if err != nil {
		return "", err
	}
	c.close()
	delete(s.cursors, name)
	return "CLOSE CURSOR", nil
}

// Statements with names, by PREPARE, are kept for a session up to so many, and so many bytes of their texts.
const (
	maxNamed     = 1000
	maxNamedText = 16 << 20
)

// Named is a statement that PREPARE has named; nil: there is none.
func (s *Session) Named(name string) syntax.Statement {
	if p := s.statements[name]; p != nil {
		return p.parsed.Statement
	}
	return nil
}

func (s *Session) name(st *syntax.Prepare) error {
	if s.statements[st.Name] != nil {
		return sqlstate.New("42P05", "prepared statement %q already exists", st.Name)
	}
	switch st.Of.Statement.(type) {
	case *syntax.Query, *syntax.Insert, *syntax.Update, *syntax.Delete, *syntax.Chain:
	default:
		return sqlstate.New(sqlstate.Syntax, "PREPARE supports only SELECT, VALUES, INSERT, UPDATE and DELETE")
	}
	size := len(st.Of.Text)
	for _, p := range s.statements {
		size += len(p.parsed.Text)
	}
	if len(s.statements) >= maxNamed || size > maxNamedText {
		return sqlstate.New(sqlstate.LimitExceeded, "a session can have at most %d prepared statements, with %d bytes in total", maxNamed, maxNamedText)
	}
	c, err := s.catalogNow()
	if err != nil {
		return err
	}
	given := make([]types.Type, len(st.Types))
	for i, t := range st.Types {
		if t, _, err = s.userType(c, t); err != nil {
			return err
		}
		given[i] = t.Plain() // as in PostgreSQL, a parameter has no length or precision
		if t.Kind == types.Padded {
			given[i] = pgfmt.SelfPadded(t)
		}
	}
	p, err := s.Prepare(st.Of, given)
	if err != nil {
		return err
	}
	p.declared = st.Types
	if s.statements == nil {
		s.statements = map[string]*Prepared{}
	}
	s.statements[st.Name] = p
	return nil
}

// execute runs a statement that has a name.
func (s *Session) execute(ctx context.Context, st *syntax.Execute, text string, give func(row []any) error) (string, error) {
	p := s.statements[st.Name]
	if p == nil {
		return "", sqlstate.New(sqlstate.NoStatement, "prepared statement %q does not exist", st.Name).From(sqlstate.StatementMissing)
	}
	if len(st.Args) != len(p.Params()) {
		return "", sqlstate.New(sqlstate.Syntax, "wrong number of parameters for prepared statement %q: expected %d, got %d", st.Name, len(p.Params()), len(st.Args))
	}
	c, err := s.catalogNow()
	if err != nil {
		return "", err
	}
	b := s.planner(c, text)
	args, params := make([]any, len(st.Args)), p.Params()
	for i, x := range st.Args {
		n, err := b.Expr(x, &bind.Scope{NoAggs: "EXECUTE parameters", NoWindows: "EXECUTE parameters"})
		if err == nil && i < len(p.declared) && p.declared[i].Kind == types.Unresolved {
			n, err = b.Cast(n, p.declared[i], builtin.Assigned) // it checks the constraints of a domain
		}
		if to := params[i]; err == nil && to.Kind == types.Padded { // unlike a column, it may drop trailing spaces
			n, err = b.Cast(n, pgfmt.SelfPadded(to), builtin.Assigned)
		}
		if err == nil {
			n, err = b.Cast(n, params[i], builtin.Assigned)
		}
		if err == nil && !n.Settled() {
			err = sqlstate.New(sqlstate.FeatureNotSupported, "a subquery as a parameter of EXECUTE is not supported")
		}
		if err == nil {
			args[i], err = n.Eval(b.Env, nil)
		}
		if err != nil {
			return "", err
		}
	}
	return p.Run(ctx, args, give)
}

// deallocate forgets a statement that has a name; empty: all.
func (s *Session) deallocate(name string) (string, error) {
	if name == "" {
		s.forgetStatements()
		return "DEALLOCATE ALL", nil
	}
	p := s.statements[name]
	if p == nil {
		return "", sqlstate.New(sqlstate.NoStatement, "prepared statement %q does not exist", name).From(sqlstate.StatementMissing)
	}
	delete(s.statements, name)
	return "DEALLOCATE", p.Close()
}

func (s *Session) forgetStatements() {
	for name, p := range s.statements {
		_ = p.Close()
		delete(s.statements, name)
	}
}

// portal runs the statements about cursors and prepared statements. false: it is another one.
func (p *Prepared) portal(ctx context.Context, args []any, give func(row []any) error) (tag string, done bool, err error) {
	s := p.session
	switch st := p.parsed.Statement.(type) {
	case *syntax.Declare:
		return "DECLARE CURSOR", true, s.declare(st, p.params, args)
	case *syntax.Fetch:
		tag, err = s.fetch(ctx, st, give)
	case *syntax.Close:
		tag, err = s.closeCursor(st.Name)
	case *syntax.Prepare:
		return "PREPARE", true, s.name(st)
	case *syntax.Execute:
		tag, err = s.execute(ctx, st, p.parsed.Text, give)
	case *syntax.Deallocate:
		tag, err = s.deallocate(st.Name)
	case *syntax.CreateIndex:
		return "", st.Concurrently && s.txn != nil, alone("CREATE")
	case *syntax.Drop:
		return "", st.Concurrently && s.txn != nil, alone("DROP")
	default:
		return "", false, nil
	}
	return tag, true, err
}

func alone(verb string) error {
	return sqlstate.New(sqlstate.ActiveTransaction, "%s INDEX CONCURRENTLY cannot run inside a transaction block", verb)
}

// preparePortal finds what they take and give.
func (p *Prepared) preparePortal() error {
	s := p.session
	switch st := p.parsed.Statement.(type) {
	case *syntax.Declare:
		q, err := s.Prepare(st.Query, p.given)
		if err != nil {
			return err
		}
		p.params = slices.Clone(q.Params())
		return q.Close()
	case *syntax.Fetch:
		c, err := s.cursorNamed(st.Name)
		if err == nil && !st.Move {
			p.columns = c.query.Columns()
		}
		return err
	case *syntax.Execute:
		if q := s.statements[st.Name]; q != nil {
			p.columns = q.Columns()
		}
	}
	return nil
}

func cursorRows(s *Session) (rows [][]any) {
	for _, name := range slices.Sorted(maps.Keys(s.cursors)) {
		if c := s.cursors[name]; !strings.HasPrefix(name, streamed("")) {
			rows = append(rows, []any{name, c.query.parsed.Text, c.hold, false, false, types.Moment(c.query.created)})
		}
	}
	return rows
}

func preparedRows(s *Session) (rows [][]any) {
	add := func(statements map[string]*Prepared, fromSQL bool) {
		for _, name := range slices.Sorted(maps.Keys(statements)) {
			p, kinds := statements[name], []any{}
			for _, t := range p.params {
				kinds = append(kinds, t.String())
			}
			rows = append(rows, []any{name, p.parsed.Text, types.Moment(p.created), kinds, fromSQL, p.runs, int64(0)})
		}
	}
	add(s.statements, true)
	if ofProtocol := s.self().Statements; ofProtocol != nil {
		add(ofProtocol(), false)
	}
	return rows
}

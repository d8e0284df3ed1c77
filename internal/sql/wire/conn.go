package wire

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
)

// conn is a client's connection.
type conn struct {
	server *Server
	raw    net.Conn
	in     *bufio.Reader
	early  *early // what it reads from
	out    *outlet
	secure bool
	tunnel *tunnel // nil unless it came through ServeTunnel
	secret []byte  // it and the process ID end a statement from outside

	forwarded *sql.Origin // what a forwarding server says of the client, or nil
	alias     string      // the name by which the client has asked a forwarding server for the database

	ctx      context.Context
	session  *sql.Session
	reads    func(ctx context.Context, purpose string) error
	expired  func() error // see expiry
	onIdle   func()       // see [Guest.Idle]
	unbind   func()       // nil until the client has logged in
	prepared map[string]*prepared
	portals  map[string]*portal
	query    func() string            // the text of what runs, or ran last
	purpose  purpose                  // of the answers that have not been sent yet
	next     pgproto3.FrontendMessage // read ahead; nil: nothing
	kept     int                      // bytes of what prepared statements and portals keep, about
	counted  int                      // of them: what the server has counted
	waiting  int                      // bytes of rows that were not sent yet
	lost     bool                     // nothing more can be read
	skipping bool                     // an error has come: nothing counts until a Sync

	pace  func(ctx context.Context) error  // see Guest.Pace
	ended func(began time.Time, err error) // see Guest.Ended
	began time.Time                        // of the running statement; zero if there is none

	reported  reported // the settings as the client last heard them
	idle      bool     // ReadyForQuery was sent, and no message has come since
	dismissed bool     // a statement has failed with the fatal error that the credential has expired

	user *user // set when he has said who he is
	held int   // guarded by server.mu: bytes that are counted for him

	mu   sync.Mutex
	stop context.CancelFunc // guarded by mu: of the statement that runs; nil: none does

	active   bool // guarded by mu: pg_stat_activity shows a query as running
	canceled bool // guarded by mu: pg_cancel_backend was called for that query
}

// prepared is a statement with a name.
type prepared struct {
	*sql.Prepared // nil: it is empty
	statement     syntax.Parsed
	size          int  // of what it keeps, about
	users         int  // its name, and the portals that run it
	told          bool // the client knows its columns, so they must not change
}

// portal is a statement with its parameters, and what is left of its rows.
type portal struct {
	of        *prepared
	args      []any
	formats   []int16
	ran       bool
	describes bool     // the answer to a Describe waits until the portal runs
	streams   bool     // the session gives the rows when they are asked for
	rows      [][]byte // rows that were not asked for yet, each as its message
	tag       string
	size      int // of args and rows
}

func lower(s string) string { return strings.ToLower(s) }

// interrupt ends the statement that runs.
func (c *conn) interrupt() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stop != nil {
		c.stop()
	}
}

// running makes the context of a statement, when its user's rate allows one.
func (c *conn) running() (context.Context, func()) {
	ctx, stop, end := c.interruptible()
	c.turn(ctx, stop)
	return ctx, end
}

// interruptible makes a context that ends when the time is up, or the client cancels or hangs up.
func (c *conn) interruptible() (ctx context.Context, stop, end func()) {
	ctx, stop = context.WithTimeout(c.ctx, cmp.Or(c.session.Timeout(), c.server.opts.Timeout, forever))
	release, unwatch := c.cancellable(stop), c.watched(stop, maxMessage)
	return ctx, stop, func() {
		unwatch()
		release()
	}
}

// forever is the time limit of a statement that has none.
const forever time.Duration = 1<<63 - 1

// cancellable lets a cancel request call stop, until end is called. end calls stop too.
func (c *conn) cancellable(stop func()) (end func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stop = stop; c.canceled {
		stop()
	}
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.stop = nil
		stop()
	}
}

// serve talks to the client until he goes, or there is nothing more to say.
func (c *conn) serve(ctx context.Context) {
	defer func() {
		if r := recover(); r != nil {
			c.server.opts.Logger.Error("a connection was closed after a panic", "reason", r, "stack", string(debug.Stack()))
		}
		c.closeSession()
		if c.unbind != nil {
			c.unbind()
		}
	}()
	var end context.CancelFunc
	c.ctx, end = context.WithCancel(ctx)
	defer end()
	c.prepared, c.portals = map[string]*prepared{}, map[string]*portal{}
	c.hear()
	c.out = newOutlet(c.raw)
	_ = c.raw.SetDeadline(time.Now().Add(loginWithin))
	start, ok, err := c.greet()
	switch {
	case err != nil || !ok:
	case c.tunnel != nil:
		err = c.tunnel.login(c, start)
	case c.server.opts.Elsewhere != nil:
		err = c.forward(start)
	default:
		err = c.login(start)
	}
	if err != nil || !ok {
		c.end(err)
		return
	}
	_ = c.raw.SetDeadline(time.Time{})
	c.ready()
	for c.out.Flush() == nil && !c.lost {
		if err := c.awaitMessage(); err != nil {
			c.end(err)
			return
		}
		msg, err := c.receive()
		if err != nil {
			c.end(err)
			return
		}
		if !c.handle(msg) {
			return
		}
		c.report(nil)
	}
}

// closeSession rolls back the transaction and releases its locks. It may be called twice.
func (c *conn) closeSession() {
	c.closePortals()
	for name := range c.prepared {
		_ = c.forget(name)
	}
	if c.session != nil {
		_ = c.session.Close()
		c.session = nil
	}
}

// awaitMessage returns an error if an idle client stays silent for longer than its session's idle timeout.
// It leaves all other errors to receive.
func (c *conn) awaitMessage() error {
	idle := c.idle && c.next == nil
	if c.idle = false; !idle {
		return nil
	}
	limit, why := c.session.IdleLimit()
	if limit <= 0 {
		return nil
	}
	_ = c.raw.SetReadDeadline(time.Now().Add(limit))
	defer func() { _ = c.raw.SetReadDeadline(time.Time{}) }()
	if c.expiry() != nil {
		return nil
	}
	_, err := c.in.Peek(1)
	if late, ok := errors.AsType[net.Error](err); ok && late.Timeout() && c.expiry() == nil {
		return why
	}
	return nil
}

// end tells the client why nothing more comes, if he is to hear it.
func (c *conn) end(err error) {
	if err == nil || errors.Is(err, errGone) || errors.Is(err, io.EOF) || errors.As(err, new(net.Error)) {
		return
	}
	_ = c.raw.SetDeadline(time.Now().Add(time.Second))
	c.fail(err, "FATAL")
	if c.out.Flush() == nil { // what he still sends would take the message from him
		c.closeSession()
		_, _ = io.CopyN(io.Discard, c.in, maxMessage)
	}
}

// ready says that the next message may come.
func (c *conn) ready() {
	if !c.dismissed {
		c.idle = true
		c.deactivate()
		c.reported.sendChanges(c)
		c.out.Send(&pgproto3.ReadyForQuery{TxStatus: c.session.Status()})
	}
}

// fail tells an error.
func (c *conn) fail(err error, severity string) {
	if errors.Is(err, errGone) || c.dismissed {
		return
	}
	if c.session != nil {
		err = c.session.Redact(err)
	}
	e := (*sqlstate.Error)(nil)
	if !errors.As(err, &e) {
		if e = sqlstate.New(sqlstate.Internal, "%v", err); errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
			e = sqlstate.New(sqlstate.Canceled, "canceling statement due to user request")
		}
	}
	// Other errors stay as they are: they may say that a commit's outcome is unknown.
	if interrupted := e.Code == sqlstate.Canceled || e.Code == sqlstate.InsufficientPrivilege || e.Code == sqlstate.BadAuthorization; interrupted && errors.As(c.expiry(), &e) {
		severity, c.dismissed = "FATAL", true
	}
	if c.report(e); e.Code == sqlstate.Internal && c.ended == nil {
		c.server.opts.Logger.Error("a statement failed with an internal error", "err", err)
	}
	said := response(severity, e)
	if c.session != nil && e.Table != "" {
		said.SchemaName, said.TableName = c.session.SplitName(e.Table)
	} else if c.session != nil && e.Domain != "" {
		said.SchemaName, said.DataTypeName = c.session.SplitName(e.Domain)
	}
	if c.tunnel != nil {
		said.UnknownFields = c.tunnel.errorFields(errors.Join(e, err))
	}
	c.out.Send(said)
}

// notify tells what is no error.
func (c *conn) notify(severity string, what *sqlstate.Error) {
	c.out.Send((*pgproto3.NoticeResponse)(response(severity, what)))
}

func response(severity string, e *sqlstate.Error) *pgproto3.ErrorResponse {
	return &pgproto3.ErrorResponse{
		Severity: severity, SeverityUnlocalized: severity, Code: e.Code, Message: e.Message, Detail: e.Detail, Hint: e.Hint, Where: e.Where, Position: int32(e.At),
		ColumnName: e.Column, ConstraintName: e.Constraint, Routine: e.Routine,
	}
}

// handle does what a message says; false: the client has gone.
func (c *conn) handle(msg pgproto3.FrontendMessage) bool {
	c.purpose = purposeOf(c.session) // the answers to the previous message have been sent
	switch m := msg.(type) {
	case *pgproto3.Terminate:
		return false
	case *pgproto3.Query:
		if err := c.simple(m.String); err != nil {
			c.session.Fail()
			c.fail(err, "ERROR")
		}
		if c.closePortal(""); c.session.Status() == 'I' {
			c.closePortals()
		}
		c.ready()
		return true
	case *pgproto3.FunctionCall:
		c.session.Fail()
		c.fail(sqlstate.New(sqlstate.FeatureNotSupported, "fast-path function calls are not supported; use SELECT"), "ERROR")
		c.ready()
		return true
	case *bad:
		if m.kind == 'Q' {
			c.session.Fail()
			c.fail(m.err, "ERROR")
			c.ready()
			return true
		}
	case *pgproto3.Sync:
		c.skipping = false
		if err := c.finish(); err != nil {
			c.fail(err, "ERROR")
		}
		if c.session.Status() == 'I' {
			c.closePortals()
		}
		c.ready()
		return true
	case *pgproto3.Flush:
		return true
	case *pgproto3.CopyData, *pgproto3.CopyDone, *pgproto3.CopyFail:
		return true // of a COPY that has failed
	}
	if c.skipping {
		return true
	}
	if err := c.extended(msg); err != nil {
		c.skipping = true
		c.session.Fail()
		c.fail(err, "ERROR")
	}
	return true
}

// finish ends what several statements without BEGIN were, if the client may still write.
func (c *conn) finish() error {
	if !c.session.Implicit() || !c.session.Writing() {
		return c.session.End(c.ctx)
	}
	err := c.may(&syntax.Commit{})
	if err != nil {
		c.session.Fail()
	}
	ctx, _, end := c.interruptible()
	defer end()
	return errors.Join(err, c.session.End(ctx))
}

// guard makes an error of a panic, so that it ends a statement and not the connection.
func guard(err *error) {
	if r := recover(); r != nil {
		*err = fmt.Errorf("panic: %v\n%s", r, debug.Stack())
	}
}

// asks notes the text of what is about to run: an error that comes before it does is about that text, too.
func (c *conn) asks(text string) {
	c.query = func() string { return text }
	c.activate(text)
}

// means adds the query that a statement stands for to the text of what runs; false: it says itself what it asks.
func (c *conn) means(st syntax.Statement) bool {
	switch st.(type) {
	case *syntax.Fetch, *syntax.Execute:
	default:
		return false
	}
	if c.out.tell != nil {
		said, meant := c.query, c.session.Meant(st)
		c.query = func() string { return said() + "\n" + meant }
	}
	return true
}

// simple runs the statements of one text. Several are one transaction, unless they say themselves what is one.
func (c *conn) simple(text string) (err error) {
	defer guard(&err)
	c.asks(text)
	list, err := sql.Parse(text)
	if err != nil {
		return err
	}
	if len(list) == 0 {
		c.out.Send(&pgproto3.EmptyQueryResponse{})
		return nil
	}
	done := false
	defer func() {
		if !done { // also if it was a panic
			c.session.Fail()
		}
		err = errors.Join(err, c.finish())
	}()
	parts := script{conn: c, list: list, told: c.out.told}
	for i, st := range list {
		if err := parts.start(i); err != nil {
			return err
		}
		if len(list) > 1 {
			if err := c.session.Begin(); err != nil {
				return err
			}
		}
		if err := c.among(list, st); err != nil {
			return err
		}
		c.adoptPurpose(st.Statement)
	}
	done = true
	return nil
}

// among runs a statement of a text. If it stands for a query, what it shows is told of with that, and what others show is not.
func (c *conn) among(list []syntax.Parsed, st syntax.Parsed) error {
	said := c.query
	if !c.means(st.Statement) || len(list) == 1 {
		return c.once(st)
	}
	meant := c.query
	c.query = said
	err := c.out.Flush()
	if c.query = meant; err == nil {
		err = c.once(st)
	}
	if err == nil { // an error is told of with it, too
		err = c.out.Flush()
		c.query = said
	}
	return err
}

// once prepares a statement and runs it.
func (c *conn) once(st syntax.Parsed) error {
	if cp, ok := st.Statement.(*syntax.Copy); ok {
		return c.copy(cp)
	}
	if err := c.may(st.Statement); err != nil {
		return err
	}
	if c.deallocate(st.Statement) {
		c.out.Send(&pgproto3.CommandComplete{CommandTag: []byte("DEALLOCATE")})
		return nil
	}
	p, err := c.prepare(st, nil)
	if err != nil {
		return err
	}
	defer p.Close()
	if len(p.Params()) > 0 {
		return sqlstate.New(sqlstate.UndefinedParameter, "there is no parameter $1")
	}
	ctx, end := c.running()
	defer end()
	describe := func(columns []sql.Column) { c.describe(columns, nil) }
	tag, err := p.RunDescribing(ctx, nil, describe, func(row []any) error { return c.give(&pgproto3.DataRow{Values: c.values(p.Columns(), nil, row)}) })
	if err != nil {
		return err
	}
	c.out.Send(&pgproto3.CommandComplete{CommandTag: []byte(tag)})
	return nil
}

// give sends a row, together with others.
func (c *conn) give(row *pgproto3.DataRow) error {
	c.out.Send(row)
	return c.sent(row.Values...)
}

// sent lets go of what waits to be sent, if it is much.
func (c *conn) sent(values ...[]byte) error {
	for _, v := range values {
		c.waiting += len(v) + 4
	}
	if c.waiting += 7; c.waiting < 64<<10 {
		return nil
	}
	c.waiting = 0
	return c.out.Flush()
}

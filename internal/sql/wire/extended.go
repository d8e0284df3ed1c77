package wire

import (
	"bytes"
	"errors"
	"strconv"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgproto3"

	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// extended does what a message of the extended protocol says.
func (c *conn) extended(msg pgproto3.FrontendMessage) (err error) {
	defer guard(&err)
	switch m := msg.(type) {
	case *pgproto3.Parse:
		return c.parse(m)
	case *pgproto3.Bind:
		return c.bind(m)
	case *pgproto3.Describe:
		if m.ObjectType != 'S' && m.ObjectType != 'P' {
			return sqlstate.New(sqlstate.ProtocolViolation, "invalid DESCRIBE message subtype %d", m.ObjectType)
		}
		return c.describeNamed(m)
	case *pgproto3.Execute:
		return c.execute(m.Portal, int(m.MaxRows))
	case *bad:
		return m.err
	case *pgproto3.Close:
		switch m.ObjectType {
		case 'S':
			err = c.forget(m.Name)
		case 'P':
			c.closePortal(m.Name)
		default:
			return sqlstate.New(sqlstate.ProtocolViolation, "invalid CLOSE message subtype %d", m.ObjectType)
		}
		c.out.Send(&pgproto3.CloseComplete{})
		return err
	}
	return sqlstate.New(sqlstate.ProtocolViolation, "unsupported message of type %T", msg)
}

// forget lets go of the name of a prepared statement. The portals that run it go on.
func (c *conn) forget(name string) error {
	p := c.prepared[name]
	if p == nil {
		return nil
	}
	delete(c.prepared, name)
	return c.release(p)
}

// deallocate forgets a statement that the protocol has named, for DEALLOCATE; false: it is not one of those alone.
func (c *conn) deallocate(st syntax.Statement) bool {
	d, is := st.(*syntax.Deallocate)
	if o, all := st.(*syntax.Discard); is && d.Name == "" || all && o.What == "all" {
		for name := range c.prepared {
			if name != "" {
				_ = c.forget(name)
			}
		}
		return false
	}
	if !is || c.prepared[d.Name] == nil {
		return false
	}
	_ = c.forget(d.Name)
	return true
}

// release closes a prepared statement if that was its last user.
func (c *conn) release(p *prepared) error {
	if p.users--; p.users > 0 {
		return nil
	}
	c.kept -= p.size
	if p.Prepared == nil {
		return nil
	}
	return p.Close()
}

func (c *conn) closePortal(name string) {
	if o := c.portals[name]; o != nil {
		if o.streams {
			c.session.EndStream(name)
		}
		c.kept -= o.size
		delete(c.portals, name)
		_ = c.release(o.of) // the engine has nothing to say there
	}
}

func (c *conn) closePortals() {
	for name := range c.portals {
		c.closePortal(name)
	}
}

// maxKept bounds what a client can have kept for him between two messages, in bytes. A prepared statement has a tree
// and a program: they take some times the memory of its text.
const (
	maxKept       = 256 << 20
	sizeOfProgram = 8 << 10
	sizePerByte   = 8
)

// keep counts what a prepared statement or a portal keeps.
func (c *conn) keep(size *int, more int) error {
	if c.kept > 0 && c.kept+more > maxKept { // a long one alone may be
		return sqlstate.New(sqlstate.OutOfMemory, "the prepared statements and portals of this connection would take more than %d bytes; close some", maxKept)
	}
	if err := c.count(c.kept + more); err != nil {
		return err
	}
	c.kept += more
	*size += more
	return nil
}

func (c *conn) parse(m *pgproto3.Parse) error {
	c.asks(m.Query)
	if c.prepared[m.Name] != nil && m.Name != "" {
		return sqlstate.New("42P05", "prepared statement %q already exists", m.Name)
	}
	list, err := sql.Parse(m.Query)
	if err != nil {
		return err
	}
	if len(list) > 1 {
		return sqlstate.New(sqlstate.Syntax, "cannot insert multiple commands into a prepared statement")
	}
	if err := c.forget(m.Name); err != nil {
		return err
	}
	p := &prepared{users: 1}
	if len(list) == 1 {
		p.statement = list[0]
		given := make([]types.Type, len(m.ParameterOIDs))
		for i, oid := range m.ParameterOIDs {
			if oid == 0 || oid == types.Of(types.Unknown).OID() {
				continue
			}
			t, ok := c.session.TypeByOID(oid)
			if !ok {
				return sqlstate.New(sqlstate.UndefinedObject, "parameter $%d has type OID %d, which this server does not support", i+1, oid)
			}
			given[i] = t
		}
		switch st := list[0].Statement; st.(type) {
		case *syntax.Commit, *syntax.Rollback: // checked when they run, where a refusal ends the transaction
		default:
			if err := c.may(st); err != nil {
				return err
			}
		}
		if p.Prepared, err = c.prepare(list[0], given); err != nil {
			return err
		}
	}
	if err := c.keep(&p.size, sizeOfProgram+sizePerByte*len(m.Query)); err != nil {
		if p.Prepared != nil {
			err = errors.Join(err, p.Close())
		}
		return err
	}
	c.prepared[m.Name] = p
	c.out.Send(&pgproto3.ParseComplete{})
	return nil
}

func (c *conn) bind(m *pgproto3.Bind) error {
	p := c.prepared[m.PreparedStatement]
	if p == nil {
		return sqlstate.New(sqlstate.NoStatement, "prepared statement %q does not exist", m.PreparedStatement).From(sqlstate.StatementMissing)
	}
	c.asks(p.statement.Text)
	if c.portals[m.DestinationPortal] != nil && m.DestinationPortal != "" {
		return sqlstate.New("42P03", "portal %q already exists", m.DestinationPortal)
	}
	o := &portal{of: p, formats: m.ResultFormatCodes}
	size := 64 * len(m.Parameters)
	if p.Prepared != nil {
		p.told = p.told || len(m.ResultFormatCodes) > 1 // it has a format for each column
		if err := c.revalidate(p); err != nil {
			return err
		}
		kinds := p.Params()
		if len(m.Parameters) != len(kinds) {
			return sqlstate.New(sqlstate.ProtocolViolation, "bind message supplies %d parameters, but prepared statement %q requires %d", len(m.Parameters), m.PreparedStatement, len(kinds))
		}
		if err := formatted("parameter formats", m.ParameterFormatCodes, "parameters", len(kinds)); err != nil {
			return err
		}
		if err := formatted("result formats", m.ResultFormatCodes, "columns", len(p.Columns())); err != nil {
			return err
		}
		for i, b := range m.Parameters {
			var v any
			var err error
			switch {
			case b == nil:
			case format(m.ParameterFormatCodes, i) == 1:
				v, err = types.ParseBinary(kinds[i], b)
			case bytes.IndexByte(b, 0) >= 0 || !utf8.Valid(b):
				err = sqlstate.New(sqlstate.BadBytes, "invalid byte sequence for encoding \"UTF8\" in parameter $%d", i+1)
			default:
				v, err = c.session.ParseValue(kinds[i], string(b))
			}
			if err != nil {
				return err
			}
			size += max(len(b), types.Size(v)) // 1e100000 takes 40 KiB
			if size > maxKept {
				return sqlstate.New(sqlstate.LimitExceeded, "the parameters would take more than %d bytes", maxKept)
			}
			o.args = append(o.args, v)
		}
	}
	c.closePortal(m.DestinationPortal)
	if err := c.keep(&o.size, size); err != nil {
		return err
	}
	p.users++
	c.portals[m.DestinationPortal] = o
	c.out.Send(&pgproto3.BindComplete{})
	return nil
}

// revalidate checks a statement again if a definition has changed.
func (c *conn) revalidate(p *prepared) error {
	if !p.Stale() {
		return nil
	}
	if err := c.may(p.statement.Statement); err != nil {
		return err
	}
	ctx, _, end := c.interruptible()
	defer end()
	if !p.told {
		return p.Refresh(ctx)
	}
	return p.Revalidate(ctx)
}

// formatted refuses formats that are not those of so many things: there are to be none, one for all, or one for each.
func formatted(formats string, list []int16, things string, n int) error {
	if len(list) > 1 && len(list) != n {
		return sqlstate.New(sqlstate.ProtocolViolation, "bind message has %d %s but %d %s", len(list), formats, n, things)
	}
	for _, f := range list {
		if f != 0 && f != 1 {
			return sqlstate.New(sqlstate.InvalidParameter, "unsupported format code: %d", f)
		}
	}
	return nil
}

func (c *conn) describeNamed(m *pgproto3.Describe) error {
	var p *prepared
	var formats []int16
	if m.ObjectType == 'S' {
		if p = c.prepared[m.Name]; p == nil {
			return sqlstate.New(sqlstate.NoStatement, "prepared statement %q does not exist", m.Name).From(sqlstate.StatementMissing)
		}
		d := &pgproto3.ParameterDescription{}
		if p.Prepared != nil {
			for _, t := range p.Params() {
				d.ParameterOIDs = append(d.ParameterOIDs, t.OID())
			}
		}
		c.out.Send(d)
	} else {
		o := c.portals[m.Name]
		if columns, found := c.session.Cursor(m.Name); o == nil && found {
			c.describe(columns, nil)
			return nil
		}
		if o == nil {
			return sqlstate.New(sqlstate.NoCursor, "portal %q does not exist", m.Name)
		}
		if later, err := c.describesLater(m.Name, o); later || err != nil {
			return err
		}
		p, formats = o.of, o.formats
	}
	p.told = true
	if p.Prepared == nil || !c.describe(p.Columns(), formats) {
		c.out.Send(&pgproto3.NoData{})
	}
	return nil
}

// describesLater postpones the description of a portal if the next message runs it. PostgreSQL waits for a migration
// when it parses a statement, but Graven when it runs one, so only then are the columns certain.
func (c *conn) describesLater(name string, o *portal) (bool, error) {
	if o.of.told || o.ran || o.of.Prepared == nil || o.of.Columns() == nil {
		return false, nil
	}
	msg, err := c.receive()
	if err != nil {
		return false, err
	}
	c.next = msg
	run, is := msg.(*pgproto3.Execute)
	o.describes = is && run.Portal == name
	return o.describes, nil
}

// execute runs a portal, or goes on with its rows. If more comes before the next Sync, all of that is one transaction.
func (c *conn) execute(name string, most int) (err error) {
	defer func() {
		if err != nil { // what has failed cannot go on
			c.closePortal(name)
		}
	}()
	o := c.portals[name]
	if o == nil {
		return sqlstate.New(sqlstate.NoCursor, "portal %q does not exist", name)
	}
	if o.of.Prepared == nil {
		c.out.Send(&pgproto3.EmptyQueryResponse{})
		return nil
	}
	c.query = o.asked()
	c.activate(o.of.statement.Text)
	c.means(o.of.statement.Statement)
	if _, ok := o.of.statement.Statement.(*syntax.Copy); ok {
		return sqlstate.New(sqlstate.FeatureNotSupported, "COPY in the extended protocol is not supported")
	}
	if !o.ran {
		if err := c.join(); err != nil {
			return err
		}
		if most > 0 && returning(o.of.statement, o.of.Prepared) {
			if err := c.session.Begin(); err != nil {
				return err
			}
		}
	}
	if err := c.may(o.of.statement.Statement); err != nil { // now: the next message may have been long in coming
		return err
	}
	if !o.ran {
		err := c.run(o, most)
		if errors.Is(err, sql.ErrEnough) {
			c.kept, o.size, o.rows = c.kept-o.size, 0, nil
			o.streams, err = true, o.of.Stream(name, o.args)
		}
		if err != nil {
			return err
		}
		c.adoptPurpose(o.of.statement.Statement)
	}
	if o.streams {
		return c.stream(name, o, most)
	}
	n := len(o.rows)
	if most > 0 {
		n = min(n, most)
	}
	for _, row := range o.rows[:n] {
		c.out.Send(raw(row))
	}
	if o.rows = o.rows[n:]; len(o.rows) > 0 {
		c.out.Send(&pgproto3.PortalSuspended{})
		return nil
	}
	c.out.Send(&pgproto3.CommandComplete{CommandTag: []byte(o.tag)})
	return nil
}

// asked writes the statement with its parameters, when somebody wants to know. By then the portal may be closed.
func (o *portal) asked() func() string {
	statement, kinds, args := o.of.statement.Text, o.of.Params(), o.args
	return func() string { return sql.Asked(statement, kinds, args) }
}

// stream sends the next rows of a portal that has many.
func (c *conn) stream(name string, o *portal, most int) error {
	ctx, end := c.running()
	defer end()
	if most == 0 {
		most = -1
	}
	n, err := c.session.More(ctx, name, most, func(row []any) error {
		return c.give(&pgproto3.DataRow{Values: c.values(o.of.Columns(), o.formats, row)})
	})
	switch {
	case err != nil:
		return err
	case n == most:
		c.out.Send(&pgproto3.PortalSuspended{})
	default:
		c.out.Send(&pgproto3.CommandComplete{CommandTag: []byte("SELECT " + strconv.Itoa(n))})
	}
	return nil
}

// join looks at the next message. Unless it is the Sync that ends this query, what comes is one transaction with it.
func (c *conn) join() error {
	if c.session.Status() != 'I' {
		return nil
	}
	if err := c.out.Flush(); err != nil {
		return err
	}
	msg, err := c.receive()
	if err != nil {
		return err
	}
	c.next = msg
	if _, alone := msg.(*pgproto3.Sync); alone {
		return nil
	}
	return c.session.Begin()
}

// raw is a message that was written before.
type raw []byte

// Backend implements [pgproto3.BackendMessage].
func (raw) Backend() {}

// Decode implements [pgproto3.Message].
func (raw) Decode([]byte) error { return nil }

// Encode implements [pgproto3.Message].
func (r raw) Encode(dst []byte) ([]byte, error) { return append(dst, r...), nil }

// maxHeld is how many bytes of rows that are asked for in parts are kept, of a query in a transaction. If there are more
// it begins again, and gives the rows when they are asked for: that takes an engine of its own.
const maxHeld = 1 << 20

// run runs a portal. Its rows go out at once, unless only so many are wanted: then the others are kept.
func (c *conn) run(o *portal, most int) error {
	ctx, end := c.running()
	defer end()
	o.ran = true
	if c.deallocate(o.of.statement.Statement) {
		o.tag = "DEALLOCATE"
		return nil
	}
	kept := 0
	give := func(row []any) error {
		m := &pgproto3.DataRow{Values: c.values(o.of.Columns(), o.formats, row)}
		if most > 0 {
			text, err := m.Encode(nil)
			o.rows = append(o.rows, text)
			if kept += len(text) + 24; kept > maxHeld && o.of.Streams() {
				return sql.ErrEnough
			}
			if kept > maxMessage {
				return sqlstate.New(sqlstate.LimitExceeded, "the rows held for a partial fetch exceed %d bytes; fetch all rows at once, or select fewer", maxMessage)
			}
			if err != nil {
				return err
			}
			return c.keep(&o.size, len(text)+24)
		}
		return c.give(m)
	}
	var err error
	if o.of.told {
		o.tag, err = o.of.Run(ctx, o.args, give)
		return err
	}
	o.tag, err = o.of.RunDescribing(ctx, o.args, func(columns []sql.Column) {
		if o.of.told = true; o.describes {
			c.describe(columns, o.formats)
		}
	}, give)
	return err
}

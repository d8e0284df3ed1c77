package sql

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"graven/internal/sql/bind"
	"graven/internal/sql/builtin"
	"graven/internal/sql/engine"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// change is an INSERT, UPDATE or DELETE that was checked, or a SELECT beside such.
type change struct {
	verb    string
	chain   *chain // what stands before it; nil: nothing does
	table   *tables.Table
	alias   string
	source  *plan          // finds the rows that change, or gives the new ones
	rows    [][]*bind.Node // an INSERT of values that need no engine: these instead
	targets []int          // places of the columns that get values, in the order of the source
	byKey   bool           // a DELETE that can select lost rows
	rules   *rules
	recheck *search // finds a row again that another transaction has changed; nil: the statement starts again
	joined  int     // how many keys of other tables the source gives for that, behind the new values

	statement syntax.Statement
	selected  []*bind.Attribute      // the columns of an INSERT's query
	returned  []*bind.Attribute      // those of RETURNING
	flows     map[*tables.Table]flow // see flowFrom

	conflict  *conflict
	others    []*bind.Relation // tables of FROM or USING, whose columns the source gives behind all else, for returning
	merges    bool             // others are not there, since columns of theirs are merged
	returning *plan
	looks     bool     // there are queries in it
	columns   []Column // of returning
	given     [][]any  // rows that returning looks at, while it runs
}

// conflict is ON CONFLICT: what happens with a row that is there already.
type conflict struct {
	index   *tables.Index // nil: whichever
	primary bool
	update  *plan // gives the values of targets, of the old row and the new one; nil: nothing happens
	asks    bool  // there are queries in it
	targets []int
	old     [][]any // while update runs
	new     [][]any
}

func (c *change) close(conn *engine.Conn) error {
	errs := []error{c.source.close(conn), c.returning.close(conn), c.chain.close(conn)}
	if c.conflict != nil {
		errs = append(errs, c.conflict.update.close(conn))
	}
	if c.rules != nil {
		errs = append(errs, c.rules.close(conn))
	}
	return errors.Join(errs...)
}

// moves reports whether a position that it reads is said by a parameter.
func (c *change) moves() bool {
	return c.chain.moves() || c.source.moves() || c.returning.moves() || c.conflict != nil && c.conflict.update.moves()
}

// change checks a statement that changes rows; nil: it is none.
func (b *planner) change(st syntax.Statement) (c *change, err error) {
	if err := b.mayChange(st); err != nil {
		return nil, err
	}
	defer func() {
		if c == nil || c.statement != nil { // a chain returns its last part
			return
		}
		if c.statement = st; b.Configures != nil && *b.Configures { // set_config can read the changed rows
			b.noteSelected(c.table)
		}
	}()
	switch st := st.(type) {
	case *syntax.Insert:
		return b.insert(st)
	case *syntax.Update:
		return b.update(st)
	case *syntax.Delete:
		return b.delete(st)
	case *syntax.Chain:
		return b.chain(st)
	}
	return nil, nil
}

// target finds the table that is to be changed.
func (b *planner) target(name syntax.Name) (*tables.Table, error) {
	if err := b.session.otherDatabase(name); err != nil {
		return nil, b.At(err, name.At)
	}
	if slices.Contains(systemSchemas, name.Schema) {
		return nil, b.Wrong(name.At, sqlstate.InsufficientPrivilege, "schema %q cannot be written", name.Schema)
	}
	full := b.session.relationName(b.Catalog, name)
	if b.Catalog.Views.Get(full) != nil {
		return nil, b.Wrong(name.At, sqlstate.FeatureNotSupported, "changing view %q is not supported; change its table", name.Name)
	}
	t := b.Catalog.Tables.Get(full)
	if t == nil {
		return nil, b.Wrong(name.At, sqlstate.UndefinedTable, "relation %q does not exist", name)
	}
	return t, nil
}

// memory makes a relation of rows in memory.
func (b *planner) memory(t *tables.Table, alias string, s *bind.Scope, rows func() [][]any) (string, error) {
	f := &fixed{rows: func() ([][]any, error) { return rows(), nil }}
	for _, c := range t.Columns {
		f.types = append(f.types, c.Typ)
	}
	name, number, err := b.session.conn.Table(declaration(t), f)
	if err != nil {
		return "", err
	}
	b.Numbers = append(b.Numbers, number)
	columns := attributesOf(t)
	text, err := b.Named(s, name, columns[:len(t.Columns)], alias, nil, 0)
	if schema, local := b.Catalog.Split(t.Name); err == nil && alias == local {
		s.InSchema(schema)
	}
	return text, err
}

// returningPlan checks a RETURNING.
func (b *planner) returningPlan(c *change, items []syntax.Item) error {
	if items == nil {
		return nil
	}
	b.noteSelected(c.table)
	r := b.sub()
	s := &bind.Scope{NoAggs: "RETURNING", NoWindows: "RETURNING"}
	wide := *c.table // one row of it has those of all tables
	wide.Columns = slices.Clone(wide.Columns)
	for _, o := range c.others {
		for _, a := range o.Columns {
			wide.Columns = append(wide.Columns, tables.Column{Name: a.Name, Typ: a.Typ})
		}
	}
	from, err := r.memory(&wide, c.alias, s, func() [][]any { return c.given })
	if err != nil {
		return err
	}
	own := s.Relations[0]
	at := len(c.table.Columns)
	for _, o := range c.others {
		s.Relations = append(s.Relations, &bind.Relation{Name: o.Name, Schema: o.Schema, Columns: own.Columns[at : at+len(o.Columns)]})
		at += len(o.Columns)
	}
	own.Columns = own.Columns[:len(c.table.Columns)]
	text, columns, err := r.list(items, s)
	if all := func(i syntax.Item) bool { return i.Star }; c.merges && (err != nil || slices.ContainsFunc(items, all)) {
		return sqlstate.New(sqlstate.FeatureNotSupported, "RETURNING has no columns of tables that are joined by USING")
	}
	if err != nil {
		return err
	}
	for _, a := range columns {
		c.columns = append(c.columns, Column{Name: a.Name, Type: a.Typ})
	}
	c.returned = columns
	c.looks = strings.Contains(text, "SELECT ")
	c.returning, err = r.plan("SELECT "+orNull(text)+" FROM "+from, columns)
	b.Params, b.Relations = r.Params, r.Relations
	return err
}

// orNull is a select list for the engine, which does not accept an empty one.
func orNull(items string) string {
	if items == "" {
		return "NULL"
	}
	return items
}

// list writes the columns of a result over relations that are known.
func (b *planner) list(items []syntax.Item, s *bind.Scope) (text string, columns []*bind.Attribute, err error) {
	all, err := b.Expand(items, s)
	if err != nil {
		return "", nil, err
	}
	values := make([]syntax.Expr, len(all))
	for i, it := range all {
		values[i] = it.Expr
	}
	values = b.ReadFirst(values, s)
	for i, it := range all {
		n := it.Node
		if n == nil {
			if n, err = b.Expr(values[i], s); err != nil {
				return "", nil, err
			}
		}
		if n.Typ.Kind == types.Unknown {
			if n, err = b.Cast(n, types.Of(types.Text), builtin.Implicitly); err != nil {
				return "", nil, err
			}
		}
		a := &bind.Attribute{Name: it.Name(), Typ: n.Typ, Text: "c" + itoa(i+1)}
		if _, named := it.Expr.(*syntax.Column); (named || it.Node != nil) && len(n.Cols) == 1 {
			a.Table, a.Place = n.Cols[0].Table, n.Cols[0].Place
		}
		columns = append(columns, a)
		if i > 0 {
			text += ","
		}
		text += b.Emit(n) + " AS " + a.Text
	}
	return text, columns, nil
}

// write runs a statement that changes the ledger.
func (p *Prepared) write(ctx context.Context, args []any, give func(row []any) error) (tag string, err error) {
	s := p.session
	if s.readsOnly() && !p.change.onlyTemporary() {
		return "", sqlstate.New(sqlstate.ReadOnlyTransaction, "cannot execute this statement in a read-only transaction")
	}
	r, err := s.reader(true)
	if err != nil {
		return "", err
	}
	s.applyDryRun(r)
	s.setByRows = nil
	written, changes := s.written, r.Changes
	var out [][]any
	if p.change == nil {
		err = s.guarded(ctx, r, p.parsed.Statement, func() (err error) {
			tag, err = s.define(ctx, r, p.parsed.Statement)
			return err
		})
	} else {
		tag, out, err = p.change.run(ctx, s, r, p, args)
	}
	if err == nil && r.Changes != changes && !p.change.onlyTemporary() {
		err = s.bindAuthorship(r)
	}
	if err == nil && s.txn == nil {
		err = s.confirm(ctx, written, s.commit(ctx, r))
	}
	if x, is := p.parsed.Statement.(*syntax.CreateIndex); is && s.txn == nil && (errors.Is(err, tables.ErrMany) || lost(err)) {
		r.Close()
		s.statement, s.snapshot = nil, nil // it has many positions
		if err := s.confirm(ctx, written, s.buildIndex(ctx, x)); err != nil {
			return "", err
		}
		return "CREATE INDEX", nil
	}
	if err != nil {
		return "", err
	}
	if s.txn != nil && p.change == nil {
		if err := s.refresh(); err != nil {
			return "", err
		}
	}
	for _, row := range out { // only now are they true
		if err := give(row); err != nil {
			return "", err
		}
	}
	return tag, nil
}

// run changes rows. What RETURNING gives back comes when all is done.
func (c *change) run(ctx context.Context, s *Session, r *tables.Reader, p *Prepared, args []any) (tag string, out [][]any, err error) {
	w := &writer{ctx: ctx, session: s, reader: r, catalog: p.catalog}
	if c.chain != nil || c.looks || c.conflict != nil && c.conflict.asks {
		var done func()
		w.before, done = r.Frozen(s.snapshot)
		r.Held = true // changed compares the writes in memory
		defer func() { r.Held = false; done() }()
	}
	n := 0
	if c.chain != nil {
		n, out, err = c.chain.run(w, c, p, args)
	} else {
		n, out, err = c.do(w, p, args)
	}
	if err != nil {
		return "", nil, err
	}
	if tag = c.verb + " " + itoa(n); c.verb == "INSERT" {
		tag = "INSERT 0 " + itoa(n)
	}
	return tag, out, w.references()
}

// do changes rows, and says how many. What foreign keys want comes later.
func (c *change) do(w *writer, p *Prepared, args []any) (n int, out [][]any, err error) {
	give := func(row []any) error {
		out = append(out, slices.Clone(row))
		return nil
	}
	if c.verb == "SELECT" {
		err = w.find(c.source, p, args, give)
		return len(out), out, err
	}
	if err := cmp.Or(w.uses(c.table), w.mayWriteRows(c.table)); err != nil {
		return 0, nil, err
	}
	if p.feed != nil {
		n, err = p.feed(c, w)
		return n, nil, err
	}
	if err := c.guardCopies(w, p); err != nil {
		return 0, nil, err
	}
	var done [][]any
	switch c.verb {
	case "INSERT":
		n, done, err = c.insert(w, p, args)
	case "UPDATE":
		done, err = c.update(w, p, args)
		n = len(done)
	default:
		done, err = c.delete(w, p, args)
		n = len(done)
	}
	w.session.content.into = nil // what RETURNING reads goes to the client, or to a later part
	if err == nil && n > 0 {
		err = c.markCopies(w, p)
	}
	if err == nil && c.returning != nil && len(done) > 0 {
		c.given = done
		err = w.find(c.returning, p, args, give)
	}
	return n, out, err
}

// find runs a query of the statement. It sees what was there before the statement.
func (w *writer) find(by *plan, p *Prepared, args []any, give func(row []any) error) error {
	r := w.before
	if r == nil {
		var done func()
		r, done = w.reader.Frozen(w.session.snapshot)
		defer done()
	}
	return w.session.run(w.ctx, by, r, p.params, args, give)
}

// findNow runs a query that reads no tables, or where nothing was changed yet.
func (w *writer) findNow(by *plan, p *Prepared, args []any, give func(row []any) error) error {
	return w.session.run(w.ctx, by, w.reader, p.params, args, give)
}

// changed reports whether the statement has changed a key already, as far as it looks back.
func (w *writer) changed(key []byte) bool {
	return w.before != nil && w.reader.Written(key) != w.before.Written(key)
}

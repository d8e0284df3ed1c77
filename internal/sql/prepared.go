package sql

import (
	"cmp"
	"context"
	"errors"
	"runtime/debug"
	"slices"
	"time"

	"graven/internal/format/record"
	"graven/internal/sql/bind"
	"graven/internal/sql/builtin"
	"graven/internal/sql/pgfmt"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// Column is a column of a result.
type Column struct {
	Name string
	Type types.Type
	// Table is the number of the table that has it, and Place says which of its columns it is, from 1; 0: it was computed.
	Table int64
	Place int
}

// Prepared is a statement that was checked, and can run again and again in its session.
type Prepared struct {
	session  *Session
	parsed   syntax.Parsed
	given    []types.Type // of parameters, as the client has said
	declared []types.Type // of parameters, as PREPARE has named them
	created  time.Time
	runs     int64
	untold   bool // its client does not know the columns yet, so they may change
	// feed, if set, inserts a batch of a COPY in place of the statement's one row, and returns the number of rows.
	feed func(c *change, w *writer) (int, error)

	// What follows is made anew when the catalogue changes.
	catalog    *tables.Catalog
	path       string          // the search path then
	tidied     int             // what the session had tidied then
	defined    map[string]bool // keys of definitions that it hangs on
	decrypts   map[string]bool // names of the encrypted tables that it reads
	selects    []readTable     // all tables that it reads
	params     []types.Type
	columns    []Column
	plan       *plan
	beside     string      // a function in it, or in a view, that does something for the session; empty: there is none
	direct     *direct     // runs in place of the plan; nil: the plan does
	explain    *explained  // nil: it is to run
	change     *change     // nil: it changes no rows
	locks      []tableLock // that it takes before it runs
	configures bool        // it calls set_config with values from rows
	forRows    bool        // it has a locking clause that locks rows
	gathers    int         // subqueries that it gathers into tables
	lookups    *lookups    // nil unless it is a query of totals
}

// Statement is a statement that was read.
type Statement = syntax.Parsed

// Parse reads statements that are separated by semicolons; prepare each by itself.
func Parse(text string) ([]syntax.Parsed, error) { return bind.ParseCounted(text, engines) }

// Prepare checks a statement. given are the types of its parameters as far as the client knows them.
func (s *Session) Prepare(st syntax.Parsed, given []types.Type) (*Prepared, error) {
	p := &Prepared{session: s, parsed: st, given: given}
	if err := s.aborted(st.Statement); err != nil {
		return nil, err
	}
	if err := s.tidy(); err != nil {
		return nil, err
	}
	s.start = s.db.opts.Now()
	p.created = s.start
	s.observed.reset()
	err := func() (err error) {
		defer caught(&err)
		return p.prepare()
	}()
	if err != nil {
		s.Fail()
	}
	return p, err
}

// aborted refuses what a failed transaction does not take any more.
func (s *Session) aborted(st syntax.Statement) error {
	if s.txn == nil || !s.txn.failed {
		return nil
	}
	switch st.(type) {
	case *syntax.Commit, *syntax.Rollback:
		return nil
	}
	return sqlstate.New(sqlstate.FailedTransaction, "current transaction is aborted, commands ignored until end of transaction block")
}

// caught makes an error of a panic, so that it ends a statement and nothing else.
func caught(err *error) {
	if r := recover(); r != nil {
		if e, ok := r.(*sqlstate.Error); ok { // one that had no other way out
			*err = e
			return
		}
		*err = sqlstate.New(sqlstate.Internal, "panic: %v", r)
		(*err).(*sqlstate.Error).Detail = string(debug.Stack())
	}
}

// Params are the types of the statement's parameters.
func (p *Prepared) Params() []types.Type { return p.session.currentTypes(p.params) }

// Columns are what it gives back; nil: it gives no rows.
func (p *Prepared) Columns() []Column { return p.columns }

// Close lets go of what the engine keeps for it.
func (p *Prepared) Close() error {
	var errs []error
	errs = append(errs, p.plan.close(p.session.conn))
	if p.explain != nil {
		errs = append(errs, p.explain.close(p.session.conn))
	}
	if p.change != nil {
		errs = append(errs, p.change.close(p.session.conn))
	}
	p.plan, p.direct, p.explain, p.change = nil, nil, nil, nil
	return errors.Join(errs...)
}

func (p *Prepared) prepare() error {
	s := p.session
	switch st := p.parsed.Statement.(type) {
	case *syntax.Show:
		p.columns = []Column{{Name: st.Name, Type: types.Of(types.Text)}}
		if st.Name == "all" {
			p.columns = []Column{{Name: "name", Type: types.Of(types.Text)}, {Name: "setting", Type: types.Of(types.Text)}, {Name: "description", Type: types.Of(types.Text)}}
		}
		return nil
	case *syntax.Explain:
		p.columns = []Column{{Name: "QUERY PLAN", Type: types.Of(types.Text)}}
	case *syntax.Query, *syntax.Insert, *syntax.Update, *syntax.Delete, *syntax.Chain, *syntax.Copy:
	default:
		return p.preparePortal()
	}
	r, err := s.reader(false)
	if err != nil {
		return err
	}
	c, err := s.catalogOf(r)
	if err != nil {
		return err
	}
	if p.catalog == c && p.path == s.settings["search_path"] && p.tidied == s.tidied {
		return nil
	}
	p.catalog = nil // until all is made anew
	if err := p.Close(); err != nil {
		return err
	}
	params := make([]types.Type, max(len(p.given), p.parsed.Params))
	for i, t := range p.given {
		if params[i], err = s.currentType(c, t); err != nil {
			return err
		}
	}
	return p.bindTyping(c, params)
}

// bind checks and plans the statement. It fills in the params of kind Unknown; typing is nil if there are none.
func (p *Prepared) bind(c *tables.Catalog, params []types.Type, typing *bind.Typing) (err error) {
	s := p.session
	made := s.conn.Made()
	defer func() {
		if err != nil {
			p.plan, p.direct, p.explain, p.change = nil, nil, nil, nil
			s.undo(made)
		}
	}()
	defer func(before int) { p.gathers = s.joinSpace.Planned - before }(s.joinSpace.Planned)
	p.beside, p.decrypts = "", map[string]bool{}
	b := s.planner(c, p.parsed.Text)
	b.defined, b.Beside, b.decrypts = map[string]bool{}, &p.beside, p.decrypts
	p.selects, b.selects = nil, &p.selects
	p.configures, b.Configures = false, &p.configures
	b.Incomparable, b.ComputedText = new(error), &bind.ComputedText{}
	if _, explains := p.parsed.Statement.(*syntax.Explain); !explains {
		b.locked = &lockedRows{}
	}
	b.Params, b.Typing = params, typing
	switch st := p.parsed.Statement.(type) {
	case *syntax.Query:
		b.lookups = lookupsOf(st)
		text, columns, err := b.Query(st, nil)
		if err != nil {
			return err
		}
		p.columns, p.lookups, b.lookups = resultColumns(columns), b.lookups, nil
		if p.direct = b.sub().direct(st); p.direct != nil && !s.indirect && !b.locked.any() {
			p.plan = &plan{numbers: b.Numbers}
		} else if p.plan, err = b.plan(text, columns); err != nil {
			return err
		}
	case *syntax.Explain:
		if p.explain, err = b.explain(st.Query); err != nil {
			return err
		}
	default:
		if p.change, err = b.change(st); err != nil {
			return err
		}
		if p.change != nil {
			p.columns = p.change.columns
		}
	}
	if err := cmp.Or(*b.Incomparable, b.ComputedText.Refusal()); err != nil {
		return err
	}
	p.locks, p.forRows = b.tableLocks(p.change), b.locked.any()
	p.params, p.catalog, p.defined, p.tidied = b.Params, c, b.defined, s.tidied
	for i, t := range p.params {
		if t.Kind == types.Unknown {
			p.params[i] = types.Of(types.Text)
		}
	}
	p.path = s.settings["search_path"]
	p.given = p.params // the client sends them so, whatever becomes of the tables
	return nil
}

// resultColumns are what a query gives back. There may be none of them, and still rows.
func resultColumns(columns []*bind.Attribute) []Column {
	out := []Column{}
	for _, a := range columns {
		out = append(out, Column{a.Name, pgfmt.Declarable(a.Typ), a.Table, a.Place})
	}
	return out
}

// sameColumns reports whether a client that expects one result can read the other.
func sameColumns(a, b []Column) bool {
	return slices.EqualFunc(a, b, func(a, b Column) bool { return a.Name == b.Name && a.Type.Same(b.Type) })
}

// undo lets go of what the engine was given since, for a statement that came to nothing.
func (s *Session) undo(made int64) { _ = s.conn.Undo(made, s.numbered) }

// Run runs the statement. args have the types of Params. Rows go to give, which must not keep them; the tag says
// what was done, as PostgreSQL does. A statement that others were in the way of is tried again, unless it stands in a
// transaction: then the error has code 40001, and the whole can be tried again.
func (p *Prepared) Run(ctx context.Context, args []any, give func(row []any) error) (tag string, err error) {
	s := p.session
	s.ctx, s.rows, s.start = ctx, 0, s.db.opts.Now()
	defer s.planning.restore(s.planning.replace(ctx))
	p.runs++
	s.observed.reset()
	if s.starting(p.parsed.Text) {
		defer s.Idle()
	}
	alone, before := s.txn == nil, s.configured
	defer func() {
		if s.txn == nil { // what ends a transaction, or is one by itself
			if alone && err != nil {
				s.configured = before
			}
			s.settings = s.lasting
			s.unlock(0)
		}
		s.authorships = nil
		s.tellErased()
		if closed := s.programs.release(s.conn); err == nil {
			err = closed
		}
	}()
	if err := s.aborted(p.parsed.Statement); err != nil {
		return "", err
	}
	defer func() {
		if err != nil && !errors.Is(err, ErrEnough) {
			s.Fail()
			s.abandon(ctx, p.parsed.Statement)
		}
		if err != nil && ctx.Err() != nil && sqlstate.Of(err) == sqlstate.Internal {
			err = canceled(ctx)
		}
	}()
	defer caught(&err)
	if err := s.checkLocks(ctx, p.parsed.Statement); err != nil {
		return "", err
	}
	if args, err = s.registeredArgs(p.params, args); err != nil {
		return "", err
	}
	if err := s.refuseLooseCollation(&p.parsed); err != nil {
		return "", err
	}
	if tag, done, err := s.control(ctx, p.parsed.Statement, give); done {
		return tag, err
	}
	if tag, done, err := p.portal(ctx, args, give); done {
		return tag, err
	}
	if st, ok := p.parsed.Statement.(*syntax.CreateTableAs); ok {
		return p.createAs(ctx, st)
	}
	if st, ok := p.parsed.Statement.(*syntax.Do); ok {
		return s.do(ctx, st)
	}
	if err := s.tidy(); err != nil {
		return "", err
	}
	switch p.parsed.Statement.(type) {
	case *syntax.Query, *syntax.Explain: // rows that were given cannot be taken back
		if p.change != nil {
			return p.performWithSpace(ctx, args, give)
		}
		return p.perform(ctx, args, give)
	}
	err = s.Retry(func() (err error) {
		tag, err = p.performWithSpace(ctx, args, give)
		return err
	})
	return tag, err
}

// attempt runs a statement that reads or writes tables, once.
func (p *Prepared) attempt(ctx context.Context, args []any, give func(row []any) error) (tag string, err error) {
	s, described := p.session, p.columns
	defer s.endStatement()
	if err := p.start(ctx); err != nil {
		return "", err
	}
	if s.statement.Watched {
		for key := range p.defined {
			if _, _, err := s.statement.Get([]byte(key)); err != nil {
				return "", err
			}
		}
	}
	if err := p.keepColumns(described); err != nil {
		return "", err
	}
	if err := p.refuseSecretSetting(); err != nil {
		return "", err
	}
	defer func(outer contentWatch) { s.content = outer }(s.content)
	s.content = contentWatch{configures: p.configures}
	if p.explain != nil {
		if err := p.explain.show(ctx, s, p.params, args, give); err != nil {
			return "", err
		}
		return "EXPLAIN", p.analyze(ctx, args, give)
	}
	if p.plan != nil && p.plan.moves() {
		return p.queryAnew(ctx, p.known(args), args, give)
	}
	if p.plan != nil {
		if tag, done, err := p.queryWide(ctx, args, give); done {
			return tag, err
		}
		return p.query(ctx, args, give)
	}
	return p.writeBy(ctx, args, give)
}

// queryAnew plans a query for one run, with a planner from [Prepared.known]. A parameter may say at which time it reads a table.
func (p *Prepared) queryAnew(ctx context.Context, b *planner, args []any, give func(row []any) error) (tag string, err error) {
	s := p.session
	made := s.conn.Made()
	defer func() {
		if err != nil {
			s.undo(made)
		}
	}()
	text, columns, err := b.Query(p.parsed.Statement.(*syntax.Query), nil)
	if err != nil {
		return "", err
	}
	if !sameColumns(resultColumns(columns), p.columns) {
		return "", errOtherColumns
	}
	old, err := b.plan(text, columns)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, old.close(s.conn)) }()
	return p.queryBy(ctx, old, args, give)
}

var errOtherColumns = sqlstate.New(sqlstate.FeatureNotSupported, "the table had different columns at that position; write the position into the statement, or select only columns that it has had since then")

// known is a binder for the statement that has the values of its parameters.
func (p *Prepared) known(args []any) *planner {
	s := p.session
	b := s.planner(p.catalog, p.parsed.Text)
	b.Params, b.args = slices.Clone(p.params), append([]any{}, args...)
	if p.forRows {
		b.locked = &lockedRows{}
	}
	return b
}

// writeBy is write, also for a statement that reads tables as they were at a time that a parameter says.
func (p *Prepared) writeBy(ctx context.Context, args []any, give func(row []any) error) (tag string, err error) {
	if p.change == nil || !p.change.moves() {
		return p.write(ctx, args, give)
	}
	then := *p
	if then.change, err = p.known(args).change(p.parsed.Statement); err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, then.change.close(p.session.conn)) }()
	if !sameColumns(then.change.columns, p.columns) {
		return "", errOtherColumns
	}
	return then.write(ctx, args, give)
}

func (p *Prepared) query(ctx context.Context, args []any, give func(row []any) error) (string, error) {
	return p.queryBy(ctx, p.plan, args, give)
}

func (p *Prepared) queryBy(ctx context.Context, by *plan, args []any, give func(row []any) error) (string, error) {
	r, err := p.session.reader(false) // a transaction has its own, which notes what is read
	if err != nil {
		return "", err
	}
	n := 0
	give = p.session.named(p.columns, give)
	counted := func(row []any) error { n++; return give(row) }
	if by == p.plan && by.stmt == nil {
		err = p.direct.run(ctx, p.session, r, args, counted)
	} else {
		err = p.session.run(ctx, by, r, p.params, args, counted)
	}
	return "SELECT " + itoa(n), err
}

// position finds what a table is to be read at.
func (b *planner) position(f *syntax.TableRef) (m moment, err error) {
	if f.AsOf == nil {
		return moment{slot: b.around.slot, catalog: b.Catalog, view: b.around.view}, nil
	}
	n, err := b.Expr(f.AsOf, &bind.Scope{NoAggs: "AS OF", NoWindows: "AS OF"})
	if err != nil {
		return m, err
	}
	if n.Typ.Kind == types.Unknown {
		if n, err = b.Cast(n, types.Of(types.Text), builtin.Implicitly); err != nil {
			return m, err
		}
	}
	if !n.Settled() || n.Wild {
		return m, b.Wrong(f.Name.At, sqlstate.FeatureNotSupported, "AS OF requires a value that is the same for all rows")
	}
	b.slots = append(b.slots, n)
	m = moment{slot: len(b.slots), catalog: b.Catalog}
	value := n.Value
	if b.args != nil && !n.IsConst {
		if value, err = n.Eval(b.Env, b.args); err != nil {
			return m, err
		}
	}
	if value != nil { // the tables of that time
		w, err := b.session.then(types.Format(n.Typ, value))
		if err != nil {
			return m, b.At(err, f.Name.At)
		}
		m.view = w.In(record.SpaceSQL)
		if m.catalog, err = b.session.catalogAt(m.view); err != nil {
			return m, err
		}
	}
	return m, nil
}

// ledgerTable is how the engine names a table that it reads from the ledger.
func (b *planner) ledgerTable(t *tables.Table, slot int) (string, error) {
	s := b.session
	key := tableAt{t, slot}
	if name := s.tables[key]; name != "" {
		return name, nil
	}
	columns := declaration(t) + "," + bind.SeekColumn + " HIDDEN"
	rows := &source{session: s, table: t, slot: slot, sorted: sortable(t)}
	for _, i := range rows.sorted {
		// SQLite passes no order by a collation to a column that is also hidden.
		columns += ",o" + itoa(i+1) + cmp.Or(pgfmt.Collate(t.Columns[i].Typ), " HIDDEN")
	}
	name, number, err := s.conn.Table(columns, s.hashed(rows, slot, columns, typesOf(t)))
	if err == nil {
		s.tables[key], s.numbered = name, append(s.numbered, number)
	}
	return name, err
}

// tidy lets the engine forget all tables when it knows many: most have other definitions by now. Statements are
// prepared again before they run.
func (s *Session) tidy() error {
	const many = 256
	if len(s.numbered) < many {
		return nil
	}
	numbers := s.numbered
	s.tables, s.numbered = map[tableAt]string{}, nil
	s.tidied++
	return s.conn.Forget(numbers)
}

// describe finds the columns of a query that is not to run.
func (s *Session) describe(b *planner, st syntax.Parsed) ([]*bind.Attribute, error) {
	_, columns, err := b.Query(st.Statement.(*syntax.Query), nil)
	return columns, errors.Join(err, s.conn.Forget(b.Numbers))
}

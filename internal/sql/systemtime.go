package sql

import (
	"database/sql/driver"
	"slices"
	"strings"

	"graven/internal/format/record"
	"graven/internal/sql/bind"
	"graven/internal/sql/engine"
	"graven/internal/sql/layers"
	"graven/internal/sql/lineage"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// timing is a FOR SYSTEM_TIME clause that is answered from a table's lineage. The zero value selects the rows of a
// fixed position.
type timing struct {
	period *syntax.Period // nil: it is AS OF
	bounds []*bind.Node   // of the period, or the position that the engine computes
}

// endColumns follow historyColumns in a table with a timing.
var endColumns = []Column{{Name: "until", Type: types.Of(types.Int8)}, {Name: "until_time", Type: types.Of(types.TimestampTZ)}}

// keyColumn comes last. Its long name is [bind.RowID], by which a row without a primary key is proven.
var keyColumn = Column{Name: "key", Type: types.Of(types.Text)}

// systemTime returns the moment at which a name in FROM is looked up. The timing is nil if it is simply read there.
func (b *planner) systemTime(f *syntax.TableRef, s *bind.Scope) (at moment, when *timing, err error) {
	if at, err = b.position(&syntax.TableRef{}); f.AsOf == nil {
		return at, nil, err
	}
	when = &timing{}
	bounds := []syntax.Expr{f.AsOf}
	if when.period, _ = f.AsOf.(*syntax.Period); when.period != nil {
		if when.period.From == nil {
			return at, when, nil
		}
		bounds = []syntax.Expr{when.period.From, when.period.To}
	}
	for _, x := range bounds {
		n, err := b.Position(x, s)
		if err != nil {
			return at, nil, err
		}
		if n.Wild || n.Volatile {
			return at, nil, b.Wrong(f.Name.At, sqlstate.FeatureNotSupported, "a position cannot depend on a volatile function")
		}
		when.bounds = append(when.bounds, n)
	}
	if when.period != nil || !when.bounds[0].Settled() {
		return at, when, nil
	}
	if at, err = b.fixedPosition(f); err != nil {
		return at, nil, err
	}
	t := at.catalog.Tables.Get(b.session.relationName(at.catalog, f.Name))
	if t != nil && s.Asks(f, func(name string) bool {
		return slices.ContainsFunc(historyColumns, func(c Column) bool { return name == longName(t, c) })
	}) {
		return at, &timing{}, nil
	}
	return at, nil, nil
}

// fixedPosition is [planner.position]. It computes graven_source_position at once if it can, so that the statement has
// the columns of that time.
func (b *planner) fixedPosition(f *syntax.TableRef) (moment, error) {
	call, early := f.AsOf.(*syntax.Call)
	syntax.Walk(f.AsOf, func(x any) bool {
		_, param := x.(*syntax.Param)
		early = early && !param
		return early
	})
	if early && call.Name.Name == sourcePositionName && b.args == nil {
		b.args = []any{}
		defer func() { b.args = nil }()
	}
	return b.position(f)
}

// timedTable writes a table with a timing. The ledger's columns have only their long names, and * leaves them out.
func (b *planner) timedTable(f *syntax.TableRef, at moment, when *timing, s *bind.Scope) (string, error) {
	name, _ := b.session.readName(at.catalog, f.Name, "_history")
	t := at.catalog.Tables.Get(name)
	if name == "" {
		return "", b.Wrong(f.Name.At, sqlstate.UndefinedTable, "table %q does not exist", f.Name)
	}
	if t == nil || t.Temporary() {
		e := b.Wrong(f.Name.At, sqlstate.FeatureNotSupported, "%q is not a permanent table, so it cannot be read for a period or at a position from a column or subquery", f.Name)
		e.Hint = "Put FOR SYSTEM_TIME after the name of each table."
		return "", e
	}
	l, err := b.lineageOf(t, at)
	if err != nil {
		return "", err
	}
	r := &timedRows{timing: *when, slot: at.slot, lineage: l}
	r.pastRows = pastRows{table: l.Table, own: slices.Concat(historyColumns, endColumns), last: true, keyed: l.Keyed}
	if when.period == nil && when.bounds == nil { // a fixed position has its own types, and knows nothing later
		r.table, r.own = t, historyColumns
	}
	r.own = append(slices.Clip(r.own), keyColumn)
	declared, columns, err := b.pastColumns(&r.pastRows, at, true)
	if err != nil {
		return "", err
	}
	var args []string
	for _, n := range when.bounds {
		if !n.Settled() {
			args = append(args, b.Emit(n))
			declared += ",a" + itoa(len(args)) + " HIDDEN"
		}
	}
	r.args, r.subquery = len(args), layers.Mentions(strings.Join(args, ","), "SELECT")
	text, err := b.readAt(r, at.slot, declared+",here HIDDEN", r.types)
	if err != nil {
		return "", err
	}
	text, err = b.NamedStored(s, text+"("+strings.Join(args, ",")+")", columns, bind.AliasOf(f), f.Columns, f.Name.At)
	return b.explains(text, t), err
}

// timedRows lets the engine read a table with a timing. As for a function in FROM, the engine passes the bounds that
// depend on other rows as conditions on hidden columns.
type timedRows struct {
	pastRows
	timing
	slot     int
	lineage  *lineage.Lineage
	args     int  // the number of those hidden columns
	subquery bool // a bound has one
}

// ScanWhole implements [engine.Whole].
func (r *timedRows) ScanWhole() bool { return r.subquery }

// withoutBounds is the plan for a join order in which the bounds are not known yet.
const withoutBounds = "unknown"

func (r *timedRows) width() int { return len(r.table.Columns) + len(r.own) }

// Choose implements [engine.Table].
func (r *timedRows) Choose(q engine.Question) engine.Choice {
	c := r.pastRows.Choose(q)
	for i := range r.args {
		at := slices.Index(q.Limits, engine.Limit{Column: r.width() + i, Op: "="})
		if at < 0 {
			return engine.Impossible(withoutBounds)
		}
		c.Uses = append(c.Uses, at)
	}
	return c
}

// Scan implements [engine.Table].
func (r *timedRows) Scan(plan string, args []driver.Value) (_ engine.Cursor, err error) {
	if plan == withoutBounds {
		return nil, sqlstate.New(sqlstate.FeatureNotSupported, "FOR SYSTEM_TIME requires columns of a table that cannot be read before it; use a LATERAL subquery")
	}
	s, given := r.session, args[len(args)-r.args:]
	c := &timedCursor{first: r.width(), hidden: append(slices.Clone(given), int64(1))}
	var bounds []string
	for _, n := range r.bounds {
		var v any
		if !n.Settled() {
			v, given = bind.FromEngine(n.Typ, given[0]), given[1:]
		} else if v, err = n.Eval(s.env(), s.arguments.values); err != nil {
			return nil, err
		} else if v == nil {
			return nil, sqlstate.New(sqlstate.InvalidParameter, "FOR SYSTEM_TIME with NULL: expected a time or a record number")
		}
		if v == nil {
			return &fixedCursor{}, nil
		}
		bounds = append(bounds, types.Format(n.Typ, v))
	}
	reader, p := s.readers[r.slot], r.pastRows
	rows, err := r.selected(reader.View, bounds)
	if rows == nil {
		return &fixedCursor{}, err
	}
	p.rows = func(span tables.Span) (versions, describer) {
		if reader.Watched {
			reader.Read(span.From, span.To)
		}
		return rows(span), r.describer(reader.View)
	}
	if c.Cursor, err = p.Scan(plan, args); err != nil {
		return nil, err
	}
	return c, nil
}

// selected returns a function that lists the versions within some bounds. It is nil if the period is empty.
func (r *timedRows) selected(w tables.View, bounds []string) (_ func(tables.Span) versions, err error) {
	s, l := r.session, r.lineage
	if r.period != nil {
		first, last, empty := uint64(0), w.Seq(), false
		if bounds != nil {
			if first, last, empty, err = s.periodOf(w, bounds[0], bounds[1], r.period.Closed); empty || err != nil {
				return nil, err
			}
		}
		return func(span tables.Span) versions {
			return s.noting(&r.pastRows, l.Alterations, l.During(w, span, first, last, s.tick))
		}, nil
	}
	at := w
	if bounds != nil {
		if at, err = s.within(w, bounds[0]); err != nil {
			return nil, err
		}
	}
	if err := r.existed(at); err != nil {
		return nil, err
	}
	if l.Keyed {
		return func(span tables.Span) versions { return l.At(at, span, s.tick) }, nil
	}
	return func(span tables.Span) versions { return l.During(w, span, at.Seq(), at.Seq(), s.tick) }, nil
}

// existed refuses a position at which the table did not exist, or at which its name meant another relation.
func (r *timedRows) existed(at tables.View) error {
	name, then := r.table.Name, r.lineage.DefinitionAt(at.Seq())
	if then != nil && then.Name == name {
		return nil
	}
	switch c, err := r.session.catalogAt(at); {
	case err != nil:
		return err
	case c.HasRelation(name):
		e := sqlstate.New(sqlstate.FeatureNotSupported, "another relation had the name %q at record %d", name, at.Seq())
		e.Hint = "Write that position into the statement."
		return e
	case then == nil:
		return sqlstate.New(sqlstate.UndefinedTable, "relation %q does not exist at record %d", name, at.Seq())
	}
	return nil
}

func (r *timedRows) describer(w tables.View) describer {
	lines := map[uint64]*record.Record{}
	return func(v *lineage.Version, i int) (any, error) {
		if r.own[i].Name == keyColumn.Name {
			key := v.Key()
			return ifFound(string(key), key != nil)
		}
		switch err := r.lineage.Complete(w, v, r.session.tick); {
		case err != nil:
			return nil, err
		case i < len(historyColumns):
			return said(w, lines, v, i)
		case v.Until == 0:
			return nil, nil
		case r.own[i].Name == "until":
			return int64(v.Until), nil
		}
		return said(w, lines, &lineage.Version{Seq: v.Until}, slices.IndexFunc(historyColumns, func(c Column) bool { return c.Name == "time" }))
	}
}

// timedCursor adds the hidden columns, because the engine checks the conditions on them again.
type timedCursor struct {
	engine.Cursor
	first  int
	hidden []driver.Value
}

// Column implements [engine.Cursor].
func (c *timedCursor) Column(i int) (driver.Value, error) {
	if i >= c.first {
		return c.hidden[i-c.first], nil
	}
	return c.Cursor.Column(i)
}

package sql

import (
	"slices"
	"strings"

	"graven/internal/format/record"
	"graven/internal/sql/bind"
	"graven/internal/sql/lineage"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// pastTable finds the history of a table: graven.orders_history has all versions of the rows of orders, and so has
// orders_history where no other table has that name. text is "" if the name is none of that kind.
func (b *planner) pastTable(f *syntax.TableRef, at moment) (text string, columns []*bind.Attribute, err error) {
	name, ok := strings.CutSuffix(f.Name.Name, "_history")
	t := at.catalog.Tables.Get(name)
	if !ok || t == nil || f.Name.Schema != "" && f.Name.Schema != "graven" {
		return "", nil, nil
	}
	l, err := b.lineageOf(t, at)
	if err != nil {
		return "", nil, err
	}
	s := b.session
	p := &pastRows{table: l.Table, own: historyColumns, last: true, keyed: l.Keyed}
	history := func(span tables.Span, read func(tables.View) versions) (versions, describer) {
		r := s.readers[at.slot]
		if r.Watched {
			r.Read(span.From, span.To)
		}
		lines := map[uint64]*record.Record{}
		return s.noting(p, l.Alterations, read(r.View)), func(v *lineage.Version, i int) (any, error) { return said(r.View, lines, v, i) }
	}
	p.rows = func(span tables.Span) (versions, describer) {
		return history(span, func(w tables.View) versions { return l.History(w, span, s.tick) })
	}
	p.newest = func(span tables.Span, order lineage.Descending) (versions, describer) {
		return history(span, func(w tables.View) versions { return l.Newest(w, span, order, s.tick) })
	}
	p.written = func(span tables.Span, bounds []positionBound) (versions, describer, error) {
		first, last, err := recordsWithin(s.readers[at.slot].View, bounds)
		if err != nil {
			return nil, nil, err
		}
		rows, own := history(span, func(w tables.View) versions { return l.Written(w, span, first, last, s.tick) })
		return rows, own, nil
	}
	return b.past(p, at)
}

// lineageOf reads the lineage of a table up to a moment.
func (b *planner) lineageOf(t *tables.Table, at moment) (*lineage.Lineage, error) {
	w := at.view
	if w == nil {
		r, err := b.session.reader(false)
		if err != nil {
			return nil, err
		}
		w = r.View
	}
	if at.slot == 0 { // TRUNCATE changes the history without writing a row
		b.depends(string(tables.DocKey(tables.TablePrefix, t.Name)))
	}
	return lineage.Read(w, t, b.session.catalogAt)
}

// historyColumns are what _history says of a version, behind the columns of the table.
var historyColumns = []Column{
	{Name: "version", Type: types.Of(types.Int8)},
	{Name: "seq", Type: types.Of(types.Int8)},
	{Name: "time", Type: types.Of(types.TimestampTZ)},
	{Name: "actor", Type: types.Of(types.Text)},
	{Name: "operation", Type: types.Of(types.Text)},
}

// DiffTable finds orders_diff(from, to): the rows of orders that are there at one position, and at the other one are not
// there or different. text is "" if the function is none of that kind.
func (b *planner) DiffTable(f *syntax.FuncRef) (text string, columns []*bind.Attribute, err error) {
	name, ok := strings.CutSuffix(f.Call.Name.Name, "_diff")
	if !ok || len(f.Call.Args) != 2 {
		return "", nil, nil
	}
	var at [2]moment
	var sides [2]*tables.Table
	for i, x := range f.Call.Args {
		if at[i], err = b.fixedPosition(&syntax.TableRef{Name: syntax.Name{Name: name, At: f.Call.At}, AsOf: x}); err != nil {
			return "", nil, err
		}
		full, _ := b.session.readName(at[i].catalog, f.Call.Name, "_diff")
		sides[i] = at[i].catalog.Tables.Get(strings.TrimSuffix(full, "_diff"))
	}
	switch {
	case sides[0] == nil && sides[1] == nil:
		return "", nil, b.Wrong(f.Call.At, sqlstate.UndefinedTable, "relation %q does not exist at the requested position", name)
	case sides[1] == nil: // it was dropped, or had another name
		sides[1] = at[1].catalog.TableNumbered(sides[0].Identity())
	case sides[0] == nil:
		sides[0] = at[0].catalog.TableNumbered(sides[1].Identity())
	case sides[0].Identity() != sides[1].Identity():
		later := sides[1]
		if at[0].view != nil && at[1].view != nil && at[0].view.Seq() > at[1].view.Seq() {
			later = sides[0]
		}
		return "", nil, b.Wrong(f.Call.At, sqlstate.FeatureNotSupported, "%q names different tables at the two positions; %s", name, b.session.whyTwoTables(later))
	}
	s := b.session
	var typesOf *tables.Table
	if !b.slots[at[0].slot-1].IsConst && sides[0] != nil {
		if typesOf, err = b.everyType(sides[0].Identity()); err != nil {
			return "", nil, err
		}
	}
	d, err := lineage.Compare(lineage.Side{View: at[0].view, Table: sides[0]}, sides[1], typesOf, s.catalogAt)
	if err != nil {
		return "", nil, err
	}
	d.Switches = s.db.fast
	p := &pastRows{table: d.Table, own: []Column{{Name: "change", Type: types.Of(types.Text)}}, keyed: d.Keyed}
	p.rows = func(span tables.Span) (versions, describer) {
		from, to := s.readers[at[0].slot].View, s.readers[at[1].slot].View
		rows := s.noting(p, func() ([]lineage.Alteration, error) { return d.Alterations(from, to) }, d.Rows(from, to, span, s.tick))
		return rows, func(v *lineage.Version, _ int) (any, error) { return string(v.Operation), nil }
	}
	return b.past(p, at[1])
}

// everyType returns a table's columns with types that hold all of its versions, or nil if it no longer exists. A
// statement must announce its result types before it knows a position that a parameter or now() gives.
func (b *planner) everyType(identity int64) (*tables.Table, error) {
	t := b.Catalog.TableNumbered(identity)
	r, err := b.session.reader(false)
	if t == nil || err != nil {
		return nil, err
	}
	l, err := lineage.Read(r.View, t, b.session.catalogAt)
	if err != nil {
		return nil, err
	}
	return l.Table, nil
}

// past is how the engine names a table of old rows. The ledger's own columns go by two names: with graven_ before it
// always, and without it unless the table has such a column.
func (b *planner) past(p *pastRows, at moment) (text string, columns []*bind.Attribute, err error) {
	declared, columns, err := b.pastColumns(p, at, false)
	if err != nil {
		return "", nil, err
	}
	text, err = b.readAt(p, at.slot, declared, p.types)
	return text, columns, err
}

// longName returns the name of one of the ledger's columns that no column of t has.
func longName(t *tables.Table, c Column) (name string) {
	for name = "graven_" + c.Name; t.Column(name) != nil; {
		name = "graven_" + name
	}
	return name
}

// pastColumns checks the right to read p, and returns its columns for the engine and for the binder. With hide, the
// ledger's columns have no short names and are not among *.
func (b *planner) pastColumns(p *pastRows, at moment, hide bool) (_ string, columns []*bind.Attribute, err error) {
	if err := b.maySelect(p.table); err != nil {
		return "", nil, err
	}
	p.session = b.session
	var declared []string
	add := func(name string, t types.Type) *bind.Attribute {
		a := &bind.Attribute{Name: name, Typ: t, Text: "c" + itoa(len(declared)+1)}
		a.Origin = bind.Origin{Table: p.table.Identity(), Fixed: at.view != nil}
		one := a.Text
		if t.Kind == types.Numeric && !t.Array {
			one += " COLLATE numeric"
		}
		declared, columns, p.types = append(declared, one), append(columns, a), append(p.types, t)
		return a
	}
	var always []*bind.Attribute
	own := func() {
		for _, c := range p.own {
			a := add(c.Name, c.Type)
			a.Origin.Ledger = c.Name
			a.NotNull = p.newest != nil && c.Type.IsInteger() // the engine passes no order with NULLS FIRST to a table
			long := *a
			if long.Name = longName(p.table, c); hide || p.table.Column(c.Name) != nil {
				a.Name, a.Hidden = long.Name, hide
				continue
			}
			long.Hidden = true
			always = append(always, &long)
		}
	}
	if !p.last {
		own()
	}
	for _, c := range p.table.Columns {
		a := add(c.Name, c.Typ)
		a.Differs = b.ColumnDifferences(c.Comment) | retyped(at.catalog.TableNumbered(p.table.Identity()), c)
		a.Origin.Number, a.Indexed = c.Number, p.keyed && slices.Contains(p.table.Primary, c.Number)
	}
	if p.last {
		own()
	}
	return strings.Join(declared, ","), append(columns, always...), nil
}

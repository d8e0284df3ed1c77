package sql

import (
	"strings"

	"graven/sql/internal/tables"
	"graven/sql/sqlstate"
	"graven/sql/syntax"
	"graven/sql/types"
)

// pastTable finds the history of a table: graven.orders_history has all versions of the rows of orders, and so has
// orders_history where no other table has that name. text is "" if the name is none of that kind.
func (b *binder) pastTable(f *syntax.TableRef, at moment) (text string, columns []*attribute, err error) {
	name, ok := strings.CutSuffix(f.Name.Name, "_history")
	t := at.catalog.Tables[name]
	if !ok || t == nil || f.Name.Schema != "" && f.Name.Schema != "graven" {
		return "", nil, nil
	}
	w := at.view
	if w == nil {
		r, err := b.session.reader(false)
		if err != nil {
			return "", nil, err
		}
		w = r.View
	}
	eras, keyed, err := b.session.eras(t, w)
	if err != nil {
		return "", nil, err
	}
	p := &pastRows{session: b.session, table: t, own: historyColumns, last: true, keyed: keyed}
	p.rows = func(s tables.Span) versions { return p.history(b.session.readers[at.slot], eras, s) }
	return b.past(p)
}

// historyColumns are what _history says of a version, behind the columns of the table.
var historyColumns = []Column{
	{Name: "version", Type: types.Of(types.Int8)},
	{Name: "seq", Type: types.Of(types.Int8)},
	{Name: "time", Type: types.Of(types.TimestampTZ)},
	{Name: "actor", Type: types.Of(types.Text)},
	{Name: "operation", Type: types.Of(types.Text)},
}

// diffTable finds orders_diff(from, to): the rows of orders that are there at one position, and at the other one are not
// there or different. text is "" if the function is none of that kind.
func (b *binder) diffTable(f *syntax.FuncRef) (text string, columns []*attribute, err error) {
	name, ok := strings.CutSuffix(f.Call.Name.Name, "_diff")
	if !ok || len(f.Call.Args) != 2 {
		return "", nil, nil
	}
	var at [2]moment
	var sides [2]*tables.Table
	for i, x := range f.Call.Args {
		if at[i], err = b.position(&syntax.TableRef{Name: syntax.Name{Name: name, At: f.Call.At}, AsOf: x}); err != nil {
			return "", nil, err
		}
		full, _ := b.session.readName(at[i].catalog, f.Call.Name, "_diff")
		sides[i] = at[i].catalog.Tables[strings.TrimSuffix(full, "_diff")]
	}
	t := sides[1]
	switch {
	case t == nil && sides[0] == nil:
		return "", nil, b.wrong(f.Call.At, sqlstate.UndefinedTable, "relation %q does not exist at the requested position", name)
	case t == nil: // it was dropped, or had another name
		t, sides[1] = sides[0], at[1].catalog.TableNumbered(sides[0].Number)
	case sides[0] == nil:
		sides[0] = at[0].catalog.TableNumbered(t.Number)
	case sides[0].Number != t.Number:
		return "", nil, b.wrong(f.Call.At, sqlstate.FeatureNotSupported, "table %q was dropped and recreated between the two positions", name)
	}
	if sides[1] != nil {
		t = sides[1]
	}
	p := &pastRows{session: b.session, table: t, own: []Column{{Name: "change", Type: types.Of(types.Text)}}}
	p.keyed = sides[0] == nil || sides[1] == nil || t.SameKeys(sides[0])
	p.rows = func(s tables.Span) versions {
		var both [2]side
		for i, was := range sides {
			both[i] = side{view: b.session.readers[at[i].slot].View}
			if was != nil {
				both[i].era = formerly(t, was, t, 0)
			}
		}
		if !p.keyed || t.Primary == nil {
			return p.unlike(p.diff(both, s))
		}
		return p.diff(both, s)
	}
	return b.past(p)
}

// past is how the engine names a table of old rows. The ledger's own columns go by two names: with graven_ before it
// always, and without it unless the table has such a column.
func (b *binder) past(p *pastRows) (text string, columns []*attribute, err error) {
	var declared []string
	add := func(name string, t types.Type) *attribute {
		a := &attribute{name: name, typ: t, text: "c" + itoa(len(declared)+1)}
		one := a.text
		if t.Kind == types.Numeric && !t.Array {
			one += " COLLATE numeric"
		}
		declared, columns = append(declared, one), append(columns, a)
		return a
	}
	var always []*attribute
	own := func() {
		for _, c := range p.own {
			a := add(c.Name, c.Type)
			long := *a
			for long.name = "graven_" + c.Name; p.table.Column(long.name) != nil; {
				long.name = "graven_" + long.name
			}
			if p.table.Column(c.Name) != nil {
				a.name = long.name
				continue
			}
			long.hidden = true
			always = append(always, &long)
		}
	}
	if !p.last {
		own()
	}
	for _, c := range p.table.Columns {
		add(c.Name, c.Typ)
	}
	if p.last {
		own()
	}
	text, number, err := b.session.conn.Table(strings.Join(declared, ","), p)
	b.numbers = append(b.numbers, number)
	return text, append(columns, always...), err
}

package sql

import (
	"slices"
	"strings"

	"graven/sql/sqlstate"
	"graven/sql/syntax"
	"graven/sql/types"
)

// pastTable finds the history of a table: graven.orders_history has all versions of the rows of orders, and so has
// orders_history where no other table has that name. text is "" if the name is none of that kind.
func (b *binder) pastTable(f *syntax.TableRef, at moment) (text string, columns []*attribute, err error) {
	name, ok := strings.CutSuffix(f.Name.Name, "_history")
	t := at.catalog.tables[name]
	if !ok || t == nil || f.Name.Schema != "" && f.Name.Schema != "graven" {
		return "", nil, nil
	}
	w := at.view
	if w == nil {
		r, err := b.session.reader(false)
		if err != nil {
			return "", nil, err
		}
		w = r.view
	}
	eras, keyed, err := b.session.eras(t, w)
	if err != nil {
		return "", nil, err
	}
	p := &pastRows{session: b.session, table: t, own: historyColumns, last: true, keyed: keyed}
	p.rows = func(s span) versions { return p.history(b.session.readers[at.slot], eras, s) }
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
	var sides [2]*table
	for i, x := range f.Call.Args {
		if at[i], err = b.position(&syntax.TableRef{Name: syntax.Name{Name: name, At: f.Call.At}, AsOf: x}); err != nil {
			return "", nil, err
		}
		sides[i] = at[i].catalog.tables[name]
	}
	t := sides[1]
	switch {
	case t == nil && sides[0] == nil:
		return "", nil, b.wrong(f.Call.At, sqlstate.UndefinedTable, "relation %q does not exist at the requested position", name)
	case t == nil: // it was dropped, or had another name
		t, sides[1] = sides[0], at[1].catalog.tableNumbered(sides[0].Number)
	case sides[0] == nil:
		sides[0] = at[0].catalog.tableNumbered(t.Number)
	case sides[0].Number != t.Number:
		return "", nil, b.wrong(f.Call.At, sqlstate.FeatureNotSupported, "table %q was dropped and recreated between the two positions", name)
	}
	if sides[1] != nil {
		t = sides[1]
	}
	p := &pastRows{session: b.session, table: t, own: []Column{{Name: "change", Type: types.Of(types.Text)}}}
	p.keyed = sides[0] == nil || sides[1] == nil || t.sameKeys(sides[0])
	p.rows = func(s span) versions {
		var both [2]side
		for i, was := range sides {
			both[i] = side{view: b.session.readers[at[i].slot].view}
			if was != nil {
				both[i].era = t.formerly(was, t, 0)
			}
		}
		if !p.keyed || t.Primary == nil {
			return p.unlike(p.diff(both, s))
		}
		return p.diff(both, s)
	}
	return b.past(p)
}

// sameKeys reports whether a row has the same key under another definition of its table.
func (t *table) sameKeys(o *table) bool {
	return slices.Equal(t.Primary, o.Primary) && !slices.ContainsFunc(t.Primary, func(n int) bool { return t.byNumber(n).Member != o.byNumber(n).Member })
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
			for long.name = "graven_" + c.Name; p.table.column(long.name) != nil; {
				long.name = "graven_" + long.name
			}
			if p.table.column(c.Name) != nil {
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
		add(c.Name, c.typ)
	}
	if p.last {
		own()
	}
	text, number, err := b.session.conn.Table(strings.Join(declared, ","), p)
	b.numbers = append(b.numbers, number)
	return text, append(columns, always...), err
}

// recalls reports whether a query reads the history of a table, or its difference.
func recalls(q *syntax.Query, name string) (found bool) {
	syntax.Walk(q, func(x any) bool {
		switch x := x.(type) {
		case *syntax.TableRef:
			found = found || x.Name.Name == name+"_history"
		case *syntax.Call:
			found = found || x.Name.Name == name+"_diff"
		}
		return true
	})
	return found
}

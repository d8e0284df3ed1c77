package bind

import (
	"maps"
	"slices"

	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// The query of a view sees each stored relation with the columns that it had when the view was created, under their
// names of that time. That fixes the meaning of every star, natural join, list of aliases and unqualified name.
// As in PostgreSQL, only a relation's whole row has its present columns.

// Origin identifies a column of a table, or of its history. It is zero for any other column.
type Origin struct {
	Table  int64 // its identity
	Number int
	Ledger string // as in [tables.SourceColumn]
	Fixed  bool   // it is read at a past position, which no later definition affects
}

// Pin is a column of a stored relation as one view sees it.
type Pin struct {
	Origin
	Name      string // empty if the column is newer than the view
	Relation  string // the alias in the query
	Missing   bool   // the relation no longer has it
	Versioned bool   // the relation has the rows of several positions
	Used      bool   // the view's result depends on it

	view *View
}

func (p *Pin) use() {
	if p != nil {
		p.Used = true
	}
}

// use notes that the result depends on the columns in n.
func (n *Node) use() *Node {
	for _, c := range n.Cols {
		c.pin.use()
	}
	return n
}

// View is the state of binding the query of one view.
type View struct {
	Sources []tables.ViewSource // a relation that is not listed is added with its present columns
	Pins    []*Pin

	offsets []int        // of the names in FROM clauses, ascending
	passes  map[any]bool // the SELECTs and UNIONs that only hand the columns of a star on to their reader
	speller *speller     // nil unless the text is asked for
}

// NewView prepares to bind a view's query. sources is nil for a new view.
func NewView(q *syntax.Query, sources []tables.ViewSource) *View {
	v := &View{Sources: append([]tables.ViewSource{}, sources...), passes: map[any]bool{}}
	offsets := map[int]bool{}
	syntax.Walk(q, func(x any) bool {
		switch x := x.(type) {
		case *syntax.TableRef:
			offsets[x.Name.At] = true
		case *syntax.FuncRef:
			offsets[x.Call.At] = true
		case *syntax.SubQuery:
			v.pass(x.Query)
		case *syntax.Exists:
			v.pass(x.Query)
		case *syntax.Query:
			for _, c := range x.With {
				if !x.Recursive || readsOf(c.Query, c.Name) == nil {
					v.pass(c.Query)
				}
			}
		}
		return true
	})
	v.offsets = slices.Sorted(maps.Keys(offsets))
	return v
}

// pass notes a query whose reader need not use all of its columns.
func (v *View) pass(q *syntax.Query) {
	switch body := q.Body.(type) {
	case *syntax.Query:
		v.pass(body)
	case *syntax.Select:
		v.passes[body] = !body.Distinct && body.Group == nil
	case *syntax.SetOp:
		if body.Op == "union" && body.All {
			v.passes[body] = true
			v.pass(body.Left)
			v.pass(body.Right)
		}
	}
}

// through returns the pin of an output column of a SELECT. It is nil if that SELECT itself uses the column.
func (v *View) through(sel *syntax.Select, it Output) *Pin {
	if v == nil || !it.Star {
		return nil
	}
	if v.passes[sel] && it.Node.isColumn() {
		return it.Node.Cols[0].pin
	}
	it.Node.use()
	return nil
}

// combined is through for a set operation. Its sides keep matching types only if they are the same column.
func (v *View) combined(op *syntax.SetOp, l, r *Pin) *Pin {
	if v != nil && v.passes[op] && l != nil && r != nil && l.Number != 0 && l.Origin == r.Origin && l.Versioned == r.Versioned {
		return l
	}
	l.use()
	r.use()
	return nil
}

// source returns the columns of the relation that is named at an offset, or nil.
func (v *View) source(at int) *tables.ViewSource {
	from := slices.Index(v.offsets, at)
	if i := slices.IndexFunc(v.Sources, func(s tables.ViewSource) bool { return s.From == from }); i >= 0 {
		return &v.Sources[i]
	}
	return nil
}

// ReadsHistory reports whether a name meant a table's history when the view was created. v may be nil.
func (v *View) ReadsHistory(f *syntax.TableRef) bool {
	return v != nil && v.source(f.Name.At) != nil &&
		slices.ContainsFunc(v.source(f.Name.At).Columns, func(c tables.SourceColumn) bool { return c.Ledger != "" && !c.Hidden })
}

// NamedStored is [Binder.Named] for a table, view, history or difference.
func (b *Binder) NamedStored(s *Scope, text string, columns []*Attribute, alias string, names []string, at int) (string, error) {
	if b.View == nil {
		return b.Named(s, text, columns, alias, names, at)
	}
	text, err := b.Named(s, text, b.View.pinned(columns, alias, at), alias, names, at)
	if err != nil {
		return "", err
	}
	r, prefix := s.Relations[len(s.Relations)-1], "r"+itoa(b.Relations)+"."
	r.present = copied(columns, func(a *Attribute) string { return prefix + a.Text })
	for _, c := range r.present {
		c.of = r
		if c.Key && c.pin.Name == "" {
			r.key = nil
		}
	}
	b.View.speller.relation(r, at)
	for _, c := range r.present { // aliases rename the fields of a whole row, except those of a table
		if known := r.pinnedAs(c.pin); known != nil && names != nil && r.rowNames == nil {
			c.Name, c.pin.Name = known.Name, known.Name
		}
	}
	r.rowNames = nil
	return text, nil
}

// pinnedAs returns the column of r that has a pin, or nil.
func (r *Relation) pinnedAs(p *Pin) *Attribute {
	if i := slices.IndexFunc(r.Columns, func(a *Attribute) bool { return p != nil && a.pin == p }); i >= 0 {
		return r.Columns[i]
	}
	return nil
}

// presentColumns returns the columns of r, including those that a view does not see.
func (r *Relation) presentColumns() []*Attribute {
	if r.present != nil {
		return r.present
	}
	return r.Columns
}

// pinned gives each present column of a relation a pin, and returns the columns that the view sees.
func (v *View) pinned(present []*Attribute, alias string, at int) (seen []*Attribute) {
	var rowID []*Attribute
	if n := len(present) - 1; n >= 0 && present[n].Hidden && present[n].Name == RowID {
		present, rowID = present[:n], present[n:]
	}
	now, versioned := tables.ViewSource{From: slices.Index(v.offsets, at)}, false
	for _, a := range present {
		a.pin, now.Table, versioned = &Pin{view: v}, a.Origin.Table, versioned || a.Origin.Ledger != ""
		now.Columns = append(now.Columns, tables.SourceColumn{Name: a.Name, Number: a.Origin.Number, Ledger: a.Origin.Ledger, Hidden: a.Hidden})
	}
	then := v.source(at)
	if then == nil {
		then, v.Sources = &now, append(v.Sources, now)
	}
	for _, c := range then.Columns {
		i := slices.IndexFunc(present, func(a *Attribute) bool {
			if c.Ledger != "" || c.Number != 0 && then.Table == now.Table {
				return a.Origin.Number == c.Number && a.Origin.Ledger == c.Ledger
			}
			return a.Name == c.Name && a.pin.Name == ""
		})
		a := Attribute{Typ: types.Of(types.Text), Origin: Origin{Table: then.Table, Number: c.Number}}
		if i >= 0 {
			a = *present[i]
		}
		a.Name, a.Hidden = c.Name, c.Hidden
		a.pin = &Pin{Origin: a.Origin, Name: c.Name, Relation: alias, Missing: i < 0, Versioned: versioned, view: v}
		if i >= 0 && !c.Hidden {
			present[i].pin = a.pin
		}
		seen, v.Pins = append(seen, &a), append(v.Pins, a.pin)
	}
	return append(seen, rowID...)
}

// fieldName returns the name by which the query knows a field of a row. It is empty if the field is newer than the view.
func (b *Binder) fieldName(f *Attribute) string {
	if f.pin != nil && f.pin.view == b.View {
		return f.pin.Name
	}
	return f.Name
}

// expanded returns the fields of row n that the star x stands for.
func (b *Binder) expanded(x *syntax.Field, n *Node, named bool) []*Attribute {
	fields := slices.DeleteFunc(slices.Clone(n.fields), func(f *Attribute) bool { return b.fieldName(f) == "" })
	for _, f := range fields {
		f.pin.use()
	}
	if len(n.Cols) > 0 && n.Cols[0].of != nil && slices.Contains(n.Cols[0].of.present, n.Cols[0]) && n.fields[0].pin != nil {
		for _, c := range n.Cols[0].of.Columns { // also those that are missing
			c.pin.use()
		}
	}
	b.spellFields(x, n, fields, named)
	return fields
}

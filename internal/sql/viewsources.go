package sql

import (
	"errors"
	"slices"

	"graven/internal/format/record"
	"graven/internal/sql/bind"
	"graven/internal/sql/refs"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

func parseView(v *tables.ViewDef) (*syntax.Query, error) {
	list, err := syntax.Parse(v.Query)
	if err == nil && len(list) == 1 {
		if q, is := list[0].Statement.(*syntax.Query); is {
			return q, nil
		}
	}
	return nil, sqlstate.New(sqlstate.DataCorrupted, "the query of view %q cannot be read: %v", v.Name, err)
}

// openView returns the query of a view, and the state in which it is bound.
func (b *planner) openView(v *tables.ViewDef) (*syntax.Query, *bind.View, error) {
	q, err := parseView(v)
	if err != nil {
		return nil, nil, err
	}
	sources, err := b.sourcesOf(v)
	return q, bind.NewView(q, sources), err
}

// bindView writes the query of a view. It refuses one that depends on a column which no longer exists.
func (b *planner) bindView(name string, q *syntax.Query, view *bind.View) (string, []*bind.Attribute, error) {
	defer func(outer *bind.View) { b.View, b.Depth = outer, b.Depth-1 }(b.View)
	if b.View, b.Depth = view, b.Depth+1; b.Depth > 50 {
		return "", nil, sqlstate.New(sqlstate.TooComplex, "view %q refers to itself", name)
	}
	defer b.session.storedNames()()
	defer b.ReadStored(false)()
	bound, err := b.Subquery(q, nil)
	if i := slices.IndexFunc(view.Pins, func(p *bind.Pin) bool { return p.Missing && p.Used }); i >= 0 {
		e := sqlstate.New(sqlstate.UndefinedColumn, "view %q depends on column %q of %q, which does not exist at the position that is read", name, view.Pins[i].Name, view.Pins[i].Relation)
		e.Hint = "Define the view again with CREATE OR REPLACE VIEW."
		err = e
	}
	return bound.Text, bound.Columns, err
}

// examineView binds a query that is not to run, for what view then says about it.
func (b *planner) examineView(name string, q *syntax.Query, view *bind.View) error {
	defer b.session.unchecked()()
	_, _, err := b.bindView(name, q, view)
	return errors.Join(err, b.session.conn.Forget(b.Numbers))
}

// pinColumns returns the columns that the relations of a view have in the planner's catalogue.
func (b *planner) pinColumns(v *tables.ViewDef) ([]tables.ViewSource, error) {
	q, err := parseView(v)
	if err != nil {
		return nil, err
	}
	view := bind.NewView(q, nil)
	if err := b.examineView(v.Name, q, view); err != nil {
		return nil, err
	}
	return view.Sources, nil
}

// sourcesOf returns the columns that a view sees. Releases 0.1.0 and 0.2.0 did not store them, so for their views they
// come from the catalogue of the record that created the query.
func (b *planner) sourcesOf(v *tables.ViewDef) ([]tables.ViewSource, error) {
	if v.Sources != nil || v.Seq == 0 {
		return v.Sources, nil
	}
	if known := v.Derived.Load(); known != nil {
		return *known, nil
	}
	first, at, err := b.session.viewCreation(v)
	if err != nil {
		return nil, err
	}
	sources := first.Sources
	if sources == nil {
		then := b.session.planner(at.catalog, "")
		then.around, then.Depth = at, b.Depth
		if sources, err = then.pinColumns(first); err != nil {
			return nil, err
		}
	}
	v.Derived.Store(&sources)
	return sources, nil
}

// viewCreation follows a view back through renames and comments, to the definition that gave it its query.
func (s *Session) viewCreation(v *tables.ViewDef) (*tables.ViewDef, moment, error) {
	first, at, err := s.viewAt(v.Number, v.Seq)
	for err == nil && first != nil && first.Sources == nil {
		var earlier *tables.ViewDef
		if earlier, _, err = s.viewAt(v.Number, first.Seq-1); earlier == nil || redefines(earlier, first) {
			break
		}
		first, at, err = s.viewAt(v.Number, earlier.Seq)
	}
	if err == nil && first == nil {
		err = sqlstate.New(sqlstate.DataCorrupted, "view %q is not in the catalogue of the record that wrote it", v.Name)
	}
	return first, at, err
}

// viewAt returns the view that has a number right after a record, or nil.
func (s *Session) viewAt(number int64, seq uint64) (_ *tables.ViewDef, at moment, err error) {
	if at.view, err = s.db.view().In(record.SpaceSQL).At(seq); err != nil {
		return nil, at, tables.LedgerError(err)
	}
	if at.catalog, err = s.catalogAt(at.view); err != nil {
		return nil, at, err
	}
	for _, v := range at.catalog.Views.All() {
		if v.Number == number {
			return v, at, nil
		}
	}
	return nil, at, nil
}

// redefines reports whether CREATE OR REPLACE VIEW wrote v over was. Any other statement changes the view's name, its
// comments, or the name of a type or sequence in its query.
func redefines(was, v *tables.ViewDef) bool {
	if was.Query == v.Query {
		return was.Name == v.Name && was.Comment == v.Comment && slices.Equal(was.ColumnComments, v.ColumnComments)
	}
	anonymous := func(query string) string {
		query, _ = refs.Replace(query, refs.Query, func(r refs.Ref) (string, error) { // it returns only the errors of this function
			if r.Kind == refs.Type || r.Kind == refs.Regclass {
				return "x", nil
			}
			return "", nil
		})
		return query
	}
	return anonymous(was.Query) != anonymous(v.Query)
}

// showsNoMore reports whether an older definition of a view reads only what the present one does.
func (b *planner) showsNoMore(old, present *tables.ViewDef) bool {
	if present == nil || present.Number != old.Number || present.Query != old.Query {
		return false
	}
	then, err1 := b.sourcesOf(old)
	now, err2 := b.sourcesOf(present)
	return err1 == nil && err2 == nil && slices.EqualFunc(then, now, func(a, c tables.ViewSource) bool {
		return !slices.ContainsFunc(a.Columns, func(x tables.SourceColumn) bool {
			return slices.ContainsFunc(c.Columns, func(y tables.SourceColumn) bool { return x.Name == y.Name && x != y })
		})
	})
}

// viewText returns a query that would create the same view in catalogue c. For a view that cannot be bound, it
// returns the stored text.
func (s *Session) viewText(c *tables.Catalog, v *tables.ViewDef) string {
	b := s.planner(c, "")
	if q, view, err := b.openView(v); err == nil {
		if spelled := view.Spell(q, v.Query); b.examineView(v.Name, q, view) == nil {
			return syntax.Plain(spelled())
		}
	}
	return syntax.Plain(v.Query) // Plain removes the comments that older versions stored
}

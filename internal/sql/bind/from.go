package bind

import (
	"slices"
	"strings"

	"graven/internal/sql/builtin"
	"graven/internal/sql/layers"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// From writes a FROM, and makes its relations known. Pass the whole SELECT to [Binder.Joined] before it runs.
func (b *Binder) From(list []syntax.From, s *Scope) (string, error) {
	var texts []string
	s.joins = &joins{first: b.Relations + 1, nested: s.nested()}
	for i, f := range list {
		apart := i > 0 && keepsRight(f) // it is one table beside those before it
		free := func() {}
		switch {
		case apart:
			free = bar(s.Relations, sqlstate.FeatureNotSupported)
		case i > 0 && s.Target:
			free = bar(s.Relations[:1], sqlstate.BadColumnReference)
		}
		text, err := b.enclosed(apart, f, s)
		free()
		if err == nil {
			err = checkWidth(len(s.Relations), "tables in FROM")
		}
		if err != nil {
			return "", err
		}
		if apart {
			text = "(" + text + ")"
		}
		texts = append(texts, text)
	}
	for i, r := range s.Relations {
		if slices.ContainsFunc(s.Relations[:i], r.clashes) {
			return "", sqlstate.New(sqlstate.DuplicateAlias, "table name %q specified more than once", r.Name)
		}
	}
	if texts == nil {
		return "", nil
	}
	return " FROM " + strings.Join(texts, " JOIN "), nil
}

// keepsRight reports whether a join has rows of its right side that match nothing: tables before it must not come
// between. Of all others it is the same in which order the tables are joined.
func keepsRight(f syntax.From) bool {
	j, ok := f.(*syntax.Join)
	return ok && (j.Kind == "right" || j.Kind == "full" || keepsRight(j.Left))
}

// bar keeps what is bound next from using tables, until the function that it returns is called.
func bar(tables []*Relation, code string) (free func()) {
	tables = slices.Clone(tables)
	before := make([]string, len(tables))
	for i, r := range tables {
		before[i], r.barred = r.barred, code
	}
	return func() {
		for i, r := range tables {
			r.barred = before[i]
		}
	}
}

// relation writes a table, a query or a join, and adds what it has to the scope.
func (b *Binder) relation(f syntax.From, s *Scope) (string, error) {
	if j, is := f.(*syntax.Join); is {
		return b.joinText(j, s)
	}
	if err := b.host.Interrupted(); err != nil {
		return "", err
	}
	relations, calls, unstable, lazy := b.Relations, b.volatiles, b.unstable, b.lazy
	text, err := b.source(f, s)
	if err != nil {
		return "", err
	}
	return b.member(s, text, b.unstable == unstable && !layers.Uses(text, 1, relations), b.volatiles != calls || b.lazy != lazy), nil
}

// enclosed is relation for a text that may be put in parentheses.
func (b *Binder) enclosed(parentheses bool, f syntax.From, s *Scope) (string, error) {
	if j := s.joins; parentheses {
		defer func(outer int) { j.group = outer }(j.group)
		j.groups++
		j.group = j.groups
	}
	return b.relation(f, s)
}

// source is relation for anything but a join.
func (b *Binder) source(f syntax.From, s *Scope) (string, error) {
	switch f := f.(type) {
	case *syntax.TableRef:
		return b.tableRef(f, s)
	case *syntax.SubQuery:
		if f.Lateral {
			return b.lateral(f, s)
		}
		q, err := b.Subquery(f.Query, s.outside())
		if err != nil {
			return "", err
		}
		text, err := b.Named(s, "("+q.Text+")", q.Columns, f.Alias, f.Columns, f.At)
		if err == nil && f.Of != nil {
			s.InSchema(b.resolver.SchemaOf(b.Catalog, *f.Of))
		}
		return text, err
	case *syntax.FuncRef:
		text, err := b.funcRef(f, s)
		if err == nil && f.Of != nil {
			s.InSchema(b.resolver.SchemaOf(b.Catalog, *f.Of))
		}
		return text, err
	}
	return "", sqlstate.New(sqlstate.FeatureNotSupported, "this kind of table is not supported: %T", f)
}

// outside is the scope for a query in a FROM: it does not see what stands beside it.
func (s *Scope) outside() *Scope { return &Scope{Outer: s.Outer, With: s.With} }

// Named gives what text stands for a name in the engine, and makes its columns known. Those of the given ones say how
// they are called behind the point.
func (b *Binder) Named(s *Scope, text string, columns []*Attribute, alias string, names []string, at int) (string, error) {
	var rowNames []string
	if names != nil && columns != nil && columns[len(columns)-1].Name == RowID {
		for _, c := range columns {
			rowNames = append(rowNames, c.Name)
		}
	}
	columns, err := b.Renamed(columns, names, at, alias)
	if err != nil {
		return "", err
	}
	name := b.relationName()
	r := &Relation{Name: alias, Columns: columns, rowNames: rowNames}
	switch call := strings.HasSuffix(text, ")") && text[0] != '('; {
	case call:
		r.here = name + ".here"
	case columns != nil && columns[len(columns)-1].Name == RowID:
		r.here = name + "." + columns[len(columns)-1].Text
	case s.nullable && s.mentions != nil && s.mentions(alias):
		text, r.here = "(SELECT *,1 AS here FROM "+text+")", name+".here"
	}
	for _, c := range columns {
		if c.of = r; c.Text == "" { // it was dropped, and a view keeps its place
			c.Text = "NULL"
		} else {
			c.Text = name + "." + c.Text
		}
		c.fields = copied(c.fields, func(f *Attribute) string { return name + "." + f.Text })
		if c.Key {
			r.key = append(r.key, c)
		}
		if !c.Hidden {
			s.Columns = append(s.Columns, visible{c.Name, c.node(at)})
		}
	}
	s.Relations = append(s.Relations, r)
	return text + " AS " + name, nil
}

// tableRef finds a table: of the WITH queries around it, then of the catalogue.
func (b *Binder) tableRef(f *syntax.TableRef, s *Scope) (string, error) {
	w, err := b.commonTable(f, s)
	if err != nil {
		return "", err
	}
	if w == nil {
		return b.resolver.StoredRef(f, s)
	}
	if w.lazy {
		b.lazy++
	}
	if !w.stable {
		b.unstable++
		w.reads++
	}
	text, err := b.Named(s, w.Text, w.Columns, AliasOf(f), f.Columns, f.Name.At)
	if err == nil {
		s.InSchema(w.Schema)
	}
	return text, err
}

// RowID is the name of the hidden column that has the key of a row.
const RowID = "graven_key"

// inView reports whether the query of a stored view is bound. Release 0.1.0 stored views with some constructs that
// PostgreSQL refuses. Those with a clear meaning stay valid there.
func (b *Binder) inView() bool { return b.Depth > 0 && b.Env.Stored }

// joinText writes a join.
func (b *Binder) joinText(j *syntax.Join, s *Scope) (string, error) {
	in := &Scope{Outer: s.Outer, With: s.With, NoAggs: "JOIN conditions", NoWindows: "JOIN conditions", beside: s.aside(), mentions: s.mentions, query: s.query, joins: s.joins}
	in.nullable = s.nullable || j.Kind == "right" || j.Kind == "full"
	first := len(s.joins.members)
	left, err := b.relation(j.Left, in)
	if err != nil {
		return "", err
	}
	l, middle := *in, len(s.joins.members)
	in.beside, in.Relations, in.Columns = in.aside(), nil, nil
	in.nullable = s.nullable || j.Kind == "left" || j.Kind == "full"
	_, nested := j.Right.(*syntax.Join)
	free, freeLeft := func() {}, func() {}
	if nested { // the engine takes it for a query
		free = bar(in.beside.Relations, sqlstate.FeatureNotSupported)
	}
	if j.Kind == "right" || j.Kind == "full" {
		freeLeft = bar(l.Relations, sqlstate.BadColumnReference)
	}
	right, err := b.enclosed(nested, j.Right, in)
	freeLeft()
	free()
	if err != nil {
		return "", err
	}
	r := *in
	in.Relations, in.Columns = slices.Concat(l.Relations, r.Relations), slices.Concat(l.Columns, r.Columns)
	conditions, err := b.joinCondition(j, &l, &r, in)
	if err != nil {
		return "", err
	}
	on, kind := " ON 1", j.Kind
	if kind == "cross" {
		kind = "inner"
	}
	if conditions != nil {
		on = " ON " + b.condition(s.joins, kind, slices.Clip(s.joins.members[middle:]), conditions...)
	} else if kind == "inner" {
		on = ""
	}
	for i, m := range s.joins.members[first:] {
		m.nullable = m.nullable || kind == "full" || kind == map[bool]string{true: "left", false: "right"}[first+i >= middle]
	}
	for kind, side := range map[string]*Scope{"left": &r, "right": &l} {
		if j.Kind != kind && j.Kind != "full" {
			continue
		}
		for _, rel := range side.Relations { // where there is no match all is NULL
			rel.outer = true
			for _, c := range rel.Columns {
				c.NotNull = false
			}
		}
	}
	if j.Alias != "" {
		if err := b.alias(j, in); err != nil {
			return "", err
		}
	}
	s.Relations = append(s.Relations, in.Relations...)
	s.Columns = append(s.Columns, in.Columns...)
	word := map[string]string{"inner": " JOIN ", "cross": " JOIN ", "left": " LEFT JOIN ", "right": " RIGHT JOIN ", "full": " FULL JOIN "}[j.Kind]
	if nested {
		right = "(" + right + ")"
	}
	return left + word + right + on, nil
}

// alias makes one table of a join that has a name.
func (b *Binder) alias(j *syntax.Join, s *Scope) error {
	r := &Relation{Name: j.Alias}
	for _, c := range s.Columns {
		r.Columns = append(r.Columns, &Attribute{Name: c.name, Typ: c.node.Typ, Text: b.Emit(c.node), fields: c.node.fields, Differs: c.node.differs})
		if c.node.isColumn() {
			r.Columns[len(r.Columns)-1].pin = c.node.Cols[0].pin
		}
	}
	var err error
	if r.Columns, err = b.Renamed(r.Columns, j.Columns, j.At, j.Alias); err != nil {
		return err
	}
	s.Relations, s.Columns = []*Relation{r}, nil
	for _, c := range r.Columns {
		c.of = r
		s.Columns = append(s.Columns, visible{c.Name, c.node(j.At)})
	}
	return nil
}

// joinCondition checks ON; with USING and NATURAL it merges the columns of that name.
func (b *Binder) joinCondition(j *syntax.Join, l, r, both *Scope) (conditions []*Node, err error) {
	if j.On != nil {
		n, err := b.guardedCondition(j.On, both, "JOIN conditions")
		if err != nil {
			return nil, err
		}
		return []*Node{n}, nil
	}
	names := j.Using
	if j.Natural {
		for _, c := range l.Columns {
			there := slices.ContainsFunc(r.Columns, func(o visible) bool { return o.name == c.name })
			if there && !slices.Contains(names, c.name) {
				names = append(names, c.name)
			}
		}
	}
	if err := checkWidth(len(names), "columns in USING"); err != nil {
		return nil, err
	}
	var merged []visible
	for _, name := range names {
		a, err := b.shared(l, name, "left", j.At)
		if err != nil {
			return nil, err
		}
		c, err := b.shared(r, name, "right", j.At)
		if err != nil {
			return nil, err
		}
		b.dependsOn((a.differs|c.differs)&differsInValue, j.At)
		same, err := b.compare("=", a, c, j.At)
		if err != nil {
			return nil, err
		}
		conditions = append(conditions, same)
		if a.Typ.Plain() != c.Typ.Plain() { // the merged column has the common type
			t, err := b.common("JOIN/USING", a, c)
			if err == nil && a.Typ.Kind != types.Padded { // it has that type, and keeps its padding
				a, err = b.Cast(a, t, builtin.Implicitly)
			}
			if err == nil {
				c, err = b.Cast(c, t, builtin.Implicitly)
			}
			if err != nil {
				return nil, err
			}
		}
		one := a
		switch j.Kind {
		case "inner":
			if a.Do != nil {
				one = c
			}
		case "right":
			one = c
		case "full":
			if one, err = b.choose("coalesce", []*Node{a, c}, j.At); err != nil {
				return nil, err
			}
		}
		merged = append(merged, visible{name, one})
	}
	both.Columns = append(merged, slices.DeleteFunc(both.Columns, func(c visible) bool { return slices.Contains(names, c.name) })...)
	return conditions, nil
}

// shared is the one column of a side that USING names.
func (b *Binder) shared(s *Scope, name, side string, at int) (found *Node, err error) {
	for _, c := range s.Columns {
		if c.name != name {
			continue
		}
		if found != nil {
			return nil, b.Wrong(at, sqlstate.AmbiguousColumn, "common column name %q appears more than once in %s table", name, side)
		}
		found = c.node.use()
	}
	if found == nil {
		return nil, b.Wrong(at, sqlstate.UndefinedColumn, "column %q specified in USING clause does not exist in %s table", name, side)
	}
	return found, nil
}

// funcRef writes a function whose rows are used as a table.
func (b *Binder) funcRef(f *syntax.FuncRef, s *Scope) (string, error) {
	name, at := f.Call.Name.Name, f.Call.At
	alias := f.Alias
	if alias == "" {
		alias = name
	}
	if text, columns, err := b.resolver.DiffTable(f); text != "" || err != nil {
		if err != nil {
			return "", err
		}
		return b.NamedStored(s, text, columns, alias, f.Columns, at)
	}
	within := s.aside()
	within.NoAggs, within.NoWindows = "functions in FROM", "functions in FROM"
	calls, err := b.setCalls(f, within)
	if err != nil {
		return "", err
	}
	for _, c := range calls {
		for i, a := range c.args {
			if a.Volatile && a.Cols == nil && !a.far { // as a subquery it is evaluated once, not for each row of a join
				c.args[i] = Native(a.Typ, "(SELECT "+b.Emit(a)+")")
			}
		}
	}
	text, columns, err := b.set(calls, f.Ordinal)
	if err != nil {
		return "", err
	}
	single := len(calls) == 1 && len(calls[0].columns) == 1
	if single && columns[0].Name == name {
		columns[0].Name = alias
	}
	if text, err = b.Named(s, text, columns, alias, f.Columns, at); err != nil {
		return "", err
	}
	s.Relations[len(s.Relations)-1].scalar = single && !f.Ordinal && f.Types == nil
	return text, nil
}

func AliasOf(ref *syntax.TableRef) string {
	if ref.Alias != "" {
		return ref.Alias
	}
	return ref.Name.Name
}

package sql

import (
	"slices"
	"strings"

	"graven/sql/internal/builtin"
	"graven/sql/sqlstate"
	"graven/sql/syntax"
)

// from writes a FROM, and makes its relations known.
func (b *binder) from(list []syntax.From, s *scope) (string, error) {
	var texts []string
	for i, f := range list {
		apart := i > 0 && keepsRight(f) // it is one table beside those before it
		free := func() {}
		switch {
		case apart:
			free = bar(s.relations, sqlstate.FeatureNotSupported)
		case i > 0 && s.target:
			free = bar(s.relations[:1], sqlstate.BadColumnReference)
		}
		text, err := b.relation(f, s)
		free()
		if err != nil {
			return "", err
		}
		if apart {
			text = "(" + text + ")"
		}
		texts = append(texts, text)
	}
	for i, r := range s.relations {
		if slices.ContainsFunc(s.relations[:i], r.clashes) {
			return "", sqlstate.New(sqlstate.DuplicateAlias, "table name %q specified more than once", r.name)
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
func bar(tables []*relation, code string) (free func()) {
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
func (b *binder) relation(f syntax.From, s *scope) (string, error) {
	switch f := f.(type) {
	case *syntax.TableRef:
		return b.tableRef(f, s)
	case *syntax.SubQuery:
		if f.Lateral {
			return b.lateral(f, s)
		}
		q, err := b.subquery(f.Query, s.outside())
		if err != nil {
			return "", err
		}
		text, err := b.named(s, "("+q.text+")", q.columns, f.Alias, f.Columns, f.At)
		if err == nil && f.Of != nil {
			s.inSchema(b.resolver.schemaOf(b.catalog, *f.Of))
		}
		return text, err
	case *syntax.FuncRef:
		text, err := b.funcRef(f, s)
		if err == nil && f.Of != nil {
			s.inSchema(b.resolver.schemaOf(b.catalog, *f.Of))
		}
		return text, err
	case *syntax.Join:
		return b.joinText(f, s)
	}
	return "", sqlstate.New(sqlstate.FeatureNotSupported, "this kind of table is not supported: %T", f)
}

// outside is the scope for a query in a FROM: it does not see what stands beside it.
func (s *scope) outside() *scope { return &scope{outer: s.outer, with: s.with} }

// named gives what text stands for a name in the engine, and makes its columns known. Those of the given ones say how
// they are called behind the point.
func (b *binder) named(s *scope, text string, columns []*attribute, alias string, names []string, at int) (string, error) {
	var rowNames []string
	if names != nil && columns != nil && columns[len(columns)-1].name == rowID {
		for _, c := range columns {
			rowNames = append(rowNames, c.name)
		}
	}
	columns, err := b.renamed(columns, names, at, alias)
	if err != nil {
		return "", err
	}
	name := b.relationName()
	r := &relation{name: alias, columns: columns, rowNames: rowNames}
	switch call := strings.HasSuffix(text, ")") && text[0] != '('; {
	case call:
		r.here = name + ".here"
	case columns != nil && columns[len(columns)-1].name == rowID:
		r.here = name + "." + columns[len(columns)-1].text
	case s.nullable && s.mentions != nil && s.mentions(alias):
		text, r.here = "(SELECT *,1 AS here FROM "+text+")", name+".here"
	}
	for _, c := range columns {
		c.text, c.of = name+"."+c.text, r
		c.fields = copied(c.fields, func(f *attribute) string { return name + "." + f.text })
		if c.key {
			r.key = append(r.key, c)
		}
		if !c.hidden {
			s.columns = append(s.columns, visible{c.name, c.node(at)})
		}
	}
	s.relations = append(s.relations, r)
	if b.names != nil {
		b.names[name] = alias
	}
	return text + " AS " + name, nil
}

// tableRef finds a table: of the WITH queries around it, then of the catalogue.
func (b *binder) tableRef(f *syntax.TableRef, s *scope) (string, error) {
	w, err := b.commonTable(f, s)
	if err != nil {
		return "", err
	}
	if w == nil {
		return b.resolver.storedRef(f, s)
	}
	text, err := b.named(s, w.text, w.columns, aliasOf(f), f.Columns, f.Name.At)
	if err == nil {
		s.inSchema(w.schema)
	}
	return text, err
}

// rowID is the name of the hidden column that has the key of a row.
const rowID = "graven_key"

// inView reports whether the query of a view is bound. Release 0.1.0 stored views with some constructs that
// PostgreSQL refuses. Those with a clear meaning stay valid in views.
func (b *binder) inView() bool { return b.depth > 0 }

// joinText writes a join.
func (b *binder) joinText(j *syntax.Join, s *scope) (string, error) {
	in := &scope{outer: s.outer, with: s.with, noAggs: "JOIN conditions", noWindows: "JOIN conditions", beside: s.aside(), mentions: s.mentions}
	in.nullable = s.nullable || j.Kind == "right" || j.Kind == "full"
	left, err := b.relation(j.Left, in)
	if err != nil {
		return "", err
	}
	l := *in
	in.beside, in.relations, in.columns = in.aside(), nil, nil
	in.nullable = s.nullable || j.Kind == "left" || j.Kind == "full"
	_, nested := j.Right.(*syntax.Join)
	free, freeLeft := func() {}, func() {}
	if nested { // the engine takes it for a query
		free = bar(in.beside.relations, sqlstate.FeatureNotSupported)
	}
	if j.Kind == "right" || j.Kind == "full" {
		freeLeft = bar(l.relations, sqlstate.BadColumnReference)
	}
	right, err := b.relation(j.Right, in)
	freeLeft()
	free()
	if err != nil {
		return "", err
	}
	r := *in
	in.relations, in.columns = slices.Concat(l.relations, r.relations), slices.Concat(l.columns, r.columns)
	on, err := b.joinCondition(j, &l, &r, in)
	if err != nil {
		return "", err
	}
	for kind, side := range map[string]*scope{"left": &r, "right": &l} {
		if j.Kind != kind && j.Kind != "full" {
			continue
		}
		for _, rel := range side.relations { // where there is no match all is NULL
			rel.outer = true
			for _, c := range rel.columns {
				c.notNull = false
			}
		}
	}
	if j.Alias != "" {
		if err := b.alias(j, in); err != nil {
			return "", err
		}
	}
	s.relations = append(s.relations, in.relations...)
	s.columns = append(s.columns, in.columns...)
	word := map[string]string{"inner": " JOIN ", "cross": " JOIN ", "left": " LEFT JOIN ", "right": " RIGHT JOIN ", "full": " FULL JOIN "}[j.Kind]
	if nested {
		right = "(" + right + ")"
	}
	return left + word + right + on, nil
}

// alias makes one table of a join that has a name.
func (b *binder) alias(j *syntax.Join, s *scope) error {
	r := &relation{name: j.Alias}
	for _, c := range s.columns {
		r.columns = append(r.columns, &attribute{name: c.name, typ: c.node.typ, text: b.emit(c.node), fields: c.node.fields})
	}
	var err error
	if r.columns, err = b.renamed(r.columns, j.Columns, j.At, j.Alias); err != nil {
		return err
	}
	s.relations, s.columns = []*relation{r}, nil
	for _, c := range r.columns {
		c.of = r
		s.columns = append(s.columns, visible{c.name, c.node(j.At)})
	}
	return nil
}

// joinCondition writes ON; with USING and NATURAL it merges the columns of that name.
func (b *binder) joinCondition(j *syntax.Join, l, r, both *scope) (string, error) {
	if j.On != nil {
		n, err := b.condition(j.On, both, "JOIN conditions")
		if err != nil {
			return "", err
		}
		return " ON " + b.emit(n), nil
	}
	names := j.Using
	if j.Natural {
		for _, c := range l.columns {
			there := slices.ContainsFunc(r.columns, func(o visible) bool { return o.name == c.name })
			if there && !slices.Contains(names, c.name) {
				names = append(names, c.name)
			}
		}
	}
	var conditions []string
	var merged []visible
	for _, name := range names {
		a, err := b.shared(l, name, "left", j.At)
		if err != nil {
			return "", err
		}
		c, err := b.shared(r, name, "right", j.At)
		if err != nil {
			return "", err
		}
		same, err := b.compare("=", a, c, j.At)
		if err != nil {
			return "", err
		}
		conditions = append(conditions, b.emit(same))
		if a.typ.Plain() != c.typ.Plain() { // the merged column has the common type
			t, err := b.common("JOIN/USING", a, c)
			if err == nil {
				a, err = b.cast(a, t, builtin.Implicitly)
			}
			if err == nil {
				c, err = b.cast(c, t, builtin.Implicitly)
			}
			if err != nil {
				return "", err
			}
		}
		one := a
		switch j.Kind {
		case "inner":
			if a.do != nil {
				one = c
			}
		case "right":
			one = c
		case "full":
			if one, err = b.choose("coalesce", []*node{a, c}, j.At); err != nil {
				return "", err
			}
		}
		merged = append(merged, visible{name, one})
	}
	both.columns = append(merged, slices.DeleteFunc(both.columns, func(c visible) bool { return slices.Contains(names, c.name) })...)
	if conditions == nil {
		if j.Kind == "inner" || j.Kind == "cross" {
			return "", nil
		}
		return " ON 1", nil
	}
	return " ON " + strings.Join(conditions, " AND "), nil
}

// shared is the one column of a side that USING names.
func (b *binder) shared(s *scope, name, side string, at int) (found *node, err error) {
	for _, c := range s.columns {
		if c.name != name {
			continue
		}
		if found != nil {
			return nil, b.wrong(at, sqlstate.AmbiguousColumn, "common column name %q appears more than once in %s table", name, side)
		}
		found = c.node
	}
	if found == nil {
		return nil, b.wrong(at, sqlstate.UndefinedColumn, "column %q specified in USING clause does not exist in %s table", name, side)
	}
	return found, nil
}

// funcRef writes a function whose rows are used as a table.
func (b *binder) funcRef(f *syntax.FuncRef, s *scope) (string, error) {
	name, at := f.Call.Name.Name, f.Call.At
	alias := f.Alias
	if alias == "" {
		alias = name
	}
	if text, columns, err := b.resolver.diffTable(f); text != "" || err != nil {
		if err != nil {
			return "", err
		}
		return b.named(s, text, columns, alias, f.Columns, at)
	}
	within := s.aside()
	within.noAggs, within.noWindows = "functions in FROM", "functions in FROM"
	calls, err := b.setCalls(f, within)
	if err != nil {
		return "", err
	}
	for _, c := range calls {
		for i, a := range c.args {
			if a.volatile && a.cols == nil && !a.far { // as a subquery it is evaluated once, not for each row of a join
				c.args[i] = native(a.typ, "(SELECT "+b.emit(a)+")")
			}
		}
	}
	text, columns, err := b.set(calls, f.Ordinal)
	if err != nil {
		return "", err
	}
	single := len(calls) == 1 && len(calls[0].columns) == 1
	if single && columns[0].name == name {
		columns[0].name = alias
	}
	if text, err = b.named(s, text, columns, alias, f.Columns, at); err != nil {
		return "", err
	}
	s.relations[len(s.relations)-1].scalar = single && !f.Ordinal && f.Types == nil
	return text, nil
}

func aliasOf(ref *syntax.TableRef) string {
	if ref.Alias != "" {
		return ref.Alias
	}
	return ref.Name.Name
}

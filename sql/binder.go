package sql

import (
	"errors"
	"slices"
	"strings"
	"unicode/utf8"

	"graven/sql/internal/builtin"
	"graven/sql/internal/pgfmt"
	"graven/sql/internal/tables"
	"graven/sql/sqlstate"
	"graven/sql/syntax"
	"graven/sql/types"
)

// binder checks a statement against the catalogue, and writes the query that the engine runs.
type binder struct {
	session *Session
	env     *builtin.Env
	text    string // of the statement, for the places of errors
	catalog *tables.Catalog
	params  []types.Type // of kind Unknown: not known yet
	args    []any        // their values; nil: they come later

	relations int              // so many have a name in the engine
	calls     map[string]int64 // functions that were given to the engine, by what they compute
	numbers   []int64          // what the engine is to forget when the statement goes
	slots     []*node          // older positions that are read
	depth     int              // of views in views
	defined   map[string]bool  // keys of the definitions that say what the names mean; nil: nobody asks
	beside    *string          // gets the name of a function that does something for the session that calls it; nil: nobody asks
	around    moment           // what tables are read at that say nothing themselves
	late      bool             // constants that cannot be converted are an error when they are needed, not before

	reads map[string]*tables.Table // what is read, by the engine's name; nil: nobody asks
	names map[string]string

	budget budget
}

// binder gives names the meaning that they have in a catalogue. text is the statement's, for the places of errors.
func (s *Session) binder(c *tables.Catalog, text string) *binder {
	return &binder{session: s, env: s.env(), text: text, catalog: c, calls: map[string]int64{}}
}

// relation is what stands in a FROM.
type relation struct {
	name    string // as it can be named
	columns []*attribute
	key     []*attribute // its primary key: whoever groups by that has one row a group
	barred  string       // the code of the error if what is bound now uses it; empty: it can
	outer   bool         // a join may have put NULL in place of its rows
	here    string       // a column that is NULL then, and only then; empty: there is none
	scalar  bool         // its name stands for its one column, not for a row
}

// attribute is a column of a relation.
type attribute struct {
	name    string
	typ     types.Type
	text    string // as the engine names it
	of      *relation
	hidden  bool // not among *
	key     bool // of the primary key
	loose   bool // a quoted literal, which takes the type of where it goes
	notNull bool
	fields  []*attribute // of a row: what it is made of
	table   int64        // oid of the table that has it, and its place there, from 1; 0: it was computed
	place   int
}

// scope is where names are looked up.
type scope struct {
	outer     *scope
	relations []*relation
	columns   []visible        // what * stands for, and what can be named without a table
	merged    map[string]*node // names that mean one thing, whatever else has them
	with      []*common
	windows   []syntax.Window

	grouped   bool
	groups    []group
	groupings *groupings // nil: there is one set, of all groups
	noAggs    string     // why there can be no aggregate here; empty: there can
	noWindows string
	inside    bool // of an aggregate's arguments

	placed   bool                   // the rows want their places, see cut
	target   bool                   // the first table is to change: those beside it cannot use it
	nullable bool                   // a join may put NULL in place of rows that are bound here
	mentions func(name string) bool // whether the query has that name alone; nil: nobody knows

	beside *scope   // what stands before a join in the same FROM, see aside
	sets   *setList // nil: there can be no functions here that return rows
}

// visible is a column of a FROM: that of a table, or what USING and NATURAL have made of two.
type visible struct {
	name string
	node *node
}

// common is a query of a WITH.
type common struct {
	name    string
	text    string // how the engine names it
	columns []*attribute
}

// wrong makes an error about a place in the statement.
func (b *binder) wrong(at int, code, format string, args ...any) *sqlstate.Error {
	err := sqlstate.New(code, format, args...)
	err.At = b.character(at)
	return err
}

func (b *binder) character(at int) int {
	if at <= 0 || at > len(b.text) {
		return 0
	}
	return utf8.RuneCountInString(b.text[:at]) + 1
}

// at gives an error a place, unless it has one.
func (b *binder) at(err error, at int) error {
	if e := (*sqlstate.Error)(nil); errors.As(err, &e) && e.At == 0 {
		same := *e
		same.At = b.character(at)
		return &same
	}
	return err
}

// exprs checks several expressions.
func (b *binder) exprs(list []syntax.Expr, s *scope) (out []*node, err error) {
	for _, x := range list {
		n, err := b.expr(x, s)
		if err != nil {
			return nil, err
		}
		out = append(out, n)
	}
	return out, nil
}

// expr checks an expression. One that the query groups by may be used whatever columns are in it.
func (b *binder) expr(x syntax.Expr, s *scope) (*node, error) {
	if n, err := b.asGroup(x, s); n != nil || err != nil {
		return n, err
	}
	n, err := b.check(x, s)
	if err != nil {
		return nil, err
	}
	return s.shown(n), spend(b, n, bytesPerNode+2*len(n.key))
}

func (b *binder) check(x syntax.Expr, s *scope) (*node, error) {
	switch x := x.(type) {
	case *syntax.Const:
		return b.constant(x)
	case *syntax.Param:
		for len(b.params) < x.N {
			b.params = append(b.params, types.Type{})
		}
		return &node{typ: b.params[x.N-1], param: x.N, key: "$" + string(rune(x.N)), at: x.At}, nil
	case *syntax.Column:
		return b.column(x.Name, s)
	case *syntax.Unary:
		n, err := b.expr(x.X, s)
		if err != nil {
			return nil, err
		}
		return b.unary(x.Op, n, x.At)
	case *syntax.Binary:
		return b.binaryExpr(x, s)
	case *syntax.Is:
		return b.is(x, s)
	case *syntax.Between:
		return b.between(x, s)
	case *syntax.In:
		return b.in(x, s)
	case *syntax.Quantified:
		return b.quantified(x, s)
	case *syntax.Exists:
		text, _, err := b.query(x.Query, s)
		if err != nil {
			return nil, err
		}
		return native(types.Of(types.Bool), "EXISTS ("+text+")"), nil
	case *syntax.Scalar:
		return b.scalar(x.Query, s, x.At)
	case *syntax.ArrayQuery:
		return b.arrayQuery(x, s)
	case *syntax.Array:
		return b.array(x, s)
	case *syntax.Cast:
		n, err := b.expr(x.X, s)
		if err != nil {
			return nil, err
		}
		return b.cast(n, x.Type, builtin.Explicitly)
	case *syntax.Case:
		return b.cases(x, s)
	case *syntax.Subscript:
		return b.subscript(x, s)
	case *syntax.Field:
		return b.field(x, s)
	case *syntax.Call:
		return b.call(x, s)
	case *syntax.Row:
		return b.row(x, s)
	case *syntax.Default:
		return nil, b.wrong(x.At, sqlstate.Syntax, "DEFAULT is not allowed in this context")
	}
	return nil, sqlstate.New(sqlstate.FeatureNotSupported, "an expression of this kind is not supported: %T", x)
}

func (b *binder) constant(x *syntax.Const) (*node, error) {
	var n *node
	switch x.Kind {
	case syntax.NullConst:
		n = constant(types.Of(types.Unknown), nil)
	case syntax.BoolConst:
		n = constant(types.Of(types.Bool), x.Text == "true")
	case syntax.StringConst:
		n = constant(types.Of(types.Unknown), x.Text)
	default:
		for _, k := range []types.Kind{types.Int4, types.Int8, types.Numeric} {
			if v, err := types.Parse(types.Of(k), x.Text); err == nil {
				n = constant(types.Of(k), v)
				break
			} else if k == types.Numeric {
				return nil, b.at(err, x.At)
			}
		}
	}
	n.at = x.At
	return n, nil
}

// column finds a column by its name, in this query and then in those around it.
func (b *binder) column(name syntax.Name, s *scope) (*node, error) {
	for at := s; at != nil; at = at.outer {
		if m := at.merged[name.Name]; m != nil && name.Schema == "" {
			return b.seen(m, at, s)
		}
		var found []*node
		tableThere := false
		for _, c := range at.columns {
			if c.name == name.Name && name.Schema == "" {
				found = append(found, c.node)
			}
		}
		for _, r := range at.relations {
			if name.Schema != "" && r.name != name.Schema {
				continue
			}
			tableThere = tableThere || name.Schema != ""
			for _, c := range r.columns {
				if c.name == name.Name && (c.hidden || name.Schema != "") {
					found = append(found, c.node(name.At))
				}
			}
		}
		switch {
		case len(found) > 1:
			return nil, b.wrong(name.At, sqlstate.AmbiguousColumn, "column reference %q is ambiguous", name.Name)
		case len(found) == 1:
			same := *found[0]
			same.at = name.At
			return b.seen(&same, at, s)
		case tableThere:
			return nil, b.wrong(name.At, sqlstate.UndefinedColumn, "column %s does not exist", name)
		}
	}
	if name.Schema != "" {
		return nil, b.wrong(name.At, sqlstate.UndefinedTable, "missing FROM-clause entry for table %q", name.Schema)
	}
	if row, err := b.wholeRow(name, s); row != nil || err != nil {
		return row, err
	}
	return nil, b.wrong(name.At, sqlstate.UndefinedColumn, "column %q does not exist", name.Name)
}

// seen is a column of a query as another one sees it that lies in that, or is the same.
func (b *binder) seen(n *node, of, by *scope) (*node, error) {
	for _, c := range n.cols {
		if c.of != nil && c.of.barred != "" {
			return nil, b.wrong(n.at, c.of.barred, "invalid reference to FROM-clause entry for table %q", c.of.name)
		}
	}
	if of == by {
		return n, nil
	}
	same := *of.shown(n)
	if !of.inside {
		if err := b.grouped(&same, of); err != nil {
			return nil, err
		}
	}
	same.cols, same.far = nil, true
	return &same, nil
}

func (b *binder) is(x *syntax.Is, s *scope) (*node, error) {
	n, err := b.expr(x.X, s)
	if err != nil {
		return nil, err
	}
	not := map[bool]string{true: "NOT "}[x.Not]
	boolean := types.Of(types.Bool)
	if x.What == "null" && n.typ == types.Of(types.Record) {
		return b.nullRow(n, not)
	}
	if x.What == "null" {
		return native(boolean, "("+b.emit(n)+" IS "+not+"NULL)", n), nil
	}
	if n, err = b.boolean(n, "IS "+strings.ToUpper(x.What)); err != nil {
		return nil, err
	}
	return native(boolean, "("+b.emit(n)+" IS "+not+map[string]string{"true": "1", "false": "0", "unknown": "NULL"}[x.What]+")", n), nil
}

func (b *binder) between(x *syntax.Between, s *scope) (*node, error) {
	compare := func(op string, l, r syntax.Expr) syntax.Expr { return &syntax.Binary{Op: op, L: l, R: r, At: x.At} }
	inside := compare("and", compare(">=", x.X, x.Low), compare("<=", x.X, x.High))
	if x.Symmetric {
		inside = compare("or", inside, compare("and", compare(">=", x.X, x.High), compare("<=", x.X, x.Low)))
	}
	if x.Not {
		inside = &syntax.Unary{Op: "not", X: inside, At: x.At}
	}
	return b.expr(inside, s)
}

func (b *binder) in(x *syntax.In, s *scope) (*node, error) {
	not := map[bool]string{true: "NOT "}[x.Not]
	if x.Query != nil {
		return b.inQuery(x, s, not)
	}
	if l, ok := x.X.(*syntax.Row); ok {
		return b.rowIn(x, l, s)
	}
	n, err := b.expr(x.X, s)
	if err != nil {
		return nil, err
	}
	list, err := b.exprs(x.List, s)
	if err != nil {
		return nil, err
	}
	t, err := b.common("IN", append([]*node{n}, list...)...)
	if err != nil {
		return nil, err
	}
	if err := pgfmt.Comparable(t); err != nil {
		return nil, b.at(err, x.At)
	}
	if n, err = b.cast(n, t.Plain(), builtin.Implicitly); err != nil {
		return nil, err
	}
	var texts []string
	for i := range list {
		if list[i], err = b.cast(list[i], t.Plain(), builtin.Implicitly); err != nil {
			return nil, err
		}
		texts = append(texts, b.emit(list[i]))
	}
	return native(types.Of(types.Bool), "("+b.ordered(n)+" "+not+"IN ("+strings.Join(texts, ",")+"))", append(list, n)...), nil
}

func (b *binder) inQuery(x *syntax.In, s *scope, not string) (*node, error) {
	left := []syntax.Expr{x.X}
	if r, ok := x.X.(*syntax.Row); ok {
		left = r.List
	}
	nodes, err := b.exprs(left, s)
	if err != nil {
		return nil, err
	}
	text, columns, err := b.query(x.Query, s)
	if err != nil {
		return nil, err
	}
	if len(columns) != len(nodes) {
		return nil, b.wrong(x.At, sqlstate.Syntax, "subquery has %d columns, expected %d", len(columns), len(nodes))
	}
	var lefts, rights []string
	name := b.relationName()
	for i, n := range nodes {
		c := native(columns[i].typ, name+"."+columns[i].text)
		l, r, err := b.match("=", n, c, x.At)
		if err != nil {
			return nil, err
		}
		if err := pgfmt.Comparable(l.typ); err != nil {
			return nil, b.at(err, x.At)
		}
		nodes[i] = l
		lefts, rights = append(lefts, b.ordered(l)), append(rights, b.ordered(r))
	}
	l := strings.Join(lefts, ",")
	if len(lefts) > 1 {
		l = "(" + l + ")"
	}
	return native(types.Of(types.Bool), "("+l+" "+not+"IN (SELECT "+strings.Join(rights, ",")+" FROM ("+text+") AS "+name+"))", nodes...), nil
}

func (b *binder) quantified(x *syntax.Quantified, s *scope) (*node, error) {
	if x.Query != nil {
		if x.Op == "=" && !x.All || x.Op == "<>" && x.All {
			return b.in(&syntax.In{X: x.L, Query: x.Query, Not: x.All, At: x.At}, s)
		}
		return b.quantifiedQuery(x, s)
	}
	l, err := b.expr(x.L, s)
	if err != nil {
		return nil, err
	}
	r, err := b.expr(x.R, s)
	if err != nil {
		return nil, err
	}
	return b.quantify(x.Op, x.All, l, r, x.At)
}

// quantifiedQuery is x < ANY (query): true, false and unknown are the greatest, least and NULL among the answers.
func (b *binder) quantifiedQuery(x *syntax.Quantified, s *scope) (*node, error) {
	if _, ok := x.L.(*syntax.Row); ok {
		return nil, b.wrong(x.At, sqlstate.FeatureNotSupported, "this comparison of a row with a query is not supported")
	}
	l, err := b.expr(x.L, s)
	if err != nil {
		return nil, err
	}
	text, columns, err := b.query(x.Query, s)
	if err != nil {
		return nil, err
	}
	if len(columns) != 1 {
		return nil, b.wrong(x.At, sqlstate.Syntax, "subquery must return only one column")
	}
	name := b.relationName()
	one, err := b.binary(x.Op, l, native(columns[0].typ, name+"."+columns[0].text), x.At)
	if err != nil {
		return nil, err
	}
	function, empty, decided := "max", "0", "1"
	if x.All {
		function, empty, decided = "min", "1", "0"
	}
	c := b.emit(one)
	return native(types.Of(types.Bool), "(SELECT CASE WHEN count(*) = 0 THEN "+empty+" WHEN "+function+"("+c+") = "+decided+" THEN "+decided+
		" WHEN count(*) > count("+c+") THEN NULL ELSE "+function+"("+c+") END FROM ("+text+") AS "+name+")", l), nil
}

// scalar is a query whose one value is used. More rows than one are an error.
func (b *binder) scalar(q *syntax.Query, s *scope, at int) (*node, error) {
	text, columns, err := b.query(q, s)
	if err != nil {
		return nil, err
	}
	if len(columns) != 1 {
		return nil, b.wrong(at, sqlstate.Syntax, "subquery must return only one column")
	}
	return native(columns[0].typ, "(SELECT single("+columns[0].text+") FROM ("+text+"))"), nil
}

func (b *binder) arrayQuery(x *syntax.ArrayQuery, s *scope) (*node, error) {
	text, columns, err := b.query(x.Query, s)
	if err != nil {
		return nil, err
	}
	if len(columns) != 1 || columns[0].typ.Array {
		return nil, b.wrong(x.At, sqlstate.Syntax, "subquery must return only one column")
	}
	t := types.ArrayOf(columns[0].typ.Plain())
	element := b.asArray(native(columns[0].typ, columns[0].text))
	n := native(t, "(SELECT coalesce(collect("+b.emit(element)+"),'{}') FROM ("+text+"))")
	return n, nil
}

// asArray writes a value as an array of one, which collect puts together with others.
func (b *binder) asArray(n *node) *node {
	t := types.ArrayOf(n.typ.Plain())
	one := apply("one", t, func(_ *builtin.Env, a []any) (any, error) { return []any{a[0]}, nil }, n)
	one.lenient = true
	return one
}

func (b *binder) array(x *syntax.Array, s *scope) (*node, error) {
	list, err := b.exprs(x.List, s)
	if err != nil {
		return nil, err
	}
	t, err := b.common("ARRAY", list...)
	if err != nil {
		return nil, err
	}
	for i := range list {
		if list[i], err = b.cast(list[i], t.Plain(), builtin.Implicitly); err != nil {
			return nil, err
		}
	}
	n := apply("array", types.ArrayOf(t.Plain()), func(_ *builtin.Env, a []any) (any, error) { return slices.Clone(a), nil }, list...)
	n.lenient = true
	return n, nil
}

func (b *binder) subscript(x *syntax.Subscript, s *scope) (*node, error) {
	n, err := b.expr(x.X, s)
	if err != nil {
		return nil, err
	}
	i, err := b.expr(x.I, s)
	if err != nil {
		return nil, err
	}
	if n.typ.Kind == types.JSONB && !n.typ.Array {
		return b.operate("->", n, i, x.At)
	}
	if n.typ.Kind == types.Name && !n.typ.Array { // its letters, from 0
		return b.function("name_letter", []*node{n, i}, x.At)
	}
	if !n.typ.Array {
		return nil, b.wrong(x.At, sqlstate.DatatypeMismatch, "cannot subscript type %s because it does not support subscripting", n.typ)
	}
	first := int64(1)
	if n.typ == types.Int2Vector || n.typ == types.OIDVector {
		first = 0
	}
	if i, err = b.cast(i, types.Of(types.Int4), builtin.Implicitly); err != nil {
		return nil, err
	}
	return apply("subscript", n.typ.Elem(), func(_ *builtin.Env, a []any) (any, error) {
		list, at := a[0].([]any), a[1].(int64)-first
		if at < 0 || at >= int64(len(list)) {
			return nil, nil
		}
		return list[at], nil
	}, n, i), nil
}

// cases is CASE. The engine computes only what is chosen.
func (b *binder) cases(x *syntax.Case, s *scope) (*node, error) {
	var conds, values []*node
	for _, w := range x.When {
		cond := w.If
		if x.X != nil {
			cond = &syntax.Binary{Op: "=", L: x.X, R: w.If, At: x.At}
		}
		c, err := b.expr(cond, s)
		if err != nil {
			return nil, err
		}
		if c, err = b.boolean(c, "CASE/WHEN"); err != nil {
			return nil, err
		}
		v, err := b.expr(w.Then, s)
		if err != nil {
			return nil, err
		}
		conds, values = append(conds, c), append(values, v)
	}
	last := constant(types.Of(types.Unknown), nil)
	if x.Else != nil {
		var err error
		if last, err = b.expr(x.Else, s); err != nil {
			return nil, err
		}
	}
	values = append(values, last)
	t, err := b.common("CASE", append([]*node{last}, values...)...)
	if err != nil {
		return nil, err
	}
	text := "CASE"
	for i := range values {
		if values[i], err = b.cast(values[i], t, builtin.Implicitly); err != nil {
			return nil, err
		}
		if i < len(conds) {
			text += " WHEN " + b.emit(conds[i]) + " THEN " + b.emit(values[i])
		}
	}
	return native(t, "("+text+" ELSE "+b.emit(values[len(conds)])+" END)", append(conds, values...)...), nil
}

func (b *binder) relationName() string {
	b.relations++
	return "r" + itoa(b.relations)
}

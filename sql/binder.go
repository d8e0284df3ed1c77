package sql

import (
	"errors"
	"strconv"
	"strings"
	"unicode/utf8"

	"graven/sql/internal/builtin"
	"graven/sql/internal/tables"
	"graven/sql/sqlstate"
	"graven/sql/syntax"
	"graven/sql/types"
)

// binder checks a statement against the catalogue, and writes the query that the engine runs.
type binder struct {
	host     bindHost
	resolver relationResolver
	conn     engineConn
	env      *builtin.Env
	text     string // of the statement, for the places of errors
	catalog  *tables.Catalog
	params   []types.Type // of kind Unknown: not known yet

	relations int              // so many have a name in the engine
	calls     map[string]int64 // functions that were given to the engine, by what they compute
	numbers   []int64          // what the engine is to forget when the statement goes
	depth     int              // of views in views
	beside    *string          // gets the name of a function that does something for the session that calls it; nil: nobody asks
	late      bool             // constants that cannot be converted are an error when they are needed, not before

	names map[string]string // aliases, by the engine's name; nil: nobody asks

	budget    budget
	volatiles int // calls of volatile functions so far
	registers int // in use around the expression that is checked, see once
}

// newBinder returns a binder that gives names the meaning that they have in a catalogue.
func newBinder(h bindHost, conn engineConn, r relationResolver, c *tables.Catalog, text string) binder {
	return binder{host: h, conn: conn, resolver: r, env: &builtin.Env{Host: h}, text: text, catalog: c, calls: map[string]int64{}}
}

// fork returns a binder for another query of the same statement, with its own functions in the engine.
func (b *binder) fork(r relationResolver) binder {
	c := *b
	c.resolver, c.calls, c.numbers = r, map[string]int64{}, nil
	return c
}

// relation is what stands in a FROM.
type relation struct {
	name    string // as it can be named
	schema  string // that can qualify the name; empty: none can
	columns []*attribute
	key     []*attribute // its primary key: whoever groups by that has one row a group
	barred  string       // the code of the error if what is bound now uses it; empty: it can
	outer   bool         // a join may have put NULL in place of its rows
	here    string       // a column that is NULL then, and only then; empty: there is none
	scalar  bool         // its name stands for its one column, not for a row

	rowNames []string      // of the fields of its whole row, which a list of aliases does not change for a table; nil: its columns'
	indexed  *indexedTable // nil unless it is a table with a partial or expression index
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

	beside *scope // what stands before a join in the same FROM, see aside
	sets   bool   // set-returning functions are allowed here

	steps     *steps     // of the SELECT; nil: this is another kind of scope
	ordered   bool       // the SELECT has an ORDER BY
	filter    bool       // in a WHERE or ON condition
	recursion *recursion // the query whose recursive term the SELECT is; nil: none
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
	schema  string // of the table without an alias that it stands for, see pinned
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
	return s.shown(n), spend(b, n, n.size())
}

func (b *binder) check(x syntax.Expr, s *scope) (*node, error) {
	switch x := x.(type) {
	case checked:
		return x.node, nil
	case *syntax.Const:
		return b.constant(x)
	case *syntax.Param:
		for len(b.params) < x.N {
			b.params = append(b.params, types.Type{})
		}
		return &node{typ: b.params[x.N-1], param: x.N, key: "$" + itoa(x.N), at: x.At}, nil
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
		return b.exists(x.Query, s)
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
		kind := types.Numeric
		var v any
		if !strings.ContainsAny(x.Text, ".eE") {
			if whole, err := strconv.ParseInt(x.Text, 10, 64); err == nil {
				if kind, v = types.Int8, whole; whole == int64(int32(whole)) {
					kind = types.Int4
				}
			}
		}
		if v == nil {
			var err error
			if v, err = types.Parse(types.Of(kind), x.Text); err != nil {
				return nil, b.at(err, x.At)
			}
		}
		n = constant(types.Of(kind), v)
	}
	n.at = x.At
	return n, nil
}

// column finds a column by its name, in this query and then in those around it.
func (b *binder) column(name syntax.Name, s *scope) (*node, error) {
	if name.Schema != "" {
		return b.qualifiedColumn(name, s)
	}
	for at := s; at != nil; at = at.outer {
		if m := at.merged[name.Name]; m != nil {
			return b.seen(m, at, s)
		}
		var found []*node
		for _, c := range at.columns {
			if c.name == name.Name {
				found = append(found, c.node)
			}
		}
		for _, r := range at.relations {
			for _, c := range r.columns {
				if c.name == name.Name && c.hidden {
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
		}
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

func (b *binder) arrayQuery(x *syntax.ArrayQuery, s *scope) (*node, error) {
	q, err := b.subquery(x.Query, s)
	if err != nil {
		return nil, err
	}
	text, columns := q.text, q.columns
	if len(columns) != 1 {
		return nil, b.wrong(x.At, sqlstate.Syntax, "subquery must return only one column")
	}
	if columns[0].typ.Array {
		return nil, b.wrong(x.At, sqlstate.FeatureNotSupported, "ARRAY of a subquery that returns arrays is not supported; use jsonb_agg")
	}
	t := types.ArrayOf(columns[0].typ.Plain())
	element := b.asArray(native(columns[0].typ, columns[0].text))
	n := q.in(t, "(SELECT coalesce(collect("+b.emit(element)+"),'{}') FROM ("+text+"))")
	return n, nil
}

// asArray writes a value as an array of one, which collect puts together with others.
func (b *binder) asArray(n *node) *node {
	t := types.ArrayOf(n.typ.Plain())
	one := apply("one", t, func(_ *builtin.Env, a []any) (any, error) { return []any{a[0]}, nil }, n)
	one.lenient = true
	return one
}

// cases is CASE. The engine computes only what is chosen.
func (b *binder) cases(x *syntax.Case, s *scope) (*node, error) {
	if !b.inView() {
		s = s.withoutSets()
	}
	if _, row := x.X.(*syntax.Row); x.X == nil || row {
		return b.branches(x, x.X, s)
	}
	n, err := b.expr(x.X, s)
	if err == nil && n.isConst {
		n, err = b.typed(n)
	}
	if err != nil {
		return nil, err
	}
	return b.once(n, func(n *node) (*node, error) { return b.branches(x, checked{n}, s) })
}

// branches writes the WHEN and ELSE of a CASE. operand is what each WHEN is compared with; nil: they are conditions.
func (b *binder) branches(x *syntax.Case, operand syntax.Expr, s *scope) (*node, error) {
	var conds, values []*node
	for _, w := range x.When {
		cond := w.If
		if operand != nil {
			cond = &syntax.Binary{Op: "=", L: operand, R: w.If, At: x.At}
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
	var text strings.Builder
	for i := range values {
		if values[i], err = b.cast(values[i], t, builtin.Implicitly); err != nil {
			return nil, err
		}
		if i < len(conds) {
			text.WriteString(" WHEN " + b.emit(conds[i]) + " THEN " + b.emit(values[i]))
		}
	}
	return native(t, "(CASE"+text.String()+" ELSE "+b.emit(values[len(conds)])+" END)", append(conds, values...)...), nil
}

// typed gives a literal or a parameter without a type the type text.
func (b *binder) typed(n *node) (*node, error) {
	if n.typ.Kind != types.Unknown {
		return n, nil
	}
	return b.cast(n, types.Of(types.Text), builtin.Implicitly)
}

func (b *binder) relationName() string {
	b.relations++
	return "r" + itoa(b.relations)
}

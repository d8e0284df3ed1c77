package bind

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"graven/internal/sql/builtin"
	"graven/internal/sql/ctype"
	"graven/internal/sql/engine"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// Binder checks a statement against the catalogue, and writes the query that the engine runs.
type Binder struct {
	host     Host
	resolver Resolver
	conn     *engine.Conn
	Env      *builtin.Env
	text     string // of the statement, for the places of errors
	Catalog  *tables.Catalog
	Params   []types.Type // of kind Unknown: not known yet
	Typing   *Typing      // nil: all parameters have declared types
	// Offsets are the offsets of window frames that are computed from parameters. The engine's query takes their values
	// as further parameters, after Params.
	Offsets []*Node

	Relations  int              // so many have a name in the engine
	calls      map[string]int64 // functions that were given to the engine, by what they compute
	Numbers    []int64          // what the engine is to forget when the statement goes
	Depth      int              // of views in views
	View       *View            // whose query is bound; nil: none
	Configures *bool            // is set if set_config gets a value from a row; nil: nobody asks
	Beside     *string          // gets the name of a function that does something for the session that calls it; nil: nobody asks
	Late       bool             // constants that cannot be converted are an error when they are needed, not before

	EarlierTypes bool // types are chosen as in release 0.3.0, see earliertypes.go
	retyped      int  // the expressions so far whose value may depend on that

	Ctype     ctype.Rule // for letter case: the vault's, or that of the stored definition which is bound; see ctype.go
	operation ctype.Rule // that of the operator or call which is being checked

	RoundsLiterals  bool                   // quoted literals are rounded as in release 0.4.0, see literalscale.go
	NumericLiterals map[int]NumericLiteral // collects those that this rule is about, by their offsets; nil: nobody asks

	Incomparable *error        // gets the refusal of a use of ingested columns, see differences.go; nil: nobody asks
	KeyValues    *KeyValueUses // nil: the statement has not read graven.keys
	operands     Differences   // of those that were checked so far of the present expression
	kinds        operandKinds  // likewise
	ComputedText *ComputedText // nil: nobody asks

	Shown map[string]Shown // for EXPLAIN, by the engine's name of each relation; nil: nobody asks

	budget    budget
	volatiles int // calls of volatile functions so far
	unstable  int // uses so far of queries that lock rows, or whose rows may differ each time that they are computed
	lazy      int // uses so far of a [Common] that is lazy
	casts     int // casts around the array that is checked
	registers int // in use around the expression that is checked, see once
}

// Shown is what EXPLAIN calls a relation, and the columns of its table in the engine.
type Shown struct {
	Name    string
	Columns []string
}

// New returns a binder that gives names the meaning that they have in a catalogue.
func New(h Host, conn *engine.Conn, r Resolver, c *tables.Catalog, text string) Binder {
	b := Binder{host: h, conn: conn, resolver: r, Env: &builtin.Env{Host: h}, text: text, Catalog: c, calls: map[string]int64{}}
	if c != nil {
		b.Ctype = c.Ctype
	}
	return b
}

// Fork returns a binder for another query of the same statement, with its own functions in the engine.
func (b *Binder) Fork(r Resolver) Binder {
	c := *b
	c.resolver, c.calls, c.Numbers = r, map[string]int64{}, nil
	c.Offsets = nil
	return c
}

// Relation is what stands in a FROM.
type Relation struct {
	Name    string // as it can be named
	Schema  string // that can qualify the name; empty: none can
	Columns []*Attribute
	key     []*Attribute // its primary key: whoever groups by that has one row a group
	barred  string       // the code of the error if what is bound now uses it; empty: it can
	outer   bool         // a join may have put NULL in place of its rows
	here    string       // a column that is NULL then, and only then; empty: there is none
	scalar  bool         // its name stands for its one column, not for a row

	rowNames []string      // of the fields of its whole row, which a list of aliases does not change for a table; nil: its columns'
	present  []*Attribute  // in a view: the columns that a stored relation has now
	Stored   bool          // it is a table of the ledger, with a [SeekColumn]
	Indexed  *IndexedTable // nil unless it is a table with a partial or expression index
	Events   *EventTable   // nil unless it is graven.events
}

// Attribute is a column of a relation.
type Attribute struct {
	Name    string
	Typ     types.Type
	Text    string // as the engine names it
	of      *Relation
	Hidden  bool // not among *
	Key     bool // of the primary key
	Loose   bool // a quoted literal, which takes the type of where it goes
	length  int  // of that literal, in characters
	NotNull bool
	fields  []*Attribute // of a row: what it is made of
	Table   int64        // oid of the table that has it, and its place there, from 1; 0: it was computed
	Place   int
	Origin  Origin
	pin     *Pin // in a view: the stored column that it is

	Differs Differences

	Indexed bool // an index of its table has it
	// Sorted is the hidden column of a stored table that has this column's value, but one greater than all others in
	// place of NULL. The engine passes an order to a table only if NULL comes first in it. Empty: there is none.
	Sorted   string
	computed bool // it is an expression in a subquery that the engine may merge into the query around it
	Database bool // a system table has the name of a database in it

	untyped *Node // the parameter that it is, while that has no type, see [Binder.Open]
}

// Scope is where names are looked up.
type Scope struct {
	Outer     *Scope
	Relations []*Relation
	Columns   []visible        // what * stands for, and what can be named without a table
	Merged    map[string]*Node // names that mean one thing, whatever else has them
	With      []*Common
	windows   []syntax.Window

	grouped   bool
	groups    []group
	groupings *groupings // nil: there is one set, of all groups
	NoAggs    string     // why there can be no aggregate here; empty: there can
	NoWindows string
	inside    bool // of an aggregate's arguments

	limited  bool                   // the query has a LIMIT
	placed   bool                   // the rows want their places, see cut
	Target   bool                   // the first table is to change: those beside it cannot use it
	nullable bool                   // a join may put NULL in place of rows that are bound here
	mentions func(name string) bool // whether the query has that name alone; nil: nobody knows
	query    *syntax.Query          // the SELECT with its order; nil: nobody knows

	beside *Scope // what stands before a join in the same FROM, see aside
	sets   bool   // set-returning functions are allowed here

	joins     *joins     // of the FROM clause; nil: this is another kind of scope
	steps     *steps     // of the SELECT; nil: this is another kind of scope
	ordered   bool       // the SELECT has an ORDER BY
	filter    bool       // in a WHERE or ON condition
	recursion *recursion // the query whose recursive term the SELECT is; nil: none

	condition syntax.Expr // the whole WHERE or ON, if filter is true
	open      bool        // see [Binder.Open]
}

// visible is a column of a FROM: that of a table, or what USING and NATURAL have made of two.
type visible struct {
	name string
	node *Node
}

// Common is a query of a WITH.
type Common struct {
	Name    string
	Text    string // how the engine names it
	Schema  string // of the table without an alias that it stands for, see pinned
	Columns []*Attribute
	stable  bool // it has the same rows throughout the statement
	lazy    bool // it is volatile or recursive, and perhaps only its first rows are to be computed
	reads   int  // while it was not stable
}

// Wrong makes an error about a place in the statement.
func (b *Binder) Wrong(at int, code, format string, args ...any) *sqlstate.Error {
	err := sqlstate.New(code, format, args...)
	err.At = b.character(at)
	return err
}

func (b *Binder) character(at int) int {
	if at <= 0 || at > len(b.text) {
		return 0
	}
	return utf8.RuneCountInString(b.text[:at]) + 1
}

// At gives an error a place, unless it has one.
func (b *Binder) At(err error, at int) error {
	if e := (*sqlstate.Error)(nil); errors.As(err, &e) && e.At == 0 {
		same := *e
		same.At = b.character(at)
		return &same
	}
	return err
}

// Exprs checks several expressions.
func (b *Binder) Exprs(list []syntax.Expr, s *Scope) (out []*Node, err error) {
	for _, x := range list {
		n, err := b.Expr(x, s)
		if err != nil {
			return nil, err
		}
		out = append(out, n)
	}
	return out, nil
}

// Expr checks an expression. One that the query groups by may be used whatever columns are in it.
func (b *Binder) Expr(x syntax.Expr, s *Scope) (*Node, error) {
	outer := b.kinds
	n, err := b.asGroup(x, s)
	if err != nil {
		return nil, err
	}
	if n != nil {
		if syntax.Collated(x) {
			n = n.collated()
		}
		b.kinds = outer | operandKind(n)
		return n, nil
	}
	check := func() error {
		b.kinds = 0
		n, err = b.checkDiffering(x, s)
		return err
	}
	// A SELECT collects steps from some kinds of expressions. With these, only all of it can be bound again.
	err = b.orEarlierTypes(check, func() bool { return s.steps == nil || !b.addsSteps(x) })
	if err != nil {
		return nil, err
	}
	kind := operandKind(n)
	if _, is := x.(*syntax.Param); is && kind == computedText { // it is like a literal
		kind = 0
	}
	b.kinds = outer | kind
	shown := s.shown(n)
	if (shown.differs^n.differs)&hasCollate != 0 { // a group is found regardless of COLLATE
		shown = shown.withDifferences(n.differs)
	}
	return shown, spend(b, n, n.size())
}

func (b *Binder) check(x syntax.Expr, s *Scope) (*Node, error) {
	switch x := x.(type) {
	case checked:
		return x.node, nil
	case *syntax.Const:
		return b.constant(x)
	case *syntax.Param:
		for len(b.Params) < x.N {
			b.Params = append(b.Params, types.Type{})
		}
		return b.param(x.N, x.At), nil
	case *syntax.Column:
		return b.column(x.Name, s)
	case *syntax.Unary:
		n, err := b.Expr(x.X, s)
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
		return b.writtenCast(x, s)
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
		return nil, b.Wrong(x.At, sqlstate.Syntax, "DEFAULT is not allowed in this context")
	}
	return nil, sqlstate.New(sqlstate.FeatureNotSupported, "an expression of this kind is not supported: %T", x)
}

func (b *Binder) constant(x *syntax.Const) (*Node, error) {
	var n *Node
	switch x.Kind {
	case syntax.NullConst:
		n = Constant(types.Of(types.Unknown), nil)
	case syntax.BoolConst:
		n = Constant(types.Of(types.Bool), x.Text == "true")
	case syntax.StringConst:
		n = Constant(types.Of(types.Unknown), x.Text)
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
				return nil, b.At(err, x.At)
			}
		}
		n = Constant(types.Of(kind), v)
	}
	n.At = x.At
	return n, nil
}

// column finds a column by its name, in this query and then in those around it.
func (b *Binder) column(name syntax.Name, s *Scope) (*Node, error) {
	if name.Schema != "" {
		return b.qualifiedColumn(name, s)
	}
	for at := s; at != nil; at = at.Outer {
		if m := at.Merged[name.Name]; m != nil {
			return b.seen(m, at, s)
		}
		var found []*Node
		for _, c := range at.Columns {
			if c.name == name.Name {
				found = append(found, c.node)
			}
		}
		for _, r := range at.Relations {
			for _, c := range r.Columns {
				if c.Name == name.Name && c.Hidden {
					found = append(found, c.node(name.At))
				}
			}
		}
		switch {
		case len(found) > 1:
			return nil, b.Wrong(name.At, sqlstate.AmbiguousColumn, "column reference %q is ambiguous", name.Name)
		case len(found) == 1:
			same := *found[0]
			same.At = name.At
			return b.seen(same.use(), at, s)
		}
	}
	if row, err := b.wholeRow(name, s); row != nil || err != nil {
		return row, err
	}
	return nil, hintVersions(name, b.Wrong(name.At, sqlstate.UndefinedColumn, "column %q does not exist", name.Name))
}

// seen is a column of a query as another one sees it that lies in that, or is the same.
func (b *Binder) seen(n *Node, of, by *Scope) (*Node, error) {
	for _, c := range n.Cols {
		if c.of != nil && c.of.barred != "" {
			return nil, b.Wrong(n.At, c.of.barred, "invalid reference to FROM-clause entry for table %q", c.of.Name)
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
	same.Cols, same.far = nil, true
	return &same, nil
}

func (b *Binder) is(x *syntax.Is, s *Scope) (*Node, error) {
	n, err := b.Expr(x.X, s)
	if err != nil {
		return nil, err
	}
	not := map[bool]string{true: "NOT "}[x.Not]
	boolean := types.Of(types.Bool)
	if x.What == "null" && n.Typ == types.Of(types.Record) {
		return b.nullRow(n, not)
	}
	if x.What == "null" {
		b.leaveUntyped(n)
		return Native(boolean, "("+b.Emit(n)+" IS "+not+"NULL)", n), nil
	}
	if n, err = b.Boolean(n, "IS "+strings.ToUpper(x.What)); err != nil {
		return nil, err
	}
	return Native(boolean, "("+b.Emit(n)+" IS "+not+map[string]string{"true": "1", "false": "0", "unknown": "NULL"}[x.What]+")", n), nil
}

func (b *Binder) between(x *syntax.Between, s *Scope) (*Node, error) {
	return b.Expr(comparisonsOf(x), s)
}

func comparisonsOf(x *syntax.Between) syntax.Expr {
	compare := func(op string, l, r syntax.Expr) syntax.Expr { return &syntax.Binary{Op: op, L: l, R: r, At: x.At} }
	inside := compare("and", compare(">=", x.X, x.Low), compare("<=", x.X, x.High))
	if x.Symmetric {
		inside = compare("or", inside, compare("and", compare(">=", x.X, x.High), compare("<=", x.X, x.Low)))
	}
	if x.Not {
		inside = &syntax.Unary{Op: "not", X: inside, At: x.At}
	}
	return inside
}

func (b *Binder) arrayQuery(x *syntax.ArrayQuery, s *Scope) (*Node, error) {
	q, err := b.Subquery(x.Query, s)
	if err != nil {
		return nil, err
	}
	text, columns := q.Text, q.Columns
	if len(columns) != 1 {
		return nil, b.Wrong(x.At, sqlstate.Syntax, "subquery must return only one column")
	}
	if columns[0].Typ.Array {
		return nil, b.Wrong(x.At, sqlstate.FeatureNotSupported, "ARRAY of a subquery that returns arrays is not supported; use jsonb_agg")
	}
	t := types.ArrayOf(keepingPadding(columns[0].Typ))
	element := b.asArray(Native(columns[0].Typ, columns[0].Text))
	n := q.in(t, "(SELECT coalesce(collect("+b.Emit(element)+"),'{}') FROM ("+text+"))")
	return n, nil
}

// asArray writes a value as an array of one, which collect puts together with others.
func (b *Binder) asArray(n *Node) *Node {
	t := types.ArrayOf(n.Typ.Plain())
	one := Apply("one", t, func(_ *builtin.Env, a []any) (any, error) { return []any{a[0]}, nil }, n)
	one.Lenient = true
	return one
}

// cases is CASE. The engine computes only what is chosen.
func (b *Binder) cases(x *syntax.Case, s *Scope) (*Node, error) {
	if !b.inView() {
		s = s.withoutSets()
	}
	if _, row := x.X.(*syntax.Row); x.X == nil || row {
		return b.branches(x, x.X, s)
	}
	n, err := b.Expr(x.X, s)
	if err == nil && (n.IsConst || b.typesAny(n)) {
		n, err = b.typed(n)
	}
	if err != nil {
		return nil, err
	}
	return b.once(n, func(n *Node) (*Node, error) { return b.branches(x, checked{n}, s) })
}

// branches writes the WHEN and ELSE of a CASE. operand is what each WHEN is compared with; nil: they are conditions.
func (b *Binder) branches(x *syntax.Case, operand syntax.Expr, s *Scope) (*Node, error) {
	var conds, values []*Node
	for _, w := range x.When {
		cond := w.If
		if operand != nil {
			cond = &syntax.Binary{Op: "=", L: operand, R: w.If, At: x.At}
		}
		c, err := b.Expr(cond, s)
		if err != nil {
			return nil, err
		}
		if c, err = b.Boolean(c, "CASE/WHEN"); err != nil {
			return nil, err
		}
		v, err := b.Expr(w.Then, s)
		if err != nil {
			return nil, err
		}
		conds, values = append(conds, c), append(values, v)
	}
	last := Constant(types.Of(types.Unknown), nil)
	if x.Else != nil {
		var err error
		if last, err = b.Expr(x.Else, s); err != nil {
			return nil, err
		}
	}
	values = append(values, last)
	return b.choice("CASE", values, append([]*Node{last}, values...), func(t types.Type, values []*Node) *Node {
		var text strings.Builder
		for i, c := range conds {
			text.WriteString(" WHEN " + b.guard(c) + " THEN " + b.Emit(values[i]))
		}
		return Native(t, "(CASE"+text.String()+" ELSE "+b.Emit(values[len(conds)])+" END)", slices.Concat(conds, values)...)
	})
}

// typed gives a literal or a parameter without a type the type text.
func (b *Binder) typed(n *Node) (*Node, error) {
	if n.Typ.Kind != types.Unknown {
		return n, nil
	}
	return b.Cast(n, types.Of(types.Text), builtin.Implicitly)
}

func (b *Binder) relationName() string {
	b.Relations++
	return "r" + itoa(b.Relations)
}

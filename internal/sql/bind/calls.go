package bind

import (
	"slices"
	"strconv"
	"strings"

	"graven/internal/sql/builtin"
	"graven/internal/sql/pgfmt"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

func itoa(n int) string { return strconv.Itoa(n) }

// call checks a function, which may be an aggregate or one of a window.
func (b *Binder) call(x *syntax.Call, s *Scope) (*Node, error) {
	defer b.leave(b.enter(x))
	name := x.Name.Name
	if x.Slice {
		return b.slice(x, s)
	}
	if x.Name.Schema != "" && x.Name.Schema != "pg_catalog" && x.Name.Schema != "information_schema" {
		return nil, b.Wrong(x.At, sqlstate.UndefinedFunction, "function %s does not exist", x.Name)
	}
	switch {
	case aggregateNames[name]:
		return b.aggregate(x, s)
	case name == "grouping":
		return b.grouping(x, s)
	case windowFunctions[name] != nil:
		return b.windowCall(x, s)
	case x.Over != nil, x.Filter != nil, x.Distinct, x.Order != nil, x.Star:
		if b.host.Functions()[name] == nil && b.host.SetFunctions()[name] == nil {
			return nil, b.Wrong(x.At, sqlstate.UndefinedFunction, "aggregate or window function %s does not exist", name)
		}
		return nil, b.Wrong(x.At, sqlstate.WrongObjectType, "%s is not an aggregate or window function", name)
	case b.host.SetFunctions()[name] != nil:
		return b.setItem(x, s)
	case name == "coalesce" && !b.inView():
		s = s.withoutSets()
	}
	in := x.Args
	if x.Names != nil {
		var err error
		if in, err = b.inOrder(x); err != nil {
			return nil, err
		}
	}
	args, err := b.Exprs(in, s)
	if err != nil {
		return nil, err
	}
	if builtin.JSONMakers[name] {
		return b.makeJSON(name, args, x.At)
	}
	switch name {
	case "pg_typeof":
		if len(args) == 1 {
			return Constant(types.Of(types.Regtype), int64(args[0].Typ.Plain().OID())), nil
		}
	case "coalesce", "greatest", "least":
		if len(args) == 0 {
			return nil, b.Wrong(x.At, sqlstate.Syntax, "%s requires at least one argument", strings.ToUpper(name))
		}
		return b.choose(name, args, x.At)
	case "text":
		if len(args) == 1 && args[0].Param > 0 && (b.typesAny(args[0]) || args[0].Typ == types.Of(types.Text)) {
			return b.typed(args[0])
		}
	case "like_escape", "ilike_escape":
		if len(args) == 3 {
			args[0] = b.matchedText(args[0])
		}
	case "nullif":
		if len(args) != 2 {
			break
		}
		if args[0].Typ.Kind == types.Record {
			return nil, b.Wrong(x.At, sqlstate.FeatureNotSupported, "NULLIF of rows is not supported")
		}
		return b.once(args[0], func(value *Node) (*Node, error) { return b.nullIf(value, args[1], x.At) })
	}
	n, err := b.function(name, args, x.At)
	if err == nil && n.Wild && b.isVolatile(name) {
		n.Volatile = true
		b.volatiles++
	}
	return n, err
}

// nullIf is NULLIF. Its type is that of the left operand of the = operator that compares the two.
func (b *Binder) nullIf(value, other *Node, at int) (*Node, error) {
	isLiteral := value.Typ.Kind == types.Unknown && value.Param == 0
	becomesPadded := isLiteral || b.typesAny(value) || value.Typ.Plain() == types.Of(types.Varchar)
	if becomesPadded && other.Typ.Plain() == types.Of(types.Padded) { // the result has its trailing spaces
		var err error
		if value, err = b.Cast(value, pgfmt.SelfPadded(other.Typ), builtin.Implicitly); err != nil {
			return nil, err
		}
	}
	same, err := b.leftToRight("=", value, other, at)
	if err != nil {
		return nil, err
	}
	other = b.current(other)
	from, to := value.Typ, other.Typ
	asInet := from.Kind == types.CIDR && (value.Param > 0 || other.Param > 0)
	if asInet || from.Kind == types.Unknown || from.Kind == types.Varchar || from.Kind == types.Padded && to.Kind == types.Text || from.IsInteger() && to.IsNumber() && !to.IsInteger() || from.Kind == types.Numeric && to.IsNumber() {
		if value, _, err = b.Match("=", value, other, at); err != nil {
			return nil, err
		}
	}
	return Native(value.Typ, "(CASE WHEN "+b.guard(same)+" THEN NULL ELSE "+b.Emit(value)+" END)", value, other), nil
}

// choose is COALESCE, GREATEST or LEAST.
func (b *Binder) choose(name string, args []*Node, at int) (*Node, error) {
	n, err := b.choice(strings.ToUpper(name), args, args, func(t types.Type, args []*Node) *Node {
		switch {
		case name != "coalesce":
			return greatestOrLeast(name, t, args)
		case len(args) == 1:
			return args[0]
		}
		return Native(t, "coalesce("+commaList(args, b.Emit)+")", args...)
	})
	if err == nil && name != "coalesce" {
		err = b.At(pgfmt.Comparable(n.Typ), at)
	}
	return n, err
}

// greatestOrLeast compares expressions of type t.
func greatestOrLeast(name string, t types.Type, args []*Node) *Node {
	sign := map[string]int{"greatest": 1, "least": -1}[name]
	n := Apply(name, t, func(_ *builtin.Env, a []any) (any, error) {
		var best any
		for _, v := range a {
			if v != nil && (best == nil || pgfmt.Order(t, v, best)*sign > 0) {
				best = v
			}
		}
		return best, nil
	}, args...)
	n.Lenient = true
	return n
}

var aggregateNames = map[string]bool{
	"count": true, "sum": true, "avg": true, "min": true, "max": true, "bool_and": true, "bool_or": true, "every": true,
	"string_agg": true, "array_agg": true, "json_agg": true, "jsonb_agg": true, "json_object_agg": true, "jsonb_object_agg": true,
	"var_pop": true, "var_samp": true, "variance": true, "stddev_pop": true, "stddev_samp": true, "stddev": true,
	"percentile_cont": true, "percentile_disc": true, "mode": true, "bit_and": true, "bit_or": true, "bit_xor": true,
	"corr": true, "covar_pop": true, "covar_samp": true, "regr_avgx": true, "regr_avgy": true, "regr_count": true, "regr_intercept": true,
	"regr_r2": true, "regr_slope": true, "regr_sxx": true, "regr_sxy": true, "regr_syy": true,
}

// hasAggregate reports whether an expression has an aggregate of its own query: one that is no window function.
func hasAggregate(x any) bool {
	found := false
	syntax.Walk(x, func(x any) bool {
		c, ok := x.(*syntax.Call)
		found = found || ok && aggregateNames[c.Name.Name] && c.Over == nil && !c.Slice
		_, query := x.(*syntax.Query)
		return !query
	})
	return found
}

// joined makes one text of an array of them.
func joined(list, delimiter *Node) *Node {
	n := Apply("string_agg", types.Of(types.Text), func(_ *builtin.Env, a []any) (any, error) {
		var parts []string
		values, _ := a[0].([]any)
		for _, v := range values {
			if v != nil {
				parts = append(parts, v.(string))
			}
		}
		if parts == nil {
			return nil, nil
		}
		by, _ := a[1].(string)
		return strings.Join(parts, by), nil
	}, list, delimiter)
	n.Lenient = true
	return n
}

// AggregateText writes an aggregate as the engine knows it, and finds its type.
func (b *Binder) AggregateText(x *syntax.Call, name string, args []*Node) (string, types.Type, error) {
	bigint := types.Of(types.Int8)
	distinct := map[bool]string{true: "DISTINCT "}[x.Distinct]
	if x.Star && name == "count" {
		return "count(*)", bigint, nil
	}
	if want := map[bool]int{true: 2, false: 1}[name == "string_agg" || strings.HasSuffix(name, "object_agg") || builtin.Regressions[name] != nil]; len(args) != want || x.Star {
		return "", bigint, b.Wrong(x.At, sqlstate.UndefinedFunction, "function %s with %d arguments does not exist", name, len(args))
	}
	if len(args) == 2 && x.Distinct && name != "string_agg" {
		return "", bigint, b.Wrong(x.At, sqlstate.FeatureNotSupported, "%s(DISTINCT) is not supported", name)
	}
	a := args[0]
	none := func() (string, types.Type, error) {
		return "", bigint, b.Wrong(x.At, sqlstate.UndefinedFunction, "function %s(%s) does not exist", name, a.Typ.Plain())
	}
	of := func(function string, n *Node) string { return function + "(" + distinct + b.Ordered(n) + ")" }
	if a.Typ.Kind == types.Unknown {
		var err error
		kind := types.Text
		if strings.HasPrefix(name, "bool_") || name == "every" {
			kind = types.Bool
		} else if b.typesAny(a) && (builtin.Regressions[name] != nil || builtin.Spreads[name] != nil) {
			kind = types.Float8
		}
		if a, err = b.Cast(a, types.Of(kind), builtin.Implicitly); err != nil {
			return "", bigint, err
		}
	}
	if builtin.Regressions[name] != nil {
		return b.regressionText(name, args)
	}
	switch name {
	case "count":
		if x.Distinct && a.Typ.Kind == types.JSON {
			return "", bigint, b.At(pgfmt.Comparable(a.Typ), x.At)
		}
		if x.Distinct && a.Typ.Kind == types.Record && !equalAsText(a.fields) {
			return "", bigint, b.Wrong(x.At, sqlstate.FeatureNotSupported, "count(DISTINCT) is not supported for rows with fields whose equal values can be written differently, such as numeric without a scale; count the rows of a SELECT DISTINCT")
		}
		if x.Distinct {
			row, err := b.trimmedRow(a)
			if err != nil {
				return "", bigint, err
			}
			a = row
		}
		return of("count", a), bigint, nil
	case "min", "max":
		if pgfmt.Comparable(a.Typ) != nil || !a.Typ.Array && (a.Typ.Kind == types.Bool || a.Typ.Kind == types.UUIDs || a.Typ.Kind == types.JSONB) {
			return none()
		}
		if a.Typ.Plain() == types.Of(types.Varchar) { // text is compared differently with char(n)
			return of(name, a), types.Of(types.Text), nil
		}
		return of(name, a), keepingPadding(a.Typ), nil
	case "bool_and", "every", "bool_or":
		if a.Typ != types.Of(types.Bool) {
			return none()
		}
		return of(map[bool]string{true: "max", false: "min"}[name == "bool_or"], a), a.Typ, nil
	case "string_agg":
		if a.Typ == types.Of(types.Bytea) && !x.Distinct {
			d, err := b.Cast(args[1], a.Typ, builtin.Implicitly)
			if err != nil {
				return none()
			}
			return "join_strings(" + b.Emit(a) + "," + b.Emit(d) + ")", a.Typ, nil
		}
		d, err := b.Cast(args[1], types.Of(types.Text), builtin.Implicitly)
		if err != nil || !a.Typ.IsText() {
			return none()
		}
		a = b.Trimmed(a)
		if x.Distinct && !d.IsConst {
			return "", bigint, b.Wrong(x.At, sqlstate.FeatureNotSupported, "string_agg(DISTINCT) requires a delimiter that is the same for all rows")
		}
		if x.Distinct { // the engine knows DISTINCT of one argument: the delimiter comes later
			return "collect(DISTINCT " + b.Ordered(b.asArray(a)) + ")", types.ArrayOf(types.Of(types.Text)), nil
		}
		return "join_strings(" + b.Emit(a) + "," + b.Emit(d) + ")", types.Of(types.Text), nil
	case "json_agg", "jsonb_agg", "json_object_agg", "jsonb_object_agg":
		return b.gatherText(name, distinct, args)
	case "array_agg":
		if a.Typ.Array {
			return "", bigint, b.Wrong(x.At, sqlstate.FeatureNotSupported, "array_agg of arrays is not supported; use jsonb_agg")
		}
		if x.Distinct && a.Typ.Kind == types.Record {
			return "", bigint, b.At(pgfmt.Comparable(a.Typ), x.At)
		}
		return "collect(" + distinct + b.Ordered(b.asArray(a)) + ")", types.ArrayOf(keepingPadding(a.Typ)), nil
	}
	if builtin.Ordered[name] && name != "percentile_cont" {
		if pgfmt.Comparable(a.Typ) != nil {
			return none()
		}
		if a.Typ.Array {
			return "", bigint, b.Wrong(x.At, sqlstate.FeatureNotSupported, "%s of arrays is not supported", name)
		}
		return "collect(" + b.Ordered(b.asArray(a)) + ")", types.ArrayOf(keepingPadding(a.Typ)), nil
	}
	if a.Typ.Kind == types.IntervalKind && !a.Typ.Array && (name == "sum" || name == "avg") {
		return of(name+"_interval", a), a.Typ, nil
	}
	if a.Typ.Kind == types.IntervalKind && name == "percentile_cont" {
		return "", bigint, b.Wrong(x.At, sqlstate.FeatureNotSupported, "percentile_cont of intervals is not supported; use extract(epoch FROM …)")
	}
	if !a.Typ.IsNumber() {
		return none()
	}
	float, numeric := types.Of(types.Float8), types.Of(types.Numeric)
	isFloat := a.Typ.Kind == types.Float4 || a.Typ.Kind == types.Float8
	switch {
	case strings.HasPrefix(name, "bit_"):
		if !a.Typ.IsInteger() {
			return none()
		}
		return of(name, a), a.Typ.Plain(), nil
	case name == "percentile_cont":
		a, err := b.Cast(a, float, builtin.Implicitly)
		if err != nil {
			return "", float, err
		}
		return of("collect", b.asArray(a)), types.ArrayOf(float), nil
	case builtin.Spreads[name] != nil && isFloat:
		return of(name+"_float", a), float, nil
	case a.Typ.Kind == types.Float4:
		if name == "avg" {
			return of("avg_float", a), float, nil
		}
		return of("sum_real", a), a.Typ, nil
	case a.Typ.Kind == types.Float8:
		return of(name+"_float", a), float, nil
	case name == "sum" && a.Typ.IsInteger() && a.Typ.Kind != types.Int8:
		return of("sum_int", a), bigint, nil
	}
	return of(name+"_numeric", a), numeric, nil
}

// equalAsText reports whether two rows with these fields are equal exactly if their texts are.
func equalAsText(fields []*Attribute) bool {
	return fields != nil && !slices.ContainsFunc(fields, func(f *Attribute) bool {
		switch f.Typ.Kind {
		case types.Numeric:
			return f.Typ.Mod == 0
		case types.Record:
			return !equalAsText(f.fields)
		}
		return f.Typ.Kind == types.JSON || f.Typ.Kind == types.JSONB || f.Typ.Kind == types.IntervalKind
	})
}

// orderText writes one thing to order by. PostgreSQL takes NULL for the greatest value, the engine for the least.
func (b *Binder) orderText(n *Node, o syntax.Order) (string, error) {
	if n.Typ.Kind == types.Unknown {
		var err error
		if n, err = b.Cast(n, types.Of(types.Text), builtin.Implicitly); err != nil {
			return "", err
		}
	}
	b.sorts(n, o.Expr)
	if err := pgfmt.Comparable(n.Typ); err != nil {
		return "", b.At(err, n.At)
	}
	return b.term(n) + direction(o, n), nil
}

func direction(o syntax.Order, n *Node) string {
	text := map[bool]string{true: " DESC"}[o.Desc]
	last := o.Nulls == "last" || o.Nulls == "" && !o.Desc
	if len(n.Cols) == 1 && n.Cols[0].NotNull && n.Text == n.Cols[0].Text {
		return text // there is none, and an index may have this order
	}
	if last {
		return text + " NULLS LAST"
	}
	return text + " NULLS FIRST"
}

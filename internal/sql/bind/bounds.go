package bind

import (
	"database/sql/driver"
	"encoding/hex"
	"math"
	"math/big"
	"slices"
	"strings"
	"unicode/utf8"

	"graven/internal/sql/builtin"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/layers"
	"graven/internal/sql/packed"
	"graven/internal/sql/types"
)

// An index serves only a comparison of a plain column with a value of its type. This file derives such comparisons from
// other conditions. They are added to the condition that implies them, so they need not be exact.

// Turned maps a comparison to the one that is true for its operands in the other order.
var Turned = map[string]string{"=": "=", "<": ">", "<=": ">=", ">": "<", ">=": "<="}

// indexed reports whether a node is a column of this FROM clause that an index has.
func (j *joins) indexed(n *Node) bool {
	return n.column() != nil && n.column().Indexed && j.alone(n.Text) != nil
}

// collates reports whether a node is an indexed column whose table declares how its values compare.
func (j *joins) collates(n *Node) bool {
	return j.indexed(n) && j.alone(n.Text).Stored && collated(n.Typ) == collated(n.column().Typ)
}

// needsNoCollate reports whether the engine compares two operands by the collation that the table of one declares.
func (b *Binder) needsNoCollate(j *joins, l, r *Node) bool {
	if j.collates(l) {
		return !layers.Mentions(b.Emit(r), "COLLATE")
	}
	return j.collates(r) && l.Settled()
}

// fixed reports whether a node has the same value for all rows of this FROM clause.
func (b *Binder) fixed(j *joins, n *Node) bool {
	members, _ := j.uses(b.Emit(n))
	return members == nil
}

// bounded adds to a comparison or a pattern the bounds that it implies. They are NULL if it is, so the result is the same.
func (b *Binder) bounded(j *joins, n *Node) *Node {
	var bounds []string
	switch {
	case n.Volatile || n.Wild:
	case n.op == "like" || n.op == "~~" || n.op == "^@":
		if column := n.args[0]; j.indexed(column) && column.column().Typ.Kind != types.Padded && n.args[1].Settled() {
			bounds = b.prefixBounds(column, n.args[1], n.op != "^@")
		}
	case n.op == "~":
		if column := n.args[0]; j.indexed(column) && column.column().Typ.Kind == types.Name && n.args[1].IsConst {
			bounds = b.nameBound(column, n.args[1])
		}
	case Turned[n.op] != "":
		for i, side := range n.operands {
			if other := n.operands[1-i]; side.op == "cast" && j.indexed(side.args[0]) && other.Settled() && !other.Wild {
				bounds = b.castBounds([]string{n.op, Turned[n.op]}[i], side.args[0], other)
			}
		}
		// The engine uses no index for the alternatives of an OR that has a COLLATE in it.
		if l, r := n.operands[0], n.operands[1]; bounds != nil {
			n = comparedInGo(n.op, l, r)
		} else if b.needsNoCollate(j, l, r) && b.take(fastpath.BareComparison) {
			return Native(n.Typ, "("+b.Emit(l)+" "+n.op+" "+b.Emit(r)+")", l, r).as(n.op, l, r)
		}
	}
	if bounds == nil {
		return n
	}
	return Native(n.Typ, "("+b.Emit(n)+" AND "+strings.Join(bounds, " AND ")+")", n).as("and", n)
}

// listBounded adds bounds to the text of an IN whose list has another type than its column.
func (b *Binder) listBounded(text string, column *Node, list []*Node) string {
	const most = 100 // the engine limits the depth of an OR
	var each []string
	for _, value := range list {
		if len(list) > most || !value.Settled() || value.Wild {
			return text
		}
		bounds := b.castBounds("=", column, value)
		if bounds == nil {
			return text
		}
		each = append(each, strings.Join(bounds, " AND "))
	}
	return "(" + text + " AND (" + strings.Join(each, " OR ") + "))"
}

// castBounds compares a column with a value of its own type, where the query compares it as another type.
func (b *Binder) castBounds(op string, column, value *Node) (list []string) {
	from, to := column.column().Typ.Plain(), value.Typ.Plain()
	var bound func(e *builtin.Env, v any, sign int64) int64 // at or below the value for -1, at or above for 1
	switch {
	case from.Array || to.Array:
		return nil
	case from.Kind == types.CIDR && to.Kind == types.Inet:
		return b.networkBound(op, column, value)
	case from.IsInteger() && (to.Kind == types.Numeric || to.Kind == types.Float8):
		bound = func(_ *builtin.Env, v any, sign int64) int64 { return integerBound(v, sign) }
	case from.Kind == types.Date && (to.Kind == types.Timestamp || to.Kind == types.TimestampTZ), from.Kind == types.Timestamp && to.Kind == types.TimestampTZ:
		bound = func(e *builtin.Env, v any, sign int64) int64 { return timeBound(e, v.(int64), to, from, sign) }
	default:
		return nil
	}
	if !b.take(fastpath.CastBounds) {
		return nil
	}
	add := func(op string, sign int64) {
		n := Apply("bound "+op, from, func(e *builtin.Env, a []any) (any, error) { return bound(e, a[0], sign), nil }, value)
		list = append(list, column.Text+" "+op+" "+b.Emit(n))
	}
	if op == "=" && from.IsInteger() && (to.Kind == types.Numeric || from.Kind != types.Int8) { // one integer at most is equal
		add("=", -1)
		return list
	}
	if op[0] != '<' {
		add(">=", -1)
	}
	if op[0] != '>' {
		add("<=", 1)
	}
	return list
}

// networkBound is castBounds for a cidr and an inet. No cidr sorts between an address and its network.
func (b *Binder) networkBound(op string, column, address *Node) []string {
	network, err := b.convert(address, types.Of(types.CIDR), builtin.Explicitly)
	if err != nil || !b.take(fastpath.CastBounds) {
		return nil
	}
	return []string{column.Text + " " + strings.TrimSuffix(op, "=") + "= " + b.Emit(network)}
}

// integerBound rounds a number down. For a float that several integers are cast to, it is beyond them by sign.
func integerBound(v any, sign int64) int64 {
	floor := new(big.Int)
	switch x := v.(type) {
	case float64:
		if math.IsNaN(x) || math.Abs(x) >= 1<<64 {
			return map[bool]int64{true: math.MinInt64, false: math.MaxInt64}[x < 0]
		}
		big.NewFloat(math.Floor(x)).Int(floor)
		if math.Abs(x) >= 1<<53 {
			floor.Add(floor, big.NewInt(sign<<11))
		}
	case types.Decimal:
		if !x.IsFinite() {
			return map[bool]int64{true: math.MinInt64, false: math.MaxInt64}[x.Sign() < 0]
		}
		floor.Div(x.Coefficient(), new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(x.Scale())), nil))
	}
	if !floor.IsInt64() {
		return map[bool]int64{true: math.MinInt64, false: math.MaxInt64}[floor.Sign() < 0]
	}
	return floor.Int64()
}

// timeBound converts a moment to the type of a column. Near a change of the zone's offset, a local time may stand for
// a moment with either offset, so the bound covers both.
func timeBound(e *builtin.Env, v int64, from, to types.Type, sign int64) int64 {
	if types.InfinitySign(v) != 0 {
		return v
	}
	local, plain := v, types.Of(types.Timestamp)
	if from.Kind == types.TimestampTZ {
		const around = 48 * 3600 * 1e6
		var candidates []int64
		for _, shift := range []int64{-around, 0, around} {
			near, err := e.Convert(v+shift, from, plain, builtin.Explicitly)
			if err != nil {
				return types.InfiniteTime(int(sign))
			}
			candidates = append(candidates, near.(int64)-shift)
		}
		if local = slices.Min(candidates); sign > 0 {
			local = slices.Max(candidates)
		}
	}
	bound, err := e.Convert(local, plain, to, builtin.Explicitly)
	if err != nil {
		return types.InfiniteTime(int(sign))
	}
	return bound.(int64)
}

// AfterAllText compares as greater than any text.
const AfterAllText = "\xff"

// prefixBounds is the range of the texts that begin as a pattern does. Without wildcards, the pattern is a prefix.
func (b *Binder) prefixBounds(column, pattern *Node, wildcards bool) []string {
	prefixOf := func(v any) (prefix string, isExact bool) {
		text, _ := v.(string)
		if wildcards {
			return likePrefix(text)
		}
		return text, false
	}
	prefix, _ := prefixOf(pattern.Value)
	if pattern.IsConst && prefix == "" || !b.take(fastpath.PrefixBounds) {
		return nil
	}
	name, text := map[bool]string{true: "pattern", false: "prefix"}[wildcards], types.Of(types.Text)
	low := Apply(name+" from", text, func(_ *builtin.Env, a []any) (any, error) {
		prefix, _ := prefixOf(a[0])
		return prefix, nil
	}, pattern)
	high := Apply(name+" to", text, func(_ *builtin.Env, a []any) (any, error) {
		prefix, isExact := prefixOf(a[0])
		if isExact {
			return prefix + "\x01", nil // the next text, because none has a zero byte
		}
		return afterPrefix(prefix), nil
	}, pattern)
	return []string{column.Text + " >= " + b.Emit(low), column.Text + " < " + b.Emit(high)}
}

// likePrefix returns what all matches of a LIKE pattern begin with, and whether that is the only match.
func likePrefix(pattern string) (prefix string, isExact bool) {
	var text []byte
	for i := 0; i < len(pattern); i++ {
		if pattern[i] == '\\' && i+1 < len(pattern) {
			i++
		} else if strings.IndexByte(`%_\`, pattern[i]) >= 0 {
			return string(text), false
		}
		text = append(text, pattern[i])
	}
	return string(text), true
}

// nameBound is the equality that a regular expression of the form ^(name)$ implies. That is how psql looks for a table.
func (b *Binder) nameBound(column, pattern *Node) []string {
	text, _ := pattern.Value.(string)
	name, opens := strings.CutPrefix(text, "^(")
	name, closes := strings.CutSuffix(name, ")$")
	if !opens || !closes || strings.ContainsAny(name, `\^$.|?*+()[]{}`) || !b.take(fastpath.PrefixBounds) {
		return nil
	}
	return []string{column.Text + " = " + b.Emit(Constant(types.Of(types.Text), name))}
}

// afterPrefix returns a text that is greater than all that begin with a prefix.
func afterPrefix(prefix string) string {
	for prefix != "" {
		last, size := utf8.DecodeLastRuneInString(prefix)
		if prefix = prefix[:len(prefix)-size]; utf8.ValidRune(last + 1) {
			return prefix + string(last+1)
		}
	}
	return AfterAllText
}

// SeekColumn is a hidden column of a stored table whose value is greater than any text. A condition that it is at least
// some text is always true, and passes that text to the table. See [Seek].
const SeekColumn = "s"

// rowBounds returns, for a conjunct that compares rows, a bound on the first column, and tells the table about the others.
func (b *Binder) rowBounds(j *joins, c *clause, conjunct *Node) []string {
	op, rows := strings.CutPrefix(conjunct.op, "row ")
	if !rows {
		return nil
	}
	l, r := conjunct.operands[:len(conjunct.operands)/2], conjunct.operands[len(conjunct.operands)/2:]
	if !j.indexed(uncastNetwork(l[0])) {
		l, r, op = r, l, Turned[op]
	}
	l, r = b.networkRows(l, r)
	if op = op[:1] + "="; !j.indexed(l[0]) || !b.take(fastpath.RowBounds) {
		return nil
	}
	list, m := []string{b.Ordered(l[0]) + " " + op + " " + b.Emit(r[0])}, j.alone(l[0].Text)
	n := 0
	for n < len(l) && l[n].column() != nil && j.alone(l[n].Text) == m && b.fixed(j, r[n]) {
		n++
	}
	if n < 2 || !m.showsHidden() || c.kind != "inner" {
		return list
	}
	name := "seek " + op
	for _, column := range l[:n] {
		name += " " + column.Text
	}
	seek := Apply(name, types.Of(types.Bytea), func(_ *builtin.Env, a []any) (any, error) {
		row := []driver.Value{op}
		for i, v := range a {
			row = append(row, int64(l[i].column().Place-1), ToEngine(r[i].Typ, v))
		}
		return packed.Append(nil, row), nil
	}, r[:n]...)
	seek.Lenient = true
	return append(list, m.name+"."+SeekColumn+" >= hex("+b.Emit(seek)+")")
}

// uncastNetwork returns the cidr column that a node casts to inet, or else the node.
func uncastNetwork(n *Node) *Node {
	if n.op == "cast" && n.Typ.Plain() == types.Of(types.Inet) && n.args[0].Typ.Plain() == types.Of(types.CIDR) && n.args[0].column() != nil {
		return n.args[0]
	}
	return n
}

// networkRows is networkBound for two rows. They end at the first cidr column that is compared as an inet: where it
// equals the network of an address, it need not equal the address, so the next columns do not decide.
func (b *Binder) networkRows(l, r []*Node) (columns, values []*Node) {
	i := slices.IndexFunc(l, func(n *Node) bool { return uncastNetwork(n) != n })
	if i < 0 || !r[i].Settled() || r[i].Wild {
		return l, r
	}
	network, err := b.convert(r[i], types.Of(types.CIDR), builtin.Explicitly)
	if err != nil || !b.take(fastpath.CastBounds) {
		return l, r
	}
	return append(l[:i:i], uncastNetwork(l[i])), append(r[:i:i], network)
}

// Seek decodes the text that [SeekColumn] is compared with. Every row that the query needs has values in some columns
// that are, as a row, at least (op is >=) or at most (<=) the given ones.
func Seek(text string) (op string, places []int, values []driver.Value) {
	b, _ := hex.DecodeString(text) // the engine has written it
	row, _ := packed.Read(nil, b)
	for pair := range slices.Chunk(row[1:], 2) {
		places, values = append(places, int(pair[0].(int64))), append(values, pair[1])
	}
	return row[0].(string), places, values
}

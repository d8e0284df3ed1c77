package bind

import (
	"slices"
	"strings"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// Differences says in what the text of a column does not compare as the value that it stands for: that of an ingested
// table's source, of a history's earlier type, or of a key. An expression inherits them from its operands, and a
// statement whose answer could depend on one is refused.
type Differences uint16

// The differences. The first five are the words of a comment.
const (
	onlyText Differences = 1 << iota // the ledger has only the text of a value of another type
	otherCollation
	differsInCase
	computedOrder // the source of the table sorts computed text otherwise; see computedtext.go
	computedCase  // likewise for letter case
	hasCollate    // no difference: a COLLATE clause determines the collation
	Retyped       // only text holds the values of all types that a column has had
	Relabelled    // likewise, but the present type is an enum, whose labels have one spelling
	BytesValue    // it is NULL where a key's value is no text; see [KeyValueUses]
	BytesKey      // likewise for the key itself

	mayBeBytes     = BytesValue | BytesKey
	differsInValue = onlyText | Retyped | mayBeBytes
	differsInOrder = otherCollation | Relabelled
)

// KeyValueUses says what a statement does with keys and their values. Whether one is no text shows only when it is read.
type KeyValueUses struct {
	Searched   Differences // its answer depends on their text
	NullTested Differences // it asks which are NULL
}

// DifferencesOf reads the comment of a column (docs/format.md, section 42).
func DifferencesOf(comment string) (d Differences) {
	list, is := strings.CutPrefix(comment, "graven:differs=")
	if !is {
		return 0
	}
	for word := range strings.SplitSeq(list, ",") {
		if i := slices.Index([]string{"value", "order", "case", "computed-order", "computed-case"}, word); i >= 0 {
			d |= 1 << i
		}
	}
	return d
}

// in returns those that a result of type t keeps.
func (d Differences) in(t types.Type) Differences {
	switch {
	case d == 0, t.Elem().IsText(), t.Kind == types.Record:
		return d
	case t.Kind == types.JSON, t.Kind == types.JSONB:
		return d &^ differsInValue
	}
	return 0
}

// dependsOn notes that the statement's answer depends on some differences.
func (b *Binder) dependsOn(d Differences, at int) {
	if b.KeyValues != nil {
		b.KeyValues.Searched |= d & mayBeBytes
	}
	if d &^= mayBeBytes; d == 0 || b.Incomparable == nil || *b.Incomparable != nil {
		return
	}
	if d&(Retyped|Relabelled) != 0 {
		e := b.Wrong(at, sqlstate.DatatypeMismatch, "a column in this expression has changed its type, so its old and new values are text, and require a cast")
		e.Hint, *b.Incomparable = "Cast the column to its present type, as in COLUMN::integer or COLUMN::timestamptz.", e
		return
	}
	what, hint := "has another letter case in its source", caseHint
	if d&differsInValue != 0 {
		what, hint = "is only the text of its source's value", "Write COLUMN::text to use it as text."
	} else if d&differsInOrder != 0 {
		what, hint = "has another collation in its source", orderHint
	}
	e := b.Wrong(at, sqlstate.FeatureNotSupported, "the answer could differ from that of the ingested database, because a column in this expression %s", what)
	e.Hint, *b.Incomparable = hint, e
}

// equates notes that the statement tests values for equality.
func (b *Binder) equates(n *Node) { b.dependsOn(n.differs&differsInValue, n.At) }

// sorts notes that the statement sorts by n, which is written as x.
func (b *Binder) sorts(n *Node, x syntax.Expr) {
	if b.equates(n); !syntax.Collated(x) {
		b.dependsOn(n.differs&differsInOrder, n.At)
		if operandKind(n) == computedText {
			b.usesComputed(computedOrder)
		}
	}
}

// checkDiffering is [Binder.check], and gives the result its differences.
func (b *Binder) checkDiffering(x syntax.Expr, s *Scope) (*Node, error) {
	outer := b.operands
	b.operands = 0
	n, err := b.check(x, s)
	if err == nil {
		b.noteComputed(x, n)
	}
	if collated := syntax.Collated(x); err == nil && (collated || n.differs|b.operands != 0) {
		same := *n
		if same.differs = b.inherit(x, n).in(n.Typ); collated {
			same.differs = same.differs&differsInValue | hasCollate
		}
		n = &same
		outer |= n.differs
	}
	b.operands = outer
	return n, err
}

// inherit notes the differences on which the operation x depends, and returns those that it passes on to its result n.
func (b *Binder) inherit(x syntax.Expr, n *Node) Differences {
	d, used := b.operands&^hasCollate, differsInValue
	switch x := x.(type) {
	case *syntax.Column, checked:
		return n.differs
	case *syntax.Cast:
		b.dependsOn(d&mayBeBytes, n.At)
		return d &^ differsInValue
	case *syntax.Is:
		if b.KeyValues != nil {
			b.KeyValues.NullTested |= d & mayBeBytes
		}
		return d
	case *syntax.Exists, *syntax.Scalar, *syntax.ArrayQuery, *syntax.Array, *syntax.Row, *syntax.Case, *syntax.Subscript, *syntax.Field:
		return d
	case *syntax.Call:
		if slices.Contains(passesValues, x.Name.Name) && !x.Distinct {
			used = 0
		}
	}
	orders, folds := collationUses(x, n)
	if orders {
		used |= differsInOrder
	}
	if folds {
		used |= differsInCase
	}
	b.dependsOn(d&used, n.At)
	return d
}

// collationUses reports whether the operation x with the result n uses the order or the letter case of its operands, and
// no COLLATE clause determines those.
func collationUses(x syntax.Expr, n *Node) (orders, folds bool) {
	var collated bool
	switch x := x.(type) {
	case *syntax.Binary:
		orders, collated = isOrdering(x.Op), syntax.Collated(x.L) || syntax.Collated(x.R)
	case *syntax.Quantified:
		orders, collated = isOrdering(x.Op), syntax.Collated(x.L) || syntax.Collated(x.R)
	case *syntax.Call:
		orders = slices.Contains([]string{"min", "max", "least", "greatest"}, x.Name.Name) || x.Within || x.Distinct && x.Name.Name != "count"
		orders, collated = orders && differsInOrder.in(n.Typ) != 0, slices.ContainsFunc(x.Args, syntax.Collated)
	}
	return orders && !collated, usesCtype(x) && !collated
}

func isOrdering(op string) bool { return op == "<" || op == "<=" || op == ">" || op == ">=" }

// passesValues are the functions that neither compare nor interpret their arguments.
var passesValues = strings.Fields(`count coalesce pg_typeof concat concat_ws format array_agg string_agg unnest lag lead first_value last_value nth_value
	to_json to_jsonb row_to_json json_agg jsonb_agg json_build_object jsonb_build_object json_build_array jsonb_build_array`)

// yields makes the columns of a query the only operands that it adds to those from before.
func (b *Binder) yields(before Differences, kinds operandKinds, columns *[]*Attribute) {
	b.operands, b.kinds = before, kinds
	for _, c := range *columns {
		b.operands |= c.Differs
	}
}

package bind

import (
	"slices"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// In PostgreSQL, text that comes from no column has the database's default collation. So in a statement that reads an
// ingested table, all text is taken to have it, except a stored column and an expression with a COLLATE clause.

const (
	orderHint = `Write (EXPRESSION) COLLATE "C" to sort it by its bytes, with Z before a. For ORDER BY 1, write that in the select list.`
	caseHint  = `Write COLLATE "C.utf8" after the operand for the case of each Unicode letter, as in name COLLATE "C.utf8" ILIKE '%é%'. COLLATE "C" knows only A to Z.`
)

// ComputedText collects what a statement does with computed text. Its tables are known only when all of it is bound.
type ComputedText struct {
	differs Differences // of the tables that it reads
	used    Differences
}

// ColumnDifferences is [DifferencesOf] for a column of a table that the statement reads. It notes those of the table.
func (b *Binder) ColumnDifferences(comment string) Differences {
	d := DifferencesOf(comment)
	if b.ComputedText != nil {
		b.ComputedText.differs |= d
	}
	return d &^ (computedOrder | computedCase)
}

// operandKinds says which kinds of operands an operation has. A literal without a type is of no kind.
type operandKinds uint8

const (
	computedText operandKinds = 1 << iota
	certainText               // it has a collation of its own, which overrides the default
	otherType
)

func operandKind(n *Node) operandKinds {
	switch {
	case n.Typ.Kind == types.Unknown:
		return 0
	case !holdsText(n.Typ, n.fields):
		return otherType
	case n.differs&hasCollate != 0:
		return certainText
	case n.isColumn():
		if c := n.column(); c.Origin.Table != 0 || c.Table != 0 || c.Hidden {
			return certainText
		}
	}
	return computedText
}

func holdsText(t types.Type, fields []*Attribute) bool {
	return t.Elem().IsText() || t.Kind == types.JSONB || slices.ContainsFunc(fields, func(f *Attribute) bool { return holdsText(f.Typ, f.fields) })
}

func (n *Node) withDifferences(d Differences) *Node {
	same := *n
	same.differs = d
	return &same
}

// collated returns a node as it is with a COLLATE clause.
func (n *Node) collated() *Node { return n.withDifferences(n.differs&differsInValue | hasCollate) }

// noteComputed notes whether the operation x with the result n depends on the default collation.
func (b *Binder) noteComputed(x syntax.Expr, n *Node) {
	if b.kinds != 0 && b.kinds&computedText == 0 || b.kinds&certainText != 0 && hasOneCollation(x) {
		return
	}
	orders, folds := collationUses(x, n)
	if orders {
		b.usesComputed(computedOrder)
	}
	if folds {
		b.usesComputed(computedCase)
	}
}

// hasOneCollation reports whether all operands of x share a collation. Sort keys and the fields of a row have their own.
func hasOneCollation(x syntax.Expr) bool {
	switch x := x.(type) {
	case *syntax.Call:
		return x.Over == nil && x.Order == nil
	case *syntax.Binary:
		return !isRow(x.L)
	case *syntax.Quantified:
		return !isRow(x.L)
	}
	return true
}

func (b *Binder) usesComputed(d Differences) {
	if b.ComputedText != nil {
		b.ComputedText.used |= d
	}
}

// Refusal returns an error if the statement's answer could depend on the default collation of a source.
func (c *ComputedText) Refusal() error {
	what, hint := "letter case", caseHint
	if d := c.differs & c.used; d == 0 {
		return nil
	} else if d&computedCase == 0 {
		what, hint = "collation", orderHint
	}
	e := sqlstate.New(sqlstate.FeatureNotSupported, "the answer could differ from that of the ingested database, because computed text has another %s there", what)
	e.Hint = hint
	return e
}

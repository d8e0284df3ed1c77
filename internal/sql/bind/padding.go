package bind

import (
	"slices"

	"graven/internal/sql/builtin"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/pgfmt"
	"graven/internal/sql/types"
)

// This file decides where an expression of a character type is self-padded, see [pgfmt.SelfPadded]. A cast to any other
// type trims such a value, so an operand that went through [Binder.Match] is compared byte by byte.

// selfPadded returns the type for values of type t that meet others of any length.
func (b *Binder) selfPadded(t types.Type) types.Type {
	if t.Kind != types.Padded || b.EarlierTypes {
		return t.Plain()
	}
	b.retyped++
	return pgfmt.SelfPadded(t)
}

// keepingPadding returns the type of a result that is made of values of type t alone.
func keepingPadding(t types.Type) types.Type {
	if t.Kind == types.Padded {
		return t
	}
	return t.Plain()
}

// withPadding returns t, the common type of some expressions, or a self-padded one if their padding differs.
func (b *Binder) withPadding(t types.Type, list []*Node) types.Type {
	differs := func(n *Node) bool { return n != nil && n.Typ != t && !n.isNull() }
	if t.Kind == types.Padded && !b.EarlierTypes && slices.ContainsFunc(list, differs) {
		return b.selfPadded(t)
	}
	return t
}

// operandType returns the type that a value is cast to in order to become one of type t. No cast may cut or round it.
func operandType(t types.Type) types.Type {
	if pgfmt.IsSelfPadded(t) {
		return t
	}
	return t.Plain()
}

// choice makes an expression that returns one of several values. build gets them in their common type, and may be
// called twice. order lists the values as they decide that type.
func (b *Binder) choice(what string, values, order []*Node, build func(t types.Type, values []*Node) *Node) (*Node, error) {
	in := func(t types.Type) (*Node, error) {
		cast := make([]*Node, len(values))
		for i, v := range values {
			var err error
			if cast[i], err = b.Cast(v, t, builtin.Implicitly); err != nil {
				return nil, err
			}
		}
		return build(t, cast), nil
	}
	t, err := b.commonUnpadded(what, order)
	if err != nil {
		return nil, err
	}
	padded := b.withPadding(t, values)
	n, err := in(padded)
	if err != nil || !pgfmt.IsSelfPadded(padded) || n.Volatile || len(values) == 1 {
		return n, err
	}
	n.unpadded, err = in(pgfmt.Declarable(t))
	return n, err
}

// Trimmed returns a self-padded expression without its trailing spaces, and any other as it is. A CASE or coalesce is
// computed from unpadded operands. That is the form in which an index has it.
func (b *Binder) Trimmed(n *Node) *Node {
	if !pgfmt.IsSelfPadded(n.Typ) {
		return n
	}
	if n.unpadded != nil && b.take(fastpath.UnpaddedChoice) {
		same := *n.unpadded
		same.Cols, same.far, same.At = n.Cols, n.far, n.At
		return &same
	}
	m, _ := b.convert(n, n.Typ.Plain(), builtin.Implicitly) // trimming cannot fail
	return m
}

// matchedText returns the text that a pattern is matched with, which has the padding of char(n).
func (b *Binder) matchedText(n *Node) *Node {
	if n.Typ.Plain() != types.Of(types.Padded) || b.EarlierTypes {
		return n
	}
	return shown(n)
}

// showsAnyPadding reports whether an explicit cast to bpchar must keep spaces that no length accounts for.
func showsAnyPadding(n *Node, to types.Type) bool {
	untyped := n.Typ.Kind == types.Unknown && !n.isNull()
	return to.Kind == types.Padded && to.Mod == 0 && untyped && (n.Param > 0 || to.Array)
}

// trimmedRow returns a row whose text is the same for equal values of its self-padded fields.
func (b *Binder) trimmedRow(row *Node) (*Node, error) {
	var parts []*Node
	changed := false
	for _, f := range row.fields {
		part := row.part(f)
		trimmed, err := b.trimmedRow(b.Trimmed(part))
		if err != nil {
			return nil, err
		}
		parts, changed = append(parts, trimmed), changed || trimmed != part
	}
	if !changed {
		return row, nil
	}
	return b.rowValue(parts, numbered("f", len(parts)), row)
}

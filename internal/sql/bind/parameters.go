package bind

import (
	"slices"

	"graven/internal/sql/pgfmt"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// ambiguousParameter is the code for a parameter whose uses call for different types.
const ambiguousParameter = "42P08"

// Typing is what a binder learns about the parameters that have no declared type. Its forks share it.
//
// As in PostgreSQL, the first conversion of such a parameter fixes its type, and later uses see a value of that type.
// Where the order of the uses matters, a pass of its own finds the types first, see inference.go.
type Typing struct {
	// Inferring makes the binder visit clauses in PostgreSQL's order. The text that it writes then is of no use.
	Inferring bool
	// Inconsistent is set if a use that was read while its parameter had no type does not call for the type that it got.
	Inconsistent error
}

// isUntyped reports whether a node is a parameter that had no type when it was read.
func (n *Node) isUntyped() bool { return n.Param > 0 && n.Typ.Kind == types.Unknown }

// param returns the node of a parameter, with the type that it has so far.
func (b *Binder) param(number, at int) *Node {
	return &Node{Typ: b.Params[number-1], Param: number, Key: "$" + itoa(number), At: at}
}

// typesAny reports whether PostgreSQL's rules are to choose the type of a parameter among some nodes.
func (b *Binder) typesAny(nodes ...*Node) bool {
	return b.Typing != nil && slices.ContainsFunc(nodes, (*Node).isUntyped)
}

// fix gives an untyped parameter a type, unless another use has done so, and returns it with the type that it has.
func (b *Binder) fix(n *Node, to types.Type) *Node {
	has := &b.Params[n.Param-1]
	switch {
	case has.Kind == types.Unknown && b.Inferring() && to.Kind == types.Padded:
		*has = pgfmt.SelfPadded(to) // another use may show its trailing spaces
	case has.Kind == types.Unknown:
		*has = operandType(to)
	case b.Inferring() && has.Plain() != to.Plain() && b.Typing.Inconsistent == nil:
		err := b.Wrong(n.At, ambiguousParameter, "inconsistent types deduced for parameter $%d", n.Param)
		err.Detail, err.Hint = has.Plain().String()+" versus "+to.Plain().String(), inconsistentHint
		b.Typing.Inconsistent = err
	}
	return b.current(n)
}

// leaveUntyped notes a use that gives an untyped parameter no type, which PostgreSQL refuses.
func (b *Binder) leaveUntyped(n *Node) {
	if n.isUntyped() && b.Inferring() && b.Typing.Inconsistent == nil {
		err := b.Wrong(n.At, sqlstate.IndeterminateType, "could not determine data type of parameter $%d", n.Param)
		err.Hint = inconsistentHint
		b.Typing.Inconsistent = err
	}
}

const inconsistentHint = "Pass the value in two parameters, or cast the parameter to the same type in every use."

// current returns a parameter with the type that it has by now, and any other node as it is.
func (b *Binder) current(n *Node) *Node {
	if !n.isUntyped() {
		return n
	}
	return b.param(n.Param, n.At)
}

// operatorType returns the type whose operators PostgreSQL uses for values of type t.
func operatorType(t types.Type) types.Type {
	switch t.Plain() {
	case types.Of(types.Varchar):
		return types.Of(types.Text)
	case types.Of(types.CIDR):
		return types.Of(types.Inet)
	}
	return t.Plain()
}

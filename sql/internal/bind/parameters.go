package bind

import (
	"slices"

	"graven/sql/internal/pgfmt"
	"graven/sql/sqlstate"
	"graven/sql/types"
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
	// Earlier keeps the rules of release 0.4.0, for a statement that PostgreSQL's rules refuse.
	Earlier bool

	// Inconsistent is set if a use that was read while its parameter had no type does not call for the type that it got.
	Inconsistent error
	// Uses has, by the index of each parameter without a declared type, the types that it is converted to. Unknown
	// stands for an output column, whose further use is not known.
	Uses map[int][]types.Type

	declared []types.Type
	guessed  map[int]bool // by the numbers of parameters
}

// NewTyping returns the state for parameters of which those of kind Unknown have no declared type.
func NewTyping(declared []types.Type) *Typing {
	return &Typing{declared: declared, Uses: map[int][]types.Type{}, guessed: map[int]bool{}}
}

// isUntyped reports whether a node is a parameter that had no type when it was read.
func (n *Node) isUntyped() bool { return n.Param > 0 && n.Typ.Kind == types.Unknown }

// parameter returns the number of the parameter whose value a node has, or 0.
func (n *Node) parameter() uint16 {
	if n.isCast {
		return 0
	}
	return max(uint16(n.Param), n.passed)
}

// param returns the node of a parameter, with the type that it has so far.
func (b *Binder) param(number, at int) *Node {
	guessed := b.Typing != nil && b.Typing.guessed[number]
	return &Node{Typ: b.Params[number-1], Param: number, Key: "$" + itoa(number), At: at, guessed: guessed}
}

// typesAny reports whether PostgreSQL's rules are to choose the type of a parameter among some nodes.
func (b *Binder) typesAny(nodes ...*Node) bool {
	return b.Typing != nil && !b.Typing.Earlier && slices.ContainsFunc(nodes, (*Node).isUntyped)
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

// noteUse records that a node is used as a value of some type, if it is a parameter without a declared type.
func (b *Binder) noteUse(n *Node, as types.Type) {
	t, i := b.Typing, int(n.parameter())-1
	if t == nil || !t.Inferring && !t.Earlier || i < 0 || i >= len(t.declared) || t.declared[i].Kind != types.Unknown {
		return
	}
	if as = as.Plain(); !slices.Contains(t.Uses[i], as) {
		t.Uses[i] = append(t.Uses[i], as)
	}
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

// ChangedValue is the error for a value that would change because parameter i, of type has, is also used as another.
func ChangedValue(i int, has, used types.Type) error {
	err := sqlstate.New(ambiguousParameter, "inconsistent types deduced for parameter $%d", i+1)
	err.Detail = "Its type is " + has.Plain().String() + ", which would change this value where it is used as " + used.String() + "."
	err.Hint = "Pass the value in two parameters. A cast of one use would change the value for the other as well."
	return err
}

func errGuessedInteger() error {
	err := sqlstate.New(ambiguousParameter, "a parameter without a type was taken for an integer, so a division would drop its remainder")
	err.Hint = "Cast the parameter, for example to numeric."
	return err
}

package sqlgen

import (
	"fmt"
	"slices"
	"strings"
)

// Node is a part of a statement.
type Node struct {
	// role says what can replace the node: another node with the same role. It is a family for an expression.
	role  string
	parts []*Node
	// write, if set, writes the node in place of its parts. It may write some of them.
	write func(w *writer)
}

// The roles that are no family.
const (
	roleOptional = "optional"
	roleQuery    = "query"
	roleJoin     = "join"
	roleSource   = "source"
)

// Dialect says how to write a statement.
type Dialect struct {
	Postgres   bool // read the past from the tables that [NoteVersions] fills
	NoIndexes  bool // create no index that is not a constraint
	Parameters bool // pass most literals as parameters
	Positions
}

// Positions are places in the log, between which a statement chooses its own.
type Positions struct {
	Created int64 // after the step with [Step.Created]
	Altered int64 // after the step with [Step.Altered]
	Last    int64
}

// Statement is a text with the values of its parameters. A nil value is NULL.
type Statement struct {
	Text   string
	Args   []*string
	Others []*string // other values of the same types, for an earlier run of the prepared statement
	Sorted bool      // the order of the rows is part of the answer
}

type writer struct {
	Dialect
	Statement
	text    strings.Builder
	numbers map[*Node]int // of the parameters
}

// Render writes a statement.
func (n *Node) Render(d Dialect) Statement {
	w := &writer{Dialect: d, numbers: map[*Node]int{}}
	w.node(n)
	w.Text = w.text.String()
	return w.Statement
}

func (w *writer) node(n *Node) {
	if n.write != nil {
		n.write(w)
		return
	}
	for _, part := range n.parts {
		w.node(part)
	}
}

// parameter writes the parameter for a node. A node that occurs twice has one number.
func (w *writer) parameter(n *Node, value, other *string) {
	if w.numbers[n] == 0 {
		w.Args, w.Others = append(w.Args, value), append(w.Others, other)
		w.numbers[n] = len(w.Args)
	}
	fmt.Fprintf(&w.text, "$%d", w.numbers[n])
}

// seq joins nodes, and the texts of other values. It skips nil nodes.
func seq(parts ...any) *Node {
	n := &Node{}
	for _, part := range parts {
		node, isNode := part.(*Node)
		if !isNode {
			text := fmt.Sprint(part)
			node = &Node{write: func(w *writer) { w.text.WriteString(text) }}
		}
		if node != nil {
			n.parts = append(n.parts, node)
		}
	}
	return n
}

// as is seq for a node with a role.
func as(role string, parts ...any) *Node {
	n := seq(parts...)
	n.role = role
	return n
}

func optional(parts ...any) *Node { return as(roleOptional, parts...) }

// list separates items by commas. Each item is optional.
func list(items ...*Node) *Node {
	n := &Node{}
	for _, item := range items {
		n.parts = append(n.parts, optional(item))
	}
	n.write = func(w *writer) {
		separator := ""
		for _, item := range n.parts {
			if item.parts != nil {
				w.text.WriteString(separator)
				w.node(item)
				separator = ", "
			}
		}
	}
	return n
}

// either is one text for Graven and another for PostgreSQL. It is not shrunk, because the two must mean the same.
func either(graven, postgres *Node) *Node {
	return &Node{write: func(w *writer) {
		if w.Postgres {
			w.node(postgres)
		} else {
			w.node(graven)
		}
	}}
}

// Shrink replaces parts of a statement by smaller ones, as long as fails reports that the fault still shows.
func (n *Node) Shrink(fails func() bool) {
	for smaller := true; smaller; {
		smaller = n.shrinkOnce(fails)
	}
}

func (n *Node) shrinkOnce(fails func() bool) (smaller bool) {
	for _, other := range n.replacements() {
		before := n.parts
		n.parts = other
		if fails() {
			smaller = true
			break
		}
		n.parts = before
	}
	for _, part := range n.parts {
		smaller = part.shrinkOnce(fails) || smaller
	}
	return smaller
}

// replacements lists parts that could stand for those of n, and have a shorter text.
func (n *Node) replacements() (all [][]*Node) {
	switch n.role {
	case "":
		return nil
	case roleOptional:
		all = append(all, nil)
	case roleJoin:
		all = append(all, seq("JOIN").parts)
	case "bool":
		all = append(all, seq("true").parts)
	case "int", "numeric", "float":
		all = append(all, seq("(1)").parts)
	}
	var collect func(parts []*Node)
	collect = func(parts []*Node) {
		for _, part := range parts {
			if part.role == n.role && n.role != roleOptional {
				all = append(all, part.parts)
			}
			collect(part.parts)
		}
	}
	collect(n.parts)
	size := func(parts []*Node) int { return len((&Node{parts: parts}).Render(Dialect{}).Text) }
	own := size(n.parts)
	return slices.DeleteFunc(all, func(parts []*Node) bool { return size(parts) >= own })
}

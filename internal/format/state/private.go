package state

import (
	"sync/atomic"

	"graven/internal/format/merkle"
)

// private marks an inner node, in its field written, that is hashed but that no Map can reach yet. Its Edit changes
// it in place. No Moves has the number 0.
//
// Invariant: every node above a private one is private or dirty.
const private = 2

// Root returns the root of the Map that the Edit would give now. It is for a caller that checks the root after each
// group and needs no versions in between: unlike after [Edit.Map], later puts do not copy the nodes that it has hashed.
func (e *Edit) Root() merkle.Hash {
	e.mark = private
	e.finish()
	return StateRoot(spaceLines(e.roots, -1))
}

// share removes the marks of private nodes, before a Map can reach them.
func (e *Edit) share() {
	if e.mark != private {
		return
	}
	e.mark = 0
	for i := range e.roots {
		unmark(&e.roots[i].tree)
	}
}

func unmark(c *child) {
	n, isInner := c.node.(*inner)
	if !isInner {
		return
	}
	if n.isPrivate() {
		n.written = 0
	} else if !c.dirty() {
		return
	}
	unmark(&n.left)
	unmark(&n.right)
}

// isPrivate may be asked of a shared node while [Map.Write] marks it.
func (n *inner) isPrivate() bool { return atomic.LoadUint64(&n.written) == private }

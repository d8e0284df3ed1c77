package verifier

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
)

// node is of a state tree (docs/format.md §9). Unlike package state, it holds what breaks the rules.
type node struct {
	key          string // stored key of a leaf, or routing key
	left, right  *node
	live, height int
	hash         string
	version
}

type version struct {
	op              string
	seq, n, created int
}

func fixed(n, width int) string {
	return string(binary.BigEndian.AppendUint64(nil, uint64(n))[8-width:])
}
func varint(n int) string { return string(binary.AppendUvarint(nil, uint64(n))) }

func shared(a, b string) (n int) {
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}

func (d *dice) word(key, base string) string {
	c := shared(key, base)
	if c > 0 && d.lies("spelling") {
		c--
	}
	if c < 128 && d.lies("varint") {
		return fixed(c|0x80, 1) + "\x00" + varint(len(key)-c) + key[c:]
	}
	return varint(c) + varint(len(key)-c) + key[c:]
}

func (n *node) leafBytes() string {
	return "\x10" + fixed(len(n.key), 2) + n.key + sum("\x00"+n.op) + fixed(n.seq, 8) + fixed(n.n, 8) + fixed(n.created, 8) + fixed(n.live, 1)
}

func (n *node) closed() string { return n.hash + varint(n.live) + fixed(n.height, 1) }

// since is `created`, where a proof has it.
func (n *node) since() string {
	if n.n == 1 {
		return ""
	}
	return varint(n.created)
}

func branch(left *node, route string, right *node) *node {
	child := func(n *node) string { return n.hash + fixed(n.live, 8) + fixed(n.height, 1) }
	hash := sum("\x11" + child(left) + child(right) + fixed(len(route), 2) + route)
	return &node{key: route, left: left, right: right, live: left.live + right.live, height: 1 + max(left.height, right.height), hash: hash}
}

func (n *node) turnRight() *node {
	return branch(n.left.left, n.left.key, branch(n.left.right, n.key, n.right))
}

func (n *node) turnLeft() *node {
	return branch(branch(n.left, n.key, n.right.left), n.right.key, n.right.right)
}

// pair is the node over two leaves.
func (d *dice) pair(a, b *node) *node {
	if b.key < a.key {
		a, b = b, a
	}
	route := b.key[:shared(a.key, b.key)+1]
	if d.lies("route") {
		route = pick(d, b.key, a.key, a.key+"\x00", route[:1], route[:1]+"\x00", "z"+route)
	}
	if d.lies("order") {
		a = b
	}
	n := branch(a, route, b)
	if d.lies("count") {
		n.live += pick(d, 1, 3, 1<<50)
	}
	return n
}

func (d *dice) insert(n, leaf *node) *node {
	switch {
	case n == nil, n.left == nil && n.key == leaf.key:
		return leaf
	case n.left == nil:
		return d.pair(n, leaf)
	}
	left, right := n.left, n.right
	if leaf.key < n.key {
		left = d.insert(left, leaf)
	} else {
		right = d.insert(right, leaf)
	}
	switch {
	case d.lie == "balance":
		d.told++
	case left.height > right.height+1:
		if left.right.height > left.left.height {
			left = left.turnLeft()
		}
		return branch(left, n.key, right).turnRight()
	case right.height > left.height+1:
		if right.left.height > right.right.height {
			right = right.turnRight()
		}
		return branch(left, n.key, right).turnLeft()
	}
	return branch(left, n.key, right)
}

func (n *node) leaves() []*node {
	switch {
	case n == nil:
		return nil
	case n.left == nil:
		return []*node{n}
	}
	return append(n.left.leaves(), n.right.leaves()...)
}

// spaces are a whole state.
type spaces map[byte]*node

func (s spaces) lines(except ...byte) (lines []string) {
	for _, space := range slices.Sorted(maps.Keys(s)) {
		if n := s[space]; !slices.Contains(except, space) {
			lines = append(lines, fmt.Sprintf("%02x %s %d %d", space, b64(n.hash), n.live, n.height))
		}
	}
	return lines
}

// partial is what sorted keys lead to (§10.11).
func (d *dice) partial(n *node, keys []string) string {
	switch {
	case n == nil:
		return "\x00"
	case len(keys) == 0:
		return n.closed()
	case n.left == nil:
		return "\x01" + d.word(n.key, keys[0]) + sum("\x00"+n.op) + varint(n.seq) + varint(n.n) + n.since() + fixed(n.live, 1)
	}
	i, _ := slices.BinarySearch(keys, n.key)
	return fixed(2+d.off("tag"), 1) + d.word(n.key, keys[0]) + d.partial(n.left, keys[:i]) + d.partial(n.right, keys[i:])
}

// folder shortens op lines, each against the one before it (§10.3).
type folder struct{ last string }

func (f *folder) fold(d *dice, line string) string {
	inside := func(i int) bool { return i < len(line) && line[i]&0xc0 == 0x80 }
	head, tail := min(255, shared(f.last, line)), 0
	for head > 0 && (inside(head) || d.lies("spelling")) {
		head--
	}
	for tail < min(255, len(line)-head, len(f.last)-head) && line[len(line)-1-tail] == f.last[len(f.last)-1-tail] {
		tail++
	}
	for tail > 0 && inside(len(line)-tail) {
		tail--
	}
	f.last = line
	return fmt.Sprintf("op %d %d %s\n", head, tail, line[head:len(line)-tail])
}

// cut writes the part of a tree that a range touches (§10.3).
type cut struct {
	*dice
	folder
	from, to          string
	counting, compact bool
	lines             string
}

// piece is a part in bytes; first and last say whether its outermost leaves are open.
type piece struct {
	bytes       string
	closed      int
	first, last bool
}

func (c *cut) part(n *node, low, high string) piece {
	inside := c.from <= low && high <= c.to
	closes := max(low, c.from) >= min(high, c.to) || inside && (c.counting || c.compact && n.live == 0)
	switch {
	case closes != c.lies("closed"):
		return piece{bytes: n.closed(), closed: 1}
	case n.left != nil:
		left, right := c.part(n.left, low, n.key), c.part(n.right, n.key, high)
		p := piece{bytes: fixed(1+left.closed+2*right.closed+2*c.off("tag"), 1) + left.bytes + right.bytes, first: left.first, last: right.last}
		if !left.last || !right.first {
			p.bytes += c.word(n.key, c.from)
		}
		return p
	case (n.live > 0 && !c.counting && c.from <= n.key && n.key < c.to) != c.lies("hidden"):
		c.lines += c.fold(c.dice, n.op)
		return piece{bytes: "\x00" + varint(n.seq) + n.since(), first: true, last: true}
	}
	c.lines += tagged("leaf ", b64(n.leafBytes()))
	return piece{bytes: "\x00", first: true, last: true}
}

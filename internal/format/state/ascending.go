package state

import (
	"bytes"
	"sort"
)

// Next returns the least stored key at or after from that ever had a version, or nil if
// there is none. The caller owns the key. An error says that a page could not be read.
func (m Map) Next(from []byte) ([]byte, error) {
	for l, err := range m.Ascend(from) {
		return l.Key, err
	}
	return nil, nil
}

// Next is [Map.Next] for the keys that the Edit has now.
func (e *Edit) Next(from []byte) ([]byte, error) {
	return Map{&version{roots: e.roots, pages: e.pages}}.Next(from) // a walk reads no hash of a dirty node
}

// PutAll gives the same tree as a call of [Edit.Put] for each leaf in turn. It is faster
// where keys ascend, because it does not return to the root between neighbours.
//
// It returns how many leaves were put. After an error the Edit holds exactly those.
func (e *Edit) PutAll(leaves []Leaf) (done int, err error) {
	for done < len(leaves) {
		if err := e.Put(leaves[done]); err != nil { // which also creates the tree of a new space
			return done, err
		}
		tree := find(e.roots, leaves[done].Key[0])
		end := done + ascending(leaves[done:])
		for done++; done < end; {
			n, err := e.putAscending(tree, leaves[done:end])
			done, e.puts, e.unhashed = done+n, e.puts+n, e.unhashed+n
			if err != nil {
				return done, err
			}
		}
	}
	return done, nil
}

// ascending returns how many leaves at the start are valid, in one space and in strictly
// ascending order. The first one is known to be valid.
func ascending(leaves []Leaf) int {
	for i := 1; i < len(leaves); i++ {
		l, before := &leaves[i], &leaves[i-1]
		if l.Check() != nil || l.Key[0] != before.Key[0] || bytes.Compare(before.Key, l.Key) >= 0 {
			return i
		}
	}
	return len(leaves)
}

// putAscending puts leaves that all belong below c, until the height of c changes, and
// returns how many it put. While that height stays the same, no node above c would rotate,
// so those nodes can be updated once, afterwards.
func (e *Edit) putAscending(c *child, leaves []Leaf) (done int, err error) {
	for height := c.height(); done < len(leaves) && c.height() == height; {
		rest := leaves[done:]
		if _, ok := c.node.(*inner); !ok {
			if err := e.put(c, &rest[0]); err != nil {
				return done, err
			}
			done++
			continue
		}
		n := own(c)
		side := n.side(rest[0].Key)
		if side == &n.left && !n.route.above(rest[len(rest)-1].Key) {
			rest = rest[:sort.Search(len(rest), func(i int) bool { return !n.route.above(rest[i].Key) })]
		}
		put, err := e.putAscending(side, rest)
		done += put
		balance(c, n)
		if err != nil {
			return done, err
		}
	}
	return done, nil
}

// appendToPair is putPair for a key after both keys of a pair that this Edit owns. It
// reuses the pair, which saves a third of the memory that a load in key order allocates.
func (e *Edit) appendToPair(p *pair, l *Leaf) child {
	n := e.work.inner(e.work.leaf(p.a), child{}, newRoute(p.route()))
	p.a, p.b = p.b, e.fresh(l)
	n.right = dirty(p, p.a.live()+p.b.live(), 1)
	return over(n)
}

package cluster

import (
	"sync"

	"graven/internal/cluster/groups"
	"graven/internal/util/syncx"
)

// item is what the loop hands to a group. Exactly one of install, entries and role is set.
type item struct {
	install *groups.Install
	entries []groups.Entry
	own     map[uint64]bool // indexes of entries that this node proposed: their vaults know already
	role    *groups.Role
	do      func() // something that must wait its turn
}

// queue holds items between the loop and the goroutine of a group. It has no bound of its own:
// what is in it is in the memory of the log anyway.
type queue struct {
	mu    sync.Mutex
	items []item
	more  chan struct{} // buffered 1
}

func newQueue() *queue { return &queue{more: make(chan struct{}, 1)} }

func (q *queue) put(it item) {
	q.mu.Lock()
	q.items = append(q.items, it)
	q.mu.Unlock()
	syncx.Signal(q.more)
}

func (q *queue) take() []item {
	q.mu.Lock()
	defer q.mu.Unlock()
	items := q.items
	q.items = nil
	return items
}

// hand gives an item to the group that it is for.
func (n *Node) hand(g groups.GroupID, it item) {
	if g == directoryGroup {
		n.directory.queue.put(it)
		return
	}
	if s := n.shard(g); s != nil {
		s.queue.put(it)
	}
}

// shard returns one of this node, nil if it is not here.
func (n *Node) shard(g groups.GroupID) *shard {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.shards[g]
}

package cluster

import "graven/internal/cluster/groups"

// Ping returns when the loop that drives this node's groups has taken a turn, or has ended. Unlike
// [Node.Status] it blocks for as long as that loop is stuck, so a watchdog outside can notice.
func (n *Node) Ping() {
	_ = n.loop.ask(func(*groups.Host) error { return nil }) // a node that has ended is not stuck
}

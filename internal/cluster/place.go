package cluster

// Place returns the number of nodes, and this node's place among them in the order of their IDs, from 0. Nodes that
// know the same members have different places.
func (n *Node) Place() (place, nodes int) {
	n.directory.mu.RLock()
	defer n.directory.mu.RUnlock()
	for _, m := range n.directory.plan.Nodes {
		if m.ID < n.opts.Self.ID {
			place++
		}
		if m.ID != n.opts.Self.ID {
			nodes++
		}
	}
	return place, nodes + 1
}

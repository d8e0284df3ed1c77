package cluster

// Leads reports whether this node leads a vault now. It suits periodic work that one node should do. For a moment after
// a partition, two nodes may both say so.
func (n *Node) Leads(vault string) bool {
	if s, _ := n.decidedMirror(vault); s != nil {
		return s.leads.Load() != 0
	}
	r, err := n.named(vault)
	return err == nil && r.shard.leads.Load() != 0
}

// Upgraded returns an error if a node that holds a vault answers as release 0.1.0. It cannot know the release of a
// node that is down.
func (n *Node) Upgraded(vault string) error {
	r, err := n.named(vault)
	if err != nil {
		return err
	}
	return r.Upgraded()
}

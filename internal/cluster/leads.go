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

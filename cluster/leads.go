package cluster

import "graven/internal/format/formatgate"

// Leads reports whether this node leads a vault now. It suits periodic work that one node should do. For a moment after
// a partition, two nodes may both say so.
func (n *Node) Leads(vault string) bool {
	if s, _ := n.decidedMirror(vault); s != nil {
		return s.leads.Load() != 0
	}
	r, err := n.named(vault)
	return err == nil && r.shard.leads.Load() != 0
}

// Upgraded returns an error if a node that holds a vault runs release 0.1.0, or is down and may run it.
func (n *Node) Upgraded(vault string) error {
	r, err := n.named(vault)
	if err != nil {
		return err
	}
	return r.Admit(formatgate.ReadWindows)
}

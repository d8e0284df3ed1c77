package cluster

import (
	"bytes"
	"fmt"
	"slices"

	"graven"
	"graven/cluster/groups"
)

// commitRoute returns where a forwarded transaction goes. A leader of release 0.1.0 would write retention facts as
// ordinary keys, and retention could never be switched on afterwards. So facts take a route that it does not know.
func commitRoute(tx []byte) string {
	if head, _, _ := bytes.Cut(tx, []byte{'\n'}); bytes.Contains(head, []byte(`"retention":true`)) {
		return "commit-facts"
	}
	return "commit"
}

// needsUpgrade returns the refusal of a change to retention while nodes run release 0.1.0.
func (n *Node) needsUpgrade(ids ...groups.NodeID) error {
	p, _, _ := n.directory.snapshot()
	var names []string
	for _, m := range slices.Concat(p.Nodes, p.Gone) {
		if slices.Contains(ids, m.ID) {
			names = append(names, m.Name)
		}
	}
	return fmt.Errorf("%w: the nodes %q run a release without retention, and would stop following the vault; upgrade them first", graven.ErrDenied, names)
}

package cluster

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"graven"
	"graven/cluster/groups"
	"graven/internal/engine/vault"
	"graven/internal/format/stampkeys"
)

// commitRoute returns where a forwarded transaction goes. A leader of release 0.1.0 would write retention facts as
// ordinary keys, and retention could never be switched on afterwards. So facts take a route that it does not know.
// So do time stamps, which it would write without their feature, and documents, which it could not read.
func commitRoute(tx []byte) string {
	head, ops, _ := bytes.Cut(tx, []byte{'\n'})
	if bytes.HasPrefix(head, []byte(vault.DocumentPrefix)) || bytes.Contains(head, []byte(`"retention":true`)) || bytes.HasPrefix(ops, []byte(`{"op":"put","space":"00","key":"`+stampkeys.Prefix)) {
		return "commit-facts"
	}
	return "commit"
}

// Upgraded implements [graven/internal/engine/clockwatch.Peers]. A node of release 0.1.0 does not answer with its clock.
func (r *replica) Upgraded(features ...string) error {
	if err := r.mayClose(features); err != nil {
		return err
	}
	c, err := r.compareClocks(time.Time{})
	if err == nil && slices.Contains(features, graven.FeatureProtection) {
		c.old = append(c.old, c.unbound...)
	}
	if err == nil && len(c.old) > 0 {
		return r.shard.node.needsUpgrade(c.old...)
	}
	return err
}

// needsUpgrade returns the refusal of a new feature while nodes run an earlier release.
func (n *Node) needsUpgrade(ids ...groups.NodeID) error {
	p, _, _ := n.directory.snapshot()
	var names []string
	for _, m := range slices.Concat(p.Nodes, p.Gone) {
		if slices.Contains(ids, m.ID) {
			names = append(names, m.Name)
		}
	}
	return fmt.Errorf("%w: the nodes %q run a release without this feature, and would stop following the vault; upgrade them first", graven.ErrReadOnly, names)
}

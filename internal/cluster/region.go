package cluster

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"graven/internal/wire/errkind"
)

// Peers returns [Node.Service] for each other node of this region, by the node's name.
func (n *Node) Peers(service string) map[string]http.RoundTripper {
	p, _, _ := n.directory.snapshot()
	peers := map[string]http.RoundTripper{}
	for _, m := range p.Nodes {
		if m.ID != n.ID() && m.Region == n.region(&p) {
			peers[m.Name] = n.Service(service, m.ID)
		}
	}
	return peers
}

// Incomplete reports whether this node may lack a vault of its region, as it does while it copies one.
func (n *Node) Incomplete() bool {
	p, _, _ := n.directory.snapshot()
	return len(p.Nodes) == 0 || slices.ContainsFunc(p.Vaults, func(v placement) bool {
		s := n.shard(v.Shard)
		if s == nil {
			return v.Region == n.region(&p)
		}
		if s.mirror(v.Name).Size > 0 {
			_, err := n.copyOf(v.Name).vault()
			return err != nil
		}
		r := s.named(v.Name)
		if r == nil { // otherwise only its name was taken
			return !s.met.Load() || (v.To != 0 || v.Moves != 0) && n.departedForGood(v.Name) == nil
		}
		_, err := r.signed()
		return err != nil
	})
}

// withoutShard returns the error for a vault whose shard this node does not have.
func (n *Node) withoutShard(v placement) error {
	p, _, _ := n.directory.snapshot()
	if v.Region == n.region(&p) {
		return fmt.Errorf("vault %q: %w", v.Name, errNotHere)
	}
	return &errkind.ElsewhereError{Vault: v.Name, Region: v.Region, URL: addressOf(&p, v.Region)}
}

// addressOf returns the API address of a node of a region, or "" if none has one.
func addressOf(p *plan, region string) string {
	if i := slices.IndexFunc(p.Nodes, func(m Member) bool { return m.Region == region && m.API != "" }); i >= 0 {
		return p.Nodes[i].API
	}
	return ""
}

// CatchUpAll waits until this node has applied all that its groups had decided before the call. It returns the other regions
// that have vaults, each with the API address of a node, or "" if none has one.
func (n *Node) CatchUpAll(ctx context.Context) (elsewhere map[string]string, err error) {
	// The directory comes last: it names a vault before the vault's shard does.
	for _, g := range append(n.shardIDs(), directoryGroup) {
		await := n.directory.await
		if g != directoryGroup {
			await = n.shard(g).await
		}
		read, err := n.readIndex(ctx, g)
		if err == nil {
			err = await(ctx, read)
		}
		if err != nil {
			return nil, err
		}
	}
	p, _, _ := n.directory.snapshot()
	elsewhere = map[string]string{}
	for _, v := range p.Vaults {
		if v.Region != n.region(&p) {
			elsewhere[v.Region] = addressOf(&p, v.Region)
		}
	}
	return elsewhere, nil
}

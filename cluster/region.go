package cluster

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"

	"graven"
	"graven/internal/engine/vault"
	"graven/internal/service/errkind"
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

// ExportStaged writes a result of [graven.Vault.StageFor] for another node. The output includes the value's key, so send
// it only through [Node.Service].
func (*Node) ExportStaged(w io.Writer, c graven.Content) error { return vault.Content(c).Export(w) }

// ImportStaged stages in this node's replica what [Node.ExportStaged] has written.
func (*Node) ImportStaged(ctx context.Context, v *graven.Vault, r io.Reader) (graven.Content, error) {
	c, err := engine(v).ImportStaged(ctx, r)
	return graven.Content(c), err
}

// Incomplete reports whether this node may lack a vault of its region, as it does while it copies one.
func (n *Node) Incomplete() bool {
	p, _, _ := n.directory.snapshot()
	return len(p.Nodes) == 0 || slices.ContainsFunc(p.Vaults, func(v placement) bool {
		s := n.shard(v.Shard)
		if s == nil {
			return v.Region == n.region(&p)
		}
		r := s.named(v.Name)
		if r == nil { // otherwise only its name was taken
			return !s.met.Load() || v.To != 0 || v.Moves != 0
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
	err := &errkind.ElsewhereError{Vault: v.Name, Region: v.Region}
	if i := slices.IndexFunc(p.Nodes, func(m Member) bool { return m.Region == v.Region && m.API != "" }); i >= 0 {
		err.URL = p.Nodes[i].API
	}
	return err
}

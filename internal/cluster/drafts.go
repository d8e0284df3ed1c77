package cluster

// An unfinished upload is only on the node that receives it, so the report of an erasure asks every node.

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"

	"graven/internal/engine/vault"
	"graven/internal/util/syncx"
)

var _ vault.DraftPeers = (*replica)(nil)

// DraftsOf implements [vault.DraftPeers].
func (r *replica) DraftsOf(ctx context.Context, pseudonym string) []vault.SubjectDrafts {
	n := r.shard.node
	p, _, _ := n.directory.snapshot()
	region := n.region(&p)
	nodes := slices.DeleteFunc(p.Nodes, func(m Member) bool { return m.Region != region || m.ID == n.opts.Self.ID })
	ctx, cancel := context.WithTimeout(ctx, 20*n.opts.Tick)
	defer cancel()
	return syncx.Map(nodes, func(_ int, m Member) (found vault.SubjectDrafts) {
		err := n.getJSON(ctx, m.ID, r.at(m.ID).path("drafts"), url.Values{"pseudonym": {pseudonym}}, &found)
		if errors.As(err, new(*url.Error)) {
			err = errors.New("it does not answer")
		}
		found.Node, found.Err = m.Name, err
		return found
	})
}

func serveDrafts(v *vault.Vault, w http.ResponseWriter, r *http.Request) error {
	found := v.OwnDraftsOf(r.URL.Query().Get("pseudonym"))
	if found.Err != nil {
		return found.Err
	}
	return json.NewEncoder(w).Encode(found)
}

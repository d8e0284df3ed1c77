package serve

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"

	"graven/internal/cluster"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/maintenance/scrub"
	"graven/internal/server"
	"graven/internal/server/safeguards"
	"graven/internal/storage/health"
)

// Health implements [server.Cluster].
func (n *node) Health() (h server.Health, err error) {
	st, err := n.Status()
	if err != nil {
		return h, err
	}
	h.Problems, h.Warnings, h.Faults = st.Problems, st.Warnings, st.Faults
	for _, g := range st.Groups {
		one := server.GroupHealth{Name: fmt.Sprint(g.Group), Led: g.Leader != 0, Applied: g.Applied, Commit: g.Commit, Behind: map[string]int64{}}
		for id, behind := range g.Behind {
			if id == st.Self.ID {
				continue
			}
			name := fmt.Sprint(id)
			for _, m := range st.Nodes {
				if m.ID == id {
					name = m.Name
				}
			}
			one.Behind[name] = behind
		}
		h.Groups = append(h.Groups, one)
	}
	h.Vaults = map[string]bool{}
	for _, v := range st.Vaults {
		if v.State != "elsewhere" {
			h.Vaults[v.Name] = v.State == "here"
		}
	}
	return h, nil
}

// withCertificates adds those of the node's ticket. others may be nil.
func (n *node) withCertificates(others func() []safeguards.Certificate) func() []safeguards.Certificate {
	return func() (all []safeguards.Certificate) {
		if others != nil {
			all = others()
		}
		e := n.mesh.Expiry()
		all = append(all, safeguards.Certificate{Name: "the node's certificate", Expires: e.Node})
		if !e.Authority.IsZero() {
			all = append(all, safeguards.Certificate{Name: "the node's copy of the authority's certificate", Expires: e.Authority})
		}
		return all
	}
}

// clusterHealth is the answer to who asks how the cluster is.
type clusterHealth struct {
	cluster.Status
	Silent []cluster.Member `json:"silent,omitempty"` // nodes that do not answer the one that was asked
	// Peers is what the other nodes say of themselves, by name.
	Peers      map[string]cluster.Readiness `json:"peers,omitempty"`
	Membership membershipStatus             `json:"membership,omitzero"`
}

// survey answers graven cluster status.
func (n *node) survey(ctx context.Context) (clusterHealth, error) {
	answers := n.Survey(ctx)
	st, err := n.Status()
	all := clusterHealth{Status: st, Peers: map[string]cluster.Readiness{}}
	for _, m := range st.Nodes {
		if said, answered := answers[m.ID]; said != nil {
			all.Peers[m.Name] = *said
		} else if !answered && m.ID != st.Self.ID {
			all.Silent = append(all.Silent, m)
		}
	}
	return all, err
}

// openWatched opens a standalone store, and lets the server report on its disk and its signer.
//
//safeguard:writes
func openWatched(ctx context.Context, dir string, o *serveOptions, options *server.Options) (*store.Store, error) {
	open := store.OpenForSync // a centre needs no vault of its own
	if o.edges == "" {
		open = store.Open
		if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("%s: %w", dir, base.ErrNoStore)
		}
	}
	host, err := o.site.host()
	if err != nil {
		return nil, err
	}
	monitor := health.New(host.Disk, o.store.Signer, host.After, health.Period)
	watching, stop := context.WithCancel(context.WithoutCancel(ctx))
	var running sync.WaitGroup
	running.Go(func() { monitor.Run(watching) })
	closeDisk := host.Close
	host.Disk, host.Close = monitor.Disk(), func() error {
		stop()
		running.Wait()
		return closeDisk()
	}
	store, err := open(ctx, host, o.store, scrub.New)
	if err != nil {
		_ = host.Close() // nothing depends on it
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	if o.part == "" {
		monitor.KeepHeadroom(health.Headroom)
	} else {
		monitor.KeepHeadroom(health.Headroom / 8) // many tenants share a disk
	}
	options.Machine = func() server.Health {
		// No other server could take the requests, so this one stays ready for as long as it can serve reads.
		faults := monitor.Check()
		return server.Health{Problems: (faults & health.Stalled).Reasons(), Warnings: (faults &^ health.Stalled).Reasons(), Faults: faults.ByName()}
	}
	return store, nil
}

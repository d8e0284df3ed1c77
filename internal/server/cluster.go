package server

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
)

// Store is where a server finds its vaults: a *[store.Store], or a node of a cluster.
type Store interface {
	// Vault returns a vault for reading and writing. It stays the store's.
	Vault(ctx context.Context, name string) (*vault.Vault, error)
	// Vaults lists the names of those that are here.
	Vaults(ctx context.Context) ([]string, error)
}

// Cluster is what a server needs of its node, where several machines hold the vaults. All of it is
// safe for concurrent use.
type Cluster interface {
	// Name is that of this node.
	Name() string
	// Barrier returns a vault that shows all that was acknowledged, anywhere, before the call.
	Barrier(ctx context.Context, vault string) (*vault.Vault, error)
	// Recent returns one that shows all that was acknowledged until so long ago.
	Recent(ctx context.Context, vault string, age time.Duration) (*vault.Vault, error)
	// CreateVault founds a vault in this node's region.
	CreateVault(ctx context.Context, o base.CreateOptions) error
	// Health is how this node is now.
	Health() (Health, error)
	// Manage answers a request to /cluster/… of somebody who may do everything, with a value that
	// becomes JSON.
	Manage(r *http.Request) (answer any, err error)

	// RegisterService makes h answer what the other nodes of the region send under a name. Nobody else may reach h.
	RegisterService(service string, h http.Handler)
	// Peers returns a transport to that handler on each of those nodes, by the node's name.
	Peers(service string) map[string]http.RoundTripper
	// Incomplete reports whether this node may lack a vault of its region.
	Incomplete() bool
	// CatchUpAll waits until this node has all that its region had acknowledged before the call. It returns the other
	// regions that have vaults, each with the URL of a node, or "" if none is known.
	CatchUpAll(ctx context.Context) (elsewhere map[string]string, err error)

	// MirrorNode returns the name of the node that takes pushes to a mirror, and a context that ends when that changes.
	MirrorNode(ctx context.Context, mirror string) (node string, until context.Context, err error)
	// Mirror returns the mirror of a name on that node. It need not exist yet.
	Mirror(name string, o delta.Options) delta.Target
}

// Health is how a server is. A standalone server has no Groups and no Vaults here.
type Health struct {
	// Problems say why the node cannot answer for all of its vaults. Everybody may read them:
	// they name no vault.
	Problems []string
	// Warnings say why a server that is ready takes no writes. They name no vault either.
	Warnings []string
	// Faults says of each fault of a disk or a signer, by name, whether the server has it.
	Faults map[string]bool
	Groups []GroupHealth
	// Vaults are those that belong to this node; true: its replica is there.
	Vaults map[string]bool
}

// GroupHealth is how a group of nodes is, as one of them sees it.
type GroupHealth struct {
	Name    string
	Led     bool   // somebody leads it
	Applied uint64 // entries that this node has applied
	Commit  uint64 // entries that are decided, as far as it knows
	// Behind is, at its leader, how many entries each member lacks, by name; below 0: nothing was
	// heard of it lately.
	Behind map[string]int64
}

// create makes a vault, wherever vaults are made.
func (s *Server) create(ctx context.Context, o base.CreateOptions) (*vault.Vault, error) {
	if c := s.opts.Cluster; c != nil {
		ctx, cancel := context.WithTimeout(ctx, createWithin)
		defer cancel()
		if err := c.CreateVault(ctx, o); err != nil {
			return nil, err
		}
		return c.Barrier(ctx, o.Vault)
	}
	maker, ok := s.store.(vaultCreator)
	if !ok {
		return nil, fmt.Errorf("%w: this server cannot create vaults", base.ErrReadOnly)
	}
	return maker.CreateVault(ctx, o)
}

// createWithin outlasts the end of a leader. A name that was taken in vain can be tried again.
const createWithin = 20 * time.Second

// manage answers what the command `graven cluster` asks.
func (s *Server) manage(w http.ResponseWriter, r *http.Request) {
	err := fmt.Errorf("%w: only the server's own token can manage the cluster", base.ErrDenied)
	var answer any
	if callerOf(r.Context()).root {
		if err = fmt.Errorf("%w: this server is not part of a cluster", base.ErrNotFound); s.opts.Cluster != nil {
			answer, err = s.manageCurrent(r)
		}
	}
	if err != nil {
		fail(w, err)
		return
	}
	sendJSON(w, r, answer)
}

// manageCurrent is [Cluster.Manage], after the node has caught up if the request asks for a complete answer.
func (s *Server) manageCurrent(r *http.Request) (any, error) {
	if age, _ := statedAge(r.Context()); s.opts.Cluster != nil && age >= 0 && wantsComplete(r.Header) {
		limited, cancel := context.WithTimeout(r.Context(), freshWithin)
		defer cancel()
		if _, err := s.catchUps.reach(limited, s.opts.Cluster, age); err != nil {
			return nil, err
		}
	}
	return s.opts.Cluster.Manage(r)
}

// healthMetrics tell how this server and its groups are when they are asked for.
type healthMetrics struct{ s *Server }

var (
	serverReady  = prometheus.NewDesc("graven_ready", "1 if /readyz answers 200, else 0.", nil, nil)
	serverWrites = prometheus.NewDesc("graven_ready_for_writes", "1 if /readyz?writes answers 200, else 0.", nil, nil)
	serverFault  = prometheus.NewDesc("graven_fault", "1 if the server's disk or signer has this fault, else 0.", []string{"fault"}, nil)
	groupLed     = prometheus.NewDesc("graven_group_led", "1 if this node knows a leader of the group, else 0.", []string{"group"}, nil)
	groupApplied = prometheus.NewDesc("graven_group_applied", "Entries of the group that this node has applied.", []string{"group"}, nil)
	groupCommit  = prometheus.NewDesc("graven_group_commit", "Entries of the group that are committed, as far as this node knows.", []string{"group"}, nil)
	groupBehind  = prometheus.NewDesc("graven_group_behind", "Entries that a member lacks, as seen by the group's leader; -1 if the member is not responding.", []string{"group", "node"}, nil)
	replicaHere  = prometheus.NewDesc("graven_replica_here", "1 if this node's replica of the vault is available, 0 while it is being built.", []string{"vault"}, nil)
)

// Describe implements [prometheus.Collector].
func (m healthMetrics) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{serverReady, serverWrites, serverFault, groupLed, groupApplied, groupCommit, groupBehind, replicaHere} {
		to <- d
	}
}

// Collect implements [prometheus.Collector].
func (m healthMetrics) Collect(to chan<- prometheus.Metric) {
	h := m.s.health()
	tell := func(d *prometheus.Desc, value float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	one := map[bool]float64{true: 1}
	tell(serverReady, one[len(h.obstacles(false)) == 0])
	tell(serverWrites, one[len(h.obstacles(true)) == 0])
	for fault, has := range h.Faults {
		tell(serverFault, one[has], fault)
	}
	for _, g := range h.Groups {
		tell(groupLed, one[g.Led], g.Name)
		tell(groupApplied, float64(g.Applied), g.Name)
		tell(groupCommit, float64(g.Commit), g.Name)
		for node, behind := range g.Behind {
			tell(groupBehind, float64(behind), g.Name, node)
		}
	}
	for vault, here := range h.Vaults {
		tell(replicaHere, one[here], vault)
	}
}

// vaultCreator is a store outside a cluster that can create vaults.
type vaultCreator interface {
	CreateVault(ctx context.Context, o base.CreateOptions) (*vault.Vault, error)
}

var _ vaultCreator = (*store.Store)(nil)

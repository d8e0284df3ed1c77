package serve

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"strconv"
	"time"

	"golang.org/x/net/netutil"

	"graven"
	"graven/cluster"
	"graven/cluster/mesh"
	"graven/cmd/graven/internal/cli"
	"graven/local"
	"graven/server"
)

// node is a node of a cluster, as graven serve has it: a [server.Store] and a [server.Cluster].
type node struct {
	*cluster.Node
	self cluster.Member
	mesh *cluster.Mesh
	log  *slog.Logger
}

// openNode makes the store a node of the cluster whose ticket is in a folder.
func openNode(ctx context.Context, a *cli.App, o *serveOptions) (*node, error) {
	t, err := readTicket(o.cluster)
	if err != nil {
		return nil, err
	}
	if t.Self == nil {
		return nil, cli.Usage("--cluster %s: this is not a node's ticket; the authority directory is only for graven cluster add", o.cluster)
	}
	file := func(name string) string { return filepath.Join(o.cluster, name) }
	who, err := mesh.LoadIdentity(file(nodeCert), file(nodeKey), file(authorityCert))
	if err != nil {
		return nil, cli.Usage("--cluster %s: %w", o.cluster, err)
	}
	id, err := t.id()
	if err != nil {
		return nil, err
	}
	address := t.Self.Address
	if o.clusterListen != "" {
		address = o.clusterListen
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, cli.WithHint(err, "Use --cluster-listen to listen on a different local address. The other nodes must still be able to reach this one at "+t.Self.Address+".")
	}
	log := slog.New(slog.NewTextHandler(a.Err, &slog.HandlerOptions{Level: slog.LevelWarn}))
	way, err := cluster.Connect(mesh.Options{Cluster: id, Node: mesh.NodeID(t.Self.ID), Identity: who, Listener: netutil.LimitListener(l, maxPeers), Logger: log}, append(t.Founders, t.Known...))
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	host, err := local.Host(a.Conf.Store)
	if err != nil {
		return nil, errors.Join(err, way.Close())
	}
	o.store.Logger = log
	n, err := cluster.Open(ctx, host, o.store, cluster.Options{
		Self: *t.Self, Founders: t.Founders, Known: t.Known, Shards: t.Shards, Network: way, Bind: way.Bind, Logger: log,
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", a.Conf.Store, err), way.Close(), host.Close())
	}
	return &node{n, *t.Self, way, log}, nil
}

// Close ends this node's part in the cluster.
func (n *node) Close() error { return errors.Join(n.Node.Close(), n.mesh.Close()) }

// handOverWithin is how long a node that ends tries to give away what it leads.
const handOverWithin = 5 * time.Second

// maxPeers is how many connections the port for peers takes at a time. A stranger's ends within
// seconds, and must not take the files that the store needs.
const maxPeers = 1000

// leave gives away what this node leads, so that nobody waits for an election.
func (n *node) leave(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), handOverWithin)
	defer cancel()
	if err := n.HandOver(ctx); err != nil {
		n.log.Warn("could not transfer leadership; the other nodes will elect leaders after this node exits", "err", err)
	}
}

// endsWith calls end when the node takes part in nothing any more: whoever watches over this process
// can start it again, and that helps. failed says afterwards whether it was so.
func (n *node) endsWith(ctx context.Context, end func()) (failed func() error) {
	go func() {
		select {
		case <-n.Dead():
			end()
		case <-ctx.Done():
		}
	}()
	return func() error {
		select {
		case <-n.Dead():
			return errors.New("this node could not write its replication log (see above); restart it once its disk is healthy and has free space")
		default:
			return nil
		}
	}
}

// Name implements [server.Cluster].
func (n *node) Name() string { return n.self.Name }

// Health implements [server.Cluster].
func (n *node) Health() (h server.Health, err error) {
	st, err := n.Status()
	if err != nil {
		return h, err
	}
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
		switch {
		case g.Broken != "":
			h.Problems = append(h.Problems, fmt.Sprintf("group %d is stopped on this node until the node is restarted", g.Group))
		case g.Leader == 0:
			h.Problems = append(h.Problems, fmt.Sprintf("group %d has no leader that this node knows of", g.Group))
		case !g.Met:
			h.Problems = append(h.Problems, fmt.Sprintf("this node has not caught up with group %d yet", g.Group))
		}
	}
	h.Vaults = map[string]bool{}
	coming := 0
	for _, v := range st.Vaults {
		if v.State == "elsewhere" {
			continue
		}
		h.Vaults[v.Name] = v.State == "here"
		if v.State == "on its way" {
			coming++
		}
	}
	if coming > 0 {
		h.Problems = append(h.Problems, fmt.Sprintf("%d of %d replicas are still being copied to this node", coming, len(h.Vaults)))
	}
	if len(st.Loose) > 0 {
		h.Problems = append(h.Problems, fmt.Sprintf("%d vaults in this node's store are being imported into the cluster", len(st.Loose)))
	}
	if st.Removed {
		h.Problems = append(h.Problems, "this node was removed from the cluster")
	}
	if len(h.Problems) == 0 && !st.Ready {
		h.Problems = append(h.Problems, "this node has just joined and is still starting up")
	}
	return h, nil
}

// clusterHealth is the answer to who asks how the cluster is.
type clusterHealth struct {
	cluster.Status
	Silent []cluster.Member `json:"silent,omitempty"` // nodes that do not answer the one that was asked
}

// joined is the answer to who adds a node.
type joined struct {
	Self  cluster.Member   `json:"self"`
	Nodes []cluster.Member `json:"nodes"`
}

// manageWithin is how long a change of the cluster may take: longer than it takes to replace a leader.
const manageWithin = 20 * time.Second

// Manage implements [server.Cluster]: it does what the command graven cluster asks.
func (n *node) Manage(r *http.Request) (any, error) {
	ctx, cancel := context.WithTimeout(r.Context(), manageWithin)
	defer cancel()
	switch r.Pattern {
	case "GET /cluster/status":
		st, err := n.Status()
		return clusterHealth{st, n.Silent(ctx)}, err
	case "POST /cluster/nodes":
		m, err := readNode(r)
		if err != nil {
			return nil, err
		}
		self, all, err := n.Add(ctx, cluster.Member{Name: m.Name, Address: m.Address, API: m.API, Region: m.Region})
		return joined{self, all}, err
	case "PUT /cluster/nodes/{name}":
		m, err := readNode(r)
		if err != nil {
			return nil, err
		}
		return struct{}{}, n.SetAddress(ctx, m.Name, m.Address, m.API)
	case "DELETE /cluster/nodes/{name}":
		return struct{}{}, n.Remove(ctx, r.PathValue("name"))
	case "POST /cluster/transfer":
		return struct{}{}, n.HandOver(ctx)
	case "POST /cluster/vaults/{vault}/move":
		to, err := strconv.ParseUint(r.URL.Query().Get("group"), 10, 64)
		if err != nil || to == 0 {
			return nil, fmt.Errorf("group=%q: %w: expected the number of a group that holds vaults", r.URL.Query().Get("group"), graven.ErrInvalid)
		}
		return struct{}{}, n.MoveVault(ctx, r.PathValue("vault"), to)
	}
	return nil, fmt.Errorf("%s %s: %w", r.Method, r.URL.Path, graven.ErrNotFound)
}

// readNode reads what a request says of a node. The name in its path counts, if there is one.
func readNode(r *http.Request) (m cluster.Member, err error) {
	if err := json.NewDecoder(io.LimitReader(r.Body, 64<<10)).Decode(&m); err != nil {
		return m, fmt.Errorf("node description: %w: %w", graven.ErrInvalid, err)
	}
	m.Name = cmp.Or(r.PathValue("name"), m.Name)
	if err := checkNode(m); err != nil {
		return m, fmt.Errorf("%w: %w", graven.ErrInvalid, err)
	}
	return m, nil
}

package serve

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"time"

	"golang.org/x/net/netutil"

	"graven/cmd/graven/internal/cli"
	"graven/internal/cluster"
	"graven/internal/cluster/mesh"
)

// node is a node of a cluster, as graven serve has it: a [server.Store] and a [server.Cluster].
type node struct {
	*cluster.Node
	self cluster.Member
	mesh *cluster.Mesh
	log  *slog.Logger
}

// openNode makes the store a node of the cluster whose ticket is in a folder.
//
//safeguard:peers,certificates
func openNode(ctx context.Context, a *cli.App, o *serveOptions) (*node, error) {
	t, err := readTicket(o.cluster)
	if err != nil {
		return nil, err
	}
	if t.Self == nil {
		return nil, cli.Usage("--cluster %s: this is not a node's ticket; the authority directory is only for --authority", o.cluster)
	}
	if err := checkLostNode(a.Conf.Store); err != nil {
		return nil, err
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
	l, err := o.site.listenForPeers(address)
	if err != nil {
		return nil, cli.WithHint(err, "Use --cluster-listen to listen on a different local address. The other nodes must still be able to reach this one at "+t.Self.Address+".")
	}
	log := slog.New(slog.NewTextHandler(a.Err, &slog.HandlerOptions{Level: slog.LevelWarn})) // Raft and the mesh report every step at lower levels
	way, err := cluster.Connect(mesh.Options{Cluster: id, Node: mesh.NodeID(t.Self.ID), Identity: who, Listener: netutil.LimitListener(l, maxPeers), Dial: o.site.DialContext, Logger: log}, append(t.Founders, t.Known...))
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	host, err := o.site.host()
	if err != nil {
		return nil, errors.Join(err, way.Close())
	}
	n, err := cluster.Open(ctx, host, o.store, cluster.Options{
		Self: *t.Self, Founders: t.Founders, Known: t.Known, Shards: t.Shards, Membership: t.Membership,
		Network: way, Bind: way.Bind, Logger: log, Evicts: o.evict.above.Given, Waiting: o.hangups.systemd.waitsForNodes,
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
	n.Drain()
	done := make(chan error, 1)
	go func() { done <- n.HandOver(ctx) }() // it hangs while the log waits for the disk, and ends with the node
	var err error
	select {
	case err = <-done:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		n.log.Warn("could not transfer leadership; the other nodes will elect leaders after this node exits", "err", err)
	}
}

// endsWith calls end when the node takes part in nothing any more: whoever watches over this process
// can start it again, and that helps. failed says afterwards whether it was so.
//
//safeguard:none it ends the process when the node has failed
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
			if err := n.Lost(); err != nil {
				return err
			}
			return errors.New("this node could not write its replication log (see above); restart it once its disk is healthy")
		default:
			return nil
		}
	}
}

// Name implements [server.Cluster].
func (n *node) Name() string { return n.self.Name }

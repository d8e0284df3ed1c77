package serve

// The server's status and metrics also cover what this package runs around the server.

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/server/safeguards"
	"graven/internal/util/timex"
)

// observe adds the eviction, the list of edges, a node's peers and a tenant's gateway to the checks.
func (s *service) observe(o *serveOptions) {
	var peers atomic.Pointer[safeguards.Peers]
	if n, ok := s.store.(*node); ok {
		s.stops = append(s.stops, n.watchPeers(&peers))
	}
	evicts := o.evict.above.Given
	s.handler.SetObserver(func(v *vault.Vault, at *safeguards.Situation) {
		at.Peers, at.Edges = peers.Load(), o.edgeList.failure()
		if evicts {
			at.Eviction = new(s.evictions.of(v.Name()))
		}
		if report := s.gateway.Load(); report != nil {
			report.addTo(at)
		}
	})
}

// peersEvery is the pause between two questions to the other nodes.
const peersEvery = 3 * time.Second

// watchPeers asks in the background, so that a status does not wait for a node that hangs. A node counts as silent
// when it has missed two questions in a row.
//
//safeguard:peers
func (n *node) watchPeers(found *atomic.Pointer[safeguards.Peers]) (stop func()) {
	found.Store(&safeguards.Peers{})
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		var missed []string
		for ctx.Err() == nil {
			peers, before := safeguards.Peers{Answered: found.Load().Answered}, missed
			missed = nil
			for _, m := range n.Silent(ctx) {
				if missed = append(missed, m.Name); slices.Contains(before, m.Name) {
					peers.Silent = append(peers.Silent, m.Name)
				}
			}
			if len(missed) == 0 {
				peers.Answered = time.Now()
			}
			found.Store(&peers)
			_ = timex.Sleep(ctx, peersEvery) // the loop checks the context
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

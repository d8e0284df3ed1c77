package safeguards

import (
	"context"
	"slices"
	"sync"

	"graven/internal/wire/ledgerpb"
)

// Peer returns another node's report on a vault, or nil unless that node answers as the vault's leader.
type Peer func(context.Context) *ledgerpb.Safeguards

// IsUnknown reports whether only another process knows the state of a safeguard.
func IsUnknown(c *ledgerpb.Safeguard) bool { return c.State == unknown }

// AskLeader completes a follower's report from one answer of the vault's leader, which is among the peers. Safeguards
// stay unknown if the leader does not answer before ctx ends.
func AskLeader(ctx context.Context, peers map[string]Peer, report *ledgerpb.Safeguards) {
	if !slices.ContainsFunc(report.Checks, IsUnknown) {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var asking sync.WaitGroup
	var first sync.Once
	for node, peer := range peers {
		asking.Go(func() {
			if theirs := peer(ctx); theirs != nil {
				first.Do(func() { complete(report, theirs, node) })
				cancel()
			}
		})
	}
	asking.Wait()
}

func complete(report, leaders *ledgerpb.Safeguards, node string) {
	for _, c := range leaders.Checks {
		i := slices.IndexFunc(report.Checks, func(own *ledgerpb.Safeguard) bool { return own.Kind == c.Kind && IsUnknown(own) })
		if i >= 0 {
			report.Checks[i], c.Node = c, node
		}
	}
}

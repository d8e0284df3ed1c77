package serve

import (
	"context"
	"log/slog"

	"graven"
	"graven/cosign/timestamps"
)

// scheduleStamps starts the periodic work on a store's vaults. The server adds the vaults of a standalone store as it
// opens them. A node also gets vaults from its peers, so it is asked for them.
func scheduleStamps(log *slog.Logger, store offered, stamps timestamps.Options, jobs ...timestamps.Job) *timestamps.Schedule {
	o := timestamps.ScheduleOptions{Options: stamps, Jobs: jobs, Logger: log}
	if n, ok := store.(*node); ok {
		o.Vaults, o.Leads = n.replicas, func(v *graven.Vault) bool { return n.Leads(v.Name()) }
	}
	return timestamps.NewSchedule(o)
}

// replicas returns the vaults that this node has open now.
func (n *node) replicas(ctx context.Context) (open []*graven.Vault) {
	names, _ := n.Vaults(ctx) // it never fails
	for _, name := range names {
		if v, err := n.Vault(ctx, name); err == nil {
			open = append(open, v)
		}
	}
	return open
}

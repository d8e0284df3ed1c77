package serve

import (
	"context"
	"log/slog"
	"time"

	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/vault"
	"graven/internal/format/record/stamping"
	"graven/internal/oversight/timestamps"
	"graven/internal/server"
)

// scheduleOptions are the flags for the intervals of scheduled tasks.
type scheduleOptions struct{ shred, dispose, renew string }

func (o *scheduleOptions) addFlags(f *pflag.FlagSet) {
	f.StringVar(&o.shred, "shred-every", "", "shred expired values at startup and then at this interval, such as 1h or 1d; see graven manual disposal")
	f.StringVar(&o.dispose, "dispose-every", "", "shred expired values and free their disk space at startup and then at this interval, such as 7d")
	f.StringVar(&o.renew, "renew-every", "", "at startup and then at this interval, renew the time stamps if they expire within 90 days")
}

func (o *scheduleOptions) parse() (s server.Schedules, err error) {
	parse := func(name, text string) time.Duration {
		every, invalid := cli.ParseAgo(text)
		if text != "" && (invalid != nil || every != 0 && every < time.Second) {
			err = cli.Usage("--%s %q: expected an interval of at least 1s, such as 1h or 7d, or 0 for off", name, text)
		}
		return every
	}
	s = server.Schedules{Shred: parse("shred-every", o.shred), Dispose: parse("dispose-every", o.dispose), Renew: parse("renew-every", o.renew)}
	if s.Renew > stamping.ExpiryNotice {
		err = cli.Usage("--renew-every %q: expected at most 90d, because a time stamp that is made after one run could expire before the next; "+
			"use 1d, since a run renews only what is due", o.renew)
	}
	return s, err
}

// scheduleStamps starts the periodic work on a store's vaults. The server adds the vaults of a standalone store as it
// opens them. A node also gets vaults from its peers, so it is asked for them.
func scheduleStamps(log *slog.Logger, store offered, stamps timestamps.Options, jobs ...timestamps.Job) *timestamps.Schedule {
	o := timestamps.ScheduleOptions{Options: stamps, Jobs: jobs, Logger: log}
	if n, ok := store.(*node); ok {
		o.Vaults, o.Leads = n.replicas, func(v *vault.Vault) bool { return n.Leads(v.Name()) }
	}
	return timestamps.NewSchedule(o)
}

// replicas returns the vaults that this node has open now.
func (n *node) replicas(ctx context.Context) (open []*vault.Vault) {
	names, _ := n.Vaults(ctx) // it never fails
	for _, name := range names {
		if v, err := n.Vault(ctx, name); err == nil {
			open = append(open, v)
		}
	}
	return open
}

package serve

import (
	"context"
	"os"
	"time"

	"github.com/spf13/pflag"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/internal/service/archive"
	"graven/internal/service/archive/s3bucket"
)

// archiveOptions are the flags for continuous archiving.
type archiveOptions struct {
	url   string // empty: no archiving
	every time.Duration
	// after is [archive.FollowOptions.After].
	after func(ctx context.Context, v *graven.Vault, archived *archive.Vault) error

	archive *archive.Archive // set by check
}

func (o *archiveOptions) addFlags(f *pflag.FlagSet) {
	f.StringVar(&o.url, "archive", "", "back up continuously to s3://BUCKET/PREFIX, with the keys and the endpoint in the AWS variables; see docs/archive.md")
	f.DurationVar(&o.every, "archive-every", time.Minute, "with --archive, the pause between two backups")
}

// check reads the flags and the AWS variables. It makes no request, so a server also starts while the bucket is down.
func (o *archiveOptions) check(f *pflag.FlagSet) error {
	switch {
	case !f.Changed("archive") && f.Changed("archive-every"):
		return cli.Usage("--archive-every sets the pause between backups, so it requires --archive")
	case !f.Changed("archive"):
		return nil
	case f.Changed("tenants"):
		return cli.WithHint(cli.Usage("--archive cannot be used with --tenants, because the process of a tenant must not hold the keys of a bucket"),
			"Run this from a timer for each tenant: graven --server URL/t/NAME --token-file FILE backup s3://BUCKET/NAME")
	case o.every <= 0:
		return cli.Usage("--archive-every %v: expected a duration above 0", o.every)
	}
	place, err := archive.ParsePlace(o.url)
	if err != nil {
		return cli.Usage("--archive: %w", err)
	}
	client, err := s3bucket.FromEnv(os.Getenv)
	if err != nil {
		return cli.Usage("--archive: %w", err)
	}
	o.archive = archive.New(client.Bucket(place.Bucket), place, archive.Options{})
	return nil
}

// startArchiving starts the continuous backup, if there is to be one. In a cluster, each vault is archived by its leader.
func (s *service) startArchiving(o *archiveOptions) {
	if o.archive == nil {
		return
	}
	follow := archive.FollowOptions{Every: o.every, After: o.after, Logger: s.log}
	if n, ok := s.store.(*node); ok {
		follow.Leads = n.Leads
	}
	follower := o.archive.Follow(s.store, follow)
	s.handler.AddMetrics(follower)
	s.stops = append(s.stops, follower.Close)
}

package serve

import (
	"cmp"
	"context"
	"errors"
	"os"
	"sync/atomic"
	"time"

	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/copy/archive"
	"graven/internal/copy/archive/s3bucket"
	"graven/internal/copy/keybackup"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
)

// archiveOptions are the flags for continuous archiving.
type archiveOptions struct {
	url   string // empty: no archiving
	every time.Duration
	// after is [archive.FollowOptions.After].
	after func(ctx context.Context, v *vault.Vault, archived archive.Locator) error

	keys keyBackupOptions

	// check sets these. In a tenant's worker, the bucket is a relay.
	bucket archive.Bucket
	place  archive.Place
	dir    string // the absolute path, if the archive is a folder

	clustered bool

	folder  archive.Folder // in a tenant's worker, the relay to dir
	checked *vault.Vault   // one that checkKeyPlace has admitted; may be nil
}

func (o *archiveOptions) addFlags(f *pflag.FlagSet) {
	f.StringVar(&o.url, "archive", "", "back up continuously to a directory on another disk, or to s3://BUCKET/PREFIX with the keys and the endpoint in the AWS variables; see graven manual archive")
	f.DurationVar(&o.every, "archive-every", time.Minute, "with --archive or --key-backup, the pause between two backups")
	o.keys.addFlags(f)
}

// check reads the flags and the AWS variables. A server also starts while a bucket is down.
func (o *archiveOptions) check(f *pflag.FlagSet) error {
	if err := o.keys.check(f, o.url); err != nil {
		return err
	}
	switch wanted := f.Changed("archive") || o.keys.url != ""; {
	case !wanted && f.Changed("archive-every"):
		return cli.Usage("--archive-every sets the pause between backups, so it requires --archive or --key-backup")
	case !wanted:
		return nil
	case o.every <= 0:
		return cli.Usage("--archive-every %v: expected a duration above 0", o.every)
	}
	o.clustered = f.Lookup("cluster").Value.String() != ""
	if err := o.locate(f); err != nil {
		return err
	}
	if f.Lookup("tenants").Value.String() != "" { // only the supervisor opens the places
		return nil
	}
	if err := o.keys.open(); err != nil {
		return err
	}
	return o.openBucket()
}

func (o *archiveOptions) openBucket() error {
	if o.place.Bucket == "" {
		return nil
	}
	client, err := s3bucket.FromEnv(os.Getenv)
	if err != nil {
		return cli.Usage("--archive: %w", err)
	}
	o.bucket = client.Bucket(o.place.Bucket)
	return nil
}

// suggestRestore adds advice to the error for a missing store. A new store could not continue the archive of a lost one.
func (o *archiveOptions) suggestRestore(a *cli.App, err error) error {
	if o.url == "" || !errors.Is(err, base.ErrNoStore) {
		return err
	}
	restore := notice.Run("graven restore %s --store %s", cli.Quote(o.url), cli.Quote(a.Conf.Store))
	if o.keys.url != "" {
		restore = notice.Of(restore, " --key-backup "+cli.Quote(o.keys.url))
	}
	restore = notice.Of(restore, " --recovery-key PRIVATE-KEY-FILE")
	return cli.WithHint(err, "If there was a store, check that its disk is mounted. If it is lost, see graven manual restore, and run: ",
		restore.Map(cli.OneLine), "\n", a.Hint(err))
}

// startArchiving starts the continuous backup, if there is to be one. In a cluster, each vault is archived by its leader.
func (s *service) startArchiving(o *archiveOptions, store string) {
	open := keybackup.OpenRecorded
	if o.keys.site != nil { // a tenant's sandbox hides all other places
		open = func(string) keybackup.Place { return nil }
	}
	s.handler.SetKeyFinder(func(ctx context.Context, v *vault.Vault, readAll bool) (signing, data bool) {
		return keybackup.Vanished(ctx, v, o.keys.place, open, readAll)
	})
	if o.keys.place == nil {
		return
	}
	follow := keybackup.FollowOptions{Place: o.keys.place, InArchive: o.keysInArchive(), Site: o.keys.site, Recipients: o.keys.recipients, Every: o.every, Logger: s.log}
	if follow.Site == nil {
		follow.Site = func(context.Context) (keybackup.Site, error) {
			return keybackup.SiteOf(o.keys.place, store, o.dir), nil
		}
	}
	var replica func(string) (*vault.Vault, error)
	if n, ok := s.store.(*node); ok {
		follow.Leads, replica = n.Leads, n.Replica
	}
	if o.bucket != nil {
		follow.Archive, follow.NoteInArchive = o.place.String(), archive.New(o.bucket, o.place, archive.Options{}).NoteRemovals
	}
	follow.Tombstone, follow.Removed = s.store.Tombstone, func() ([]string, error) { return target.RemovedVaults(store) }
	var sameDisk atomic.Bool
	folder := cmp.Or(o.folder, archive.NewFolder(o.dir, "", store))
	if o.dir != "" {
		follow.Archive, follow.ArchiveSameDisk = folder.String(), sameDisk.Load
	}
	keys := keybackup.Follow(s.store, follow)
	s.handler.AddMetrics(keys)
	s.handler.SetBackups(keys.Progress)
	s.handler.SetKeySaver(keys.BeforeIndex)
	s.stops, s.backups = append(s.stops, keys.Close), append(s.backups, keys)
	if follow.Archive == "" {
		return
	}
	options := archive.FollowOptions{
		Every: o.every, Logger: s.log, Leads: follow.Leads, After: o.after, BeforeIndex: keys.BeforeIndex, Archived: keys.Archived,
		KeepEarlier: keys.KeepEarlier, Replica: replica, Tombstone: follow.Tombstone,
	}
	if o.dir == "" {
		s.addArchiver(archive.New(o.bucket, o.place, archive.Options{}).Follow(s.store, options))
		return
	}
	s.addArchiver(archive.FollowFolder(folder, s.store, archive.FolderOptions{
		FollowOptions: options, Filled: keybackup.WasFilled, SameDisk: sameDisk.Store, Removed: follow.Removed,
	}))
}

// addArchiver connects a running archive to the server.
func (s *service) addArchiver(follower *archive.Follower) {
	s.handler.AddMetrics(follower)
	flush := flusher(follower.Flush)
	if n, ok := s.store.(*node); ok {
		flush = flushAtLeader(n.Node, flush)
	}
	s.handler.SetArchiver(flush)
	s.stops, s.backups = append(s.stops, follower.Close), append(s.backups, follower)
}

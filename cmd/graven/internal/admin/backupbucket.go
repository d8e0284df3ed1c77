package admin

import (
	"context"
	"errors"
	"fmt"
	"os"

	"graven/cmd/graven/internal/cli"
	s3archive "graven/internal/copy/archive"
	"graven/internal/copy/archive/s3bucket"
	"graven/internal/copy/backup"
	"graven/internal/copy/backupset"
	"graven/internal/copy/keybackup"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
)

// openBucket reads an argument that begins with s3://, and the AWS variables. It makes no request.
func openBucket(text string) (s3archive.Bucket, s3archive.Place, error) {
	place, err := s3archive.ParsePlace(text)
	if err != nil {
		return nil, place, cli.Usage("%w", err)
	}
	client, err := s3bucket.FromEnv(os.Getenv)
	if err != nil {
		return nil, place, cli.WithHint(cli.Usage("%w", err), "See \"graven manual archive\" for the settings.")
	}
	return client.Bucket(place.Bucket), place, nil
}

// toBucket backs up to an archive. It returns only errors that end the command.
func (b *backupRun) toBucket(ctx context.Context) error {
	ids, err := b.source.ids(b.all)
	if err != nil {
		return err
	}
	if _, has := ids[b.names[0]]; !has { // before the archive lists it
		return cli.WithHint(fmt.Errorf("vault %q: %w", b.names[0], base.ErrNoVault), "List the vaults with: ", notice.Run("graven vault list"))
	}
	if store, is := b.source.(*storeSource); is {
		if err := b.refuseTestCopy(ctx, store, b.bucket, b.bucket.Name); errors.Is(err, keybackup.ErrTestCopy) {
			return err
		} else if err != nil {
			return bucketAdvice(err, nil)
		}
	}
	vaults, err := b.archive.Begin(ctx, b.names, ids)
	if err != nil {
		return bucketAdvice(err, nil)
	}
	b.progress = b.a.NewVaultsProgress("uploaded", b.names, func(name string) int64 { return b.info[name].LogBytes + b.info[name].BlockBytes })
	err = b.each(ctx, func(name string, o backup.Options) (*backup.Report, error) {
		return b.source.send(ctx, name, func(from backup.Source) (*backup.Report, error) { return vaults[name].Backup(ctx, from, o) })
	}, bucketAdvice, nil)
	if err == nil {
		b.noteRemovals(ctx, func(present []string, tombstone backupset.Tombstones) error {
			return b.archive.NoteRemovals(ctx, present, tombstone)
		})
	}
	return err
}

const bucketAccessAdvice = "Check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. \"graven manual archive\" lists the permissions that they need."

// bucketAdvice is backupAdvice for an archive.
func bucketAdvice(err error, r *backup.Report) error {
	switch {
	case errors.Is(err, s3archive.ErrIncomplete):
		return cli.WithHint(err, "Every backup tries again. Until one succeeds, a restore requires --salvage. See \"When something fails\" in \"graven manual archive\".")
	case s3archive.Archived(err) && errors.Is(err, base.ErrDamaged):
		return cli.WithHint(err, "List all damage with: ", notice.Run("graven check"))
	case errors.Is(err, s3archive.ErrRefused), errors.Is(err, s3archive.ErrCold):
		return cli.WithHint(err, "")
	case errors.Is(err, s3archive.ErrNotLocked):
		return cli.WithHint(err, "Use a bucket with Object Lock, and keys with the permissions in \"graven manual archive\". If a date is refused, check the bucket's longest period and both clocks. The next backup then sets the locks.")
	case errors.Is(err, s3archive.ErrUnavailable):
		return cli.WithHint(err, "Check AWS_ENDPOINT_URL and the network, and run the backup again. It keeps what was uploaded, and any earlier backup stays valid.")
	case errors.Is(err, base.ErrNotEmpty):
		return cli.WithHint(err, "Choose a prefix that has no objects, not even earlier versions, or one that holds an archive of this store.")
	case errors.Is(err, base.ErrConflict):
		return cli.WithHint(err, "Back up to a different prefix, and find out why the vault and this archive differ.")
	case errors.Is(err, s3archive.ErrIndex):
		return cli.WithHint(err, "")
	case errors.Is(err, base.ErrDamaged) && r != nil:
		return cli.WithHint(err, "List all damage with: ", notice.Run("graven check"))
	case errors.Is(err, base.ErrDenied) && r == nil:
		return cli.WithHint(err, bucketAccessAdvice)
	case errors.Is(err, base.ErrDenied), errors.Is(err, base.ErrLocked), errors.Is(err, base.ErrNotFound):
		return cli.WithHint(err, "") // the usual advice is about the store
	}
	return backupAdvice(err, r)
}

package admin

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"graven"
	"graven/cmd/graven/internal/cli"
	s3archive "graven/internal/service/archive"
)

// archiveSource is an archive to restore from.
type archiveSource struct {
	objects s3archive.Objects
	prefix  string
	before  time.Time
}

// findArchive returns the archive in a bucket, or its download in a folder. It returns nil for other sources. before is
// the value of --uploaded-before.
func findArchive(source, before string) (*archiveSource, error) {
	if !s3archive.IsURL(source) {
		if before != "" {
			return nil, cli.Usage("--uploaded-before chooses among the backups in a bucket, so SOURCE must be s3://BUCKET/PREFIX")
		}
		if download := (s3archive.Download{FS: os.DirFS(source)}); source != "-" && download.IsArchive() {
			return &archiveSource{objects: download}, nil
		}
		return nil, nil
	}
	bucket, place, err := openBucket(source)
	if err != nil {
		return nil, err
	}
	from := &archiveSource{objects: bucket, prefix: place.Prefix}
	if before != "" {
		if from.before, err = cli.ParseTime(before, time.Now()); err != nil {
			return nil, cli.Usage("--uploaded-before %q: expected a time (2026-11-21T12:00:00Z), a date (2026-11-21), or an age (90m, 2h, 3d)", before)
		}
	}
	return from, nil
}

// fromBucket restores from an archive. It returns only errors that end the command.
func (r *restoreRun) fromBucket(ctx context.Context, from *archiveSource) error {
	saved, err := s3archive.Open(ctx, from.objects, from.prefix, from.before)
	if err != nil {
		return bucketRestoreAdvice(fmt.Errorf("%s: %w", r.source, err))
	}
	if err := r.choose(ctx, saved.List); err != nil {
		return err
	}
	r.advice = func(err error, name string) error {
		if errors.Is(err, graven.ErrVaultExists) || errors.Is(err, graven.ErrConflict) || errors.Is(err, graven.ErrFull) || errors.Is(err, errVaultMissing) {
			return memberAdvice(err, name)
		}
		return bucketRestoreAdvice(err)
	}
	for i, name := range r.names {
		// The size of a vault is known only when its index has been read, so each has its own total.
		r.progress = r.a.NewVaultsProgress(fmt.Sprintf("vault %s (%d of %d): restored", name, i+1, len(r.names)), nil, nil)
		err := r.member(ctx, name, func(o graven.RestoreOptions) (*graven.RestoreReport, error) {
			files, err := saved.Reader(ctx, name)
			if errors.Is(err, graven.ErrNotFound) {
				return r.missing(o)
			}
			if err != nil {
				return nil, fmt.Errorf("%s: %w", r.source, err)
			}
			defer files.Close()
			for _, note := range files.Notes {
				r.a.Talk("warning: vault %q: %s, so an older backup is restored", name, cli.OneLine(note))
			}
			return r.fromArchive(ctx, files)(o)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func bucketRestoreAdvice(err error) error {
	switch {
	case errors.Is(err, s3archive.ErrUnavailable):
		return cli.WithHint(err, "Check AWS_ENDPOINT_URL and the network, and run the restore again; it keeps the vaults that are restored.")
	case errors.Is(err, graven.ErrDenied):
		return cli.WithHint(err, bucketAccessAdvice)
	case errors.Is(err, graven.ErrNotFound):
		return cli.WithHint(err, "SOURCE must be the s3://BUCKET/PREFIX that graven backup was given.")
	case errors.Is(err, graven.ErrDamaged):
		return cli.WithHint(err, "If the original store is intact, repair the archive with: graven backup s3://BUCKET/PREFIX --verify\n"+
			"Otherwise choose an earlier backup with --uploaded-before TIME, or download the archive and run join.sh and rescue.sh in it.\n"+
			"A download lacks objects that are hidden by delete markers, so restore from the bucket itself if you can.")
	}
	return err
}

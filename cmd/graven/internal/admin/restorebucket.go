package admin

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"graven/cmd/graven/internal/cli"
	s3archive "graven/internal/copy/archive"
	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
)

// archiveSource is an archive to restore from.
type archiveSource struct {
	objects s3archive.Objects
	bucket  string // empty for a download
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
	from := &archiveSource{objects: bucket, bucket: place.Bucket, prefix: place.Prefix}
	if before != "" {
		if from.before, err = cli.ParseTime(before, time.Now()); err != nil {
			return nil, cli.Usage("--uploaded-before %q: expected a time (2026-11-21T12:00:00Z), a date (2026-11-21), or an age (90m, 2h, 3d)", before)
		}
	}
	return from, nil
}

// fromBucket restores from an archive. It returns only errors that end the command.
func (r *restoreRun) fromBucket(ctx context.Context, from *archiveSource) error {
	open, reader := s3archive.Open, (*s3archive.Saved).Reader
	if r.Salvage {
		open, reader = s3archive.OpenDamaged, (*s3archive.Saved).Remains
	}
	saved, err := open(ctx, from.objects, from.prefix, from.before)
	if err != nil {
		return bucketRestoreAdvice(fmt.Errorf("%s: %w", r.Source, err))
	}
	r.Archive, r.Bucket = saved, from.bucket
	if err := r.choose(ctx, saved.List); err != nil {
		return err
	}
	if err := r.checkUpTo(); err != nil {
		return err
	}
	r.advice = func(err error, name string) error {
		if errors.Is(err, base.ErrFull) && from.bucket != "" && !r.partial.leave && r.Drill == nil {
			return cli.WithHint(err, "Free some disk space for the store, or add --leave-blocks, and run the restore again.")
		}
		if errors.Is(err, base.ErrVaultExists) || errors.Is(err, base.ErrConflict) || errors.Is(err, base.ErrFull) || errors.Is(err, errVaultMissing) {
			return memberAdvice(err, name)
		}
		return bucketRestoreAdvice(err)
	}
	defer r.noteUnfinished()
	for i, name := range r.selected.Names {
		// The size of a vault is known only when its index has been read, so each has its own total.
		r.progress = r.a.NewVaultsProgress(fmt.Sprintf("vault %s (%d of %d): restored", name, i+1, len(r.selected.Names)), nil, nil)
		err := r.member(ctx, name, func(o backup.RestoreOptions) (*backup.RestoreReport, error) {
			files, err := reader(saved, ctx, name)
			if errors.Is(err, base.ErrNotFound) && !errors.Is(err, s3archive.ErrSuperseded) {
				return r.missing(o)
			}
			limit := r.upTo[name]
			if err == nil && limit > 0 {
				err = files.Rewind(ctx, limit)
			}
			if err != nil {
				return nil, fmt.Errorf("%s: %w", r.Source, err)
			}
			defer files.Close()
			files.Bucket = from.bucket
			if files.Skipped() != nil {
				r.Rewound = append(r.Rewound, name)
			}
			v, err := r.fromArchive(ctx, files)(o)
			if !r.Salvage {
				err = files.Explain(ctx, err, time.Now())
			}
			if err == nil && limit > 0 && v.Size > limit {
				return nil, fmt.Errorf("%w: the store already has vault %q with %d records, which --up-to does not shorten", base.ErrConflict, name, v.Size)
			}
			if err == nil {
				err = r.compareWithNewest(ctx, files, v, limit > 0 || r.Earlier)
			}
			return v, err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// compareWithNewest reports how a restored vault falls short of the archive's newest backup.
func (r *restoreRun) compareWithNewest(ctx context.Context, files *s3archive.Reader, v *backup.RestoreReport, onPurpose bool) (err error) {
	if onPurpose {
		warnings, err := r.LaterBackups(ctx, files, v)
		r.warnings = append(r.warnings, notice.Backup.Each(warnings)...)
		if err != nil {
			return err
		}
	}
	if !r.Salvage {
		for _, note := range files.Notes {
			r.a.Talk("warning: vault %q: %s, so an older backup is restored; --salvage may reach the newer records", v.Vault, cli.OneLine(note))
		}
	}
	r.partial.older, err = r.WhyOlder(ctx, files, v)
	return err
}

// noteUnfinished says where the downloads are that the next run can use.
func (r *restoreRun) noteUnfinished() {
	for _, name := range r.selected.Names {
		if folder := filepath.Join(r.a.Conf.Store, "vaults", ".new-copy-"+name); r.Drill == nil && cli.IsDirectory(folder) {
			r.a.Talk("note: the downloads of vault %s are kept. To resume, run the restore again with this store. To free the space, delete %s", name, cli.OneLine(folder))
		}
	}
}

func bucketRestoreAdvice(err error) error {
	switch {
	case errors.Is(err, s3archive.ErrCold):
		return cli.WithHint(err, "The object is not lost. Once it can be read, run the restore again; it resumes where it stopped.")
	case errors.Is(err, s3archive.ErrUnavailable):
		return cli.WithHint(err, "Check AWS_ENDPOINT_URL and the network, and run the restore again; it resumes where it stopped.")
	case errors.Is(err, base.ErrDenied):
		return cli.WithHint(err, bucketAccessAdvice)
	case errors.Is(err, s3archive.ErrSuperseded):
		return cli.WithHint(err, "Restore a later backup, which has the whole history, and read the earlier state with --at.")
	case errors.Is(err, base.ErrNotFound):
		return cli.WithHint(err, "SOURCE must be the s3://BUCKET/PREFIX that graven backup was given.")
	case lacksSalvagedValues(err):
		return cli.WithHint(err, salvagedAdvice)
	case errors.Is(err, base.ErrDamaged):
		return cli.WithHint(err, "If the original store is intact, repair the archive with: ", notice.Run("graven backup s3://BUCKET/PREFIX --verify --store ORIGINAL"), "\n"+
			"Otherwise restore what is intact with --salvage, or choose an earlier backup with --uploaded-before TIME.\n"+
			"A download lacks objects that are hidden by delete markers, so restore from the bucket itself if you can.")
	}
	return err
}

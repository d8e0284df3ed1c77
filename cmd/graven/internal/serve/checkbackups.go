package serve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"graven/cmd/graven/internal/cli"
	"graven/internal/copy/archive"
	"graven/internal/copy/archive/s3bucket"
	"graven/internal/copy/backupset"
	"graven/internal/copy/keybackup"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
)

func (p *preflight) tryBackups(ctx context.Context) {
	const folderWorks, bucketWorks = "wrote and removed a file", "it can be listed, and uploads are permitted"
	o, source := &p.options.archive, cmp.Or(p.options.tenants, p.app.Conf.Store)
	switch subject := "archive " + o.url; {
	case o.url == "":
		p.report(checkSkipped, "archive", "none is set")
	case archive.IsURL(o.url):
		p.try(ctx, subject, bucketWorks, func(ctx context.Context) error { return tryArchiveBucket(ctx, o.place) })
		p.report(checkSkipped, "archive locks", "the rights to read, lock and delete objects, which require a stored object")
	default:
		p.judge(subject, folderWorks, cmp.Or(p.archiveErr, o.tryFolder(source)))
		p.warnOfSameDisk(subject, o.dir, source)
	}
	switch subject := "key-backup " + o.keys.url; {
	case o.keysInArchive():
		p.report(checkSkipped, "key-backup", "the keys go into the archive")
	case o.keys.url == "":
		p.report(checkSkipped, "key-backup", "none is set")
	case o.keys.place == nil:
		p.report(checkSkipped, subject, "the settings of the tenants were refused")
	case archive.IsURL(o.keys.url):
		p.try(ctx, subject, bucketWorks, o.keys.tryBucket)
	default:
		p.judge(subject, folderWorks, tryNewFolder(o.keys.url))
		p.warnOfSameDisk(subject, o.keys.url, source)
	}
	p.failed("saved keys", o.keys.refusal)
	if o.url != "" || o.keys.url != "" {
		p.report(checkSkipped, "backup contents", "whether earlier backups there have this store's history and can be restored; see graven manual backup")
	}
}

func tryArchiveBucket(ctx context.Context, at archive.Place) error {
	client, err := s3bucket.FromEnv(os.Getenv)
	if err != nil {
		return err
	}
	if _, err := client.Bucket(at.Bucket).Folders(ctx, at.Prefix); err != nil {
		return err
	}
	return client.TryUpload(ctx, at)
}

func (o *keyBackupOptions) tryBucket(ctx context.Context) error {
	if err := o.place.Check(ctx); err != nil {
		return err
	}
	if _, err := o.place.List(ctx, "."); err != nil {
		return err
	}
	at, err := archive.ParsePlace(o.url)
	if err != nil {
		return err
	}
	client, err := s3bucket.FromEnvForKeys(os.Getenv)
	if err != nil {
		return err
	}
	return client.Files(at.Bucket).TryReplace(ctx, at.Prefix)
}

// tryFolder requires the parent, because the server takes a missing one for a disk that is not mounted.
func (o *archiveOptions) tryFolder(source string) error {
	if err := o.checkFolder(source); err != nil {
		return err
	}
	if _, err := os.Stat(filepath.Dir(o.dir)); err != nil {
		return fmt.Errorf("its parent directory must exist: %w", err)
	}
	return tryNewFolder(o.dir)
}

// folderAccepts returns why the server would not archive these vaults in what the folder holds now.
// It also sets o.keys.refusal.
func (o *archiveOptions) folderAccepts(ctx context.Context, store *store.Store, names []string) error {
	o.keys.refusal = o.checkKeys(ctx, store, store)
	if o.dir == "" || len(names) == 0 {
		return nil
	}
	for _, name := range names {
		v, err := store.Vault(ctx, name) // an error has its own line
		if err == nil && keybackup.WasFilled(v, o.dir) && !cli.IsBackup(o.dir) {
			return fmt.Errorf("%w: the backup that was there is gone; is its disk mounted?", base.ErrNotFound)
		}
	}
	if err := backupset.Accepts(store, o.dir, names); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (p *preflight) warnOfSameDisk(subject, dir, source string) {
	if place, err := keybackup.Open(dir, os.Getenv); err == nil && keybackup.SiteOf(place, source, "").SameDisk {
		p.report(checkWarning, subject, "it is on the file system of the store, so one failed disk loses both")
	}
}

// tryNewFolder writes in a folder, or in the one where the server would create it.
func tryNewFolder(dir string) error {
	if err := cli.WantDirectory("the folder", dir); err != nil {
		return err
	}
	if _, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) && dir != filepath.Dir(dir) {
		return tryNewFolder(filepath.Dir(dir))
	}
	f, err := os.CreateTemp(dir, ".graven-check-")
	if err != nil {
		return fmt.Errorf("cannot create a file in %s: %w", dir, errors.Unwrap(err))
	}
	removed := os.Remove(f.Name()) // first, so that an interrupted check leaves nothing
	_, err = f.Write(make([]byte, 4096))
	return errors.Join(removed, err, f.Sync(), f.Close())
}

package keybackup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"graven/internal/copy/archive"
	"graven/internal/copy/archive/s3bucket"
	"graven/internal/copy/backupset"
	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/storage/fsx/osfs"
	"graven/internal/util/private"
)

// ErrUnfit means that a place must not hold keys.
var ErrUnfit = fmt.Errorf("%w: unfit for a key backup", base.ErrInvalid)

// Open returns the place that a directory or s3://BUCKET/PREFIX names. It makes no request and creates nothing. getenv
// supplies the AWS variables.
func Open(text string, getenv func(string) string) (Place, error) {
	if !archive.IsURL(text) {
		if text == "" || text == "-" || strings.Contains(text, "://") {
			return nil, fmt.Errorf("%w: expected a directory or s3://BUCKET/PREFIX", base.ErrInvalid)
		}
		dir, err := filepath.Abs(text)
		return folder(dir), err
	}
	at, err := archive.ParsePlace(text)
	if err != nil {
		return nil, err
	}
	client, err := s3bucket.FromEnvForKeys(getenv)
	if err != nil {
		return nil, err
	}
	return bucket{at, client.Files(at.Bucket)}, nil
}

// bucket is a [Place] in S3.
type bucket struct {
	archive.Place
	files s3bucket.Files
}

func (b bucket) Read(ctx context.Context, name string) ([]byte, string, error) {
	return b.files.Read(ctx, b.Prefix+name, MaxFile)
}

func (b bucket) Replace(ctx context.Context, name string, content []byte, tag string) error {
	stored, err := b.files.Replace(ctx, b.Prefix+name, content, tag)
	if err == nil && !stored {
		return ErrChanged
	}
	return err
}

func (b bucket) List(ctx context.Context, folder string) ([]string, error) {
	names, err := b.files.List(ctx, b.Prefix+strings.TrimPrefix(folder+"/", "./"))
	for i := range names {
		names[i] = strings.TrimPrefix(names[i], b.Prefix)
	}
	return names, err
}

func (b bucket) Check(ctx context.Context) error {
	state, err := b.files.Versioning(ctx)
	if state != "" {
		err = b.checkVersions(ctx, state)
	}
	if err != nil {
		return err
	}
	for prefix := b.Prefix; ; prefix, _ = path.Split(strings.TrimSuffix(prefix, "/")) {
		// An error may only mean that the credentials are confined to the place.
		if _, _, err := b.files.Read(ctx, prefix+backupset.ListFile, MaxFile); err == nil {
			return fmt.Errorf("%w: %v is inside the archive s3://%s/%s; keep the keys apart from the ledger", ErrUnfit, b, b.Bucket, prefix)
		}
		if prefix == "" {
			return nil
		}
	}
}

var vaultFile = regexp.MustCompile(`^[0-9a-f]{32}/`)

// checkVersions deletes the versions that an interrupted write has left, and refuses a bucket that could keep them.
func (b bucket) checkVersions(ctx context.Context, state string) error {
	if locks, err := b.files.MayLock(ctx); err != nil {
		return err
	} else if locks || state != "Enabled" {
		return fmt.Errorf("%w: the bucket %q has versioning, and that is suspended or Object Lock may be on, so shredded keys could survive in it; "+
			"use a bucket that has never had versioning, or a directory", ErrUnfit, b.Bucket)
	}
	return b.files.DeleteReplaced(ctx, b.Prefix, func(key string) bool { return vaultFile.MatchString(key[len(b.Prefix):]) })
}

// folder is a [Place] in a directory. Each call opens the path again, so it sees what is mounted there now.
type folder string

func (f folder) String() string { return string(f) }

func (folder) Check(context.Context) error { return nil }

func (f folder) Read(_ context.Context, name string) ([]byte, string, error) {
	disk, err := osfs.Open(string(f))
	if err != nil {
		return nil, "", err
	}
	defer disk.Close()
	return readTagged(disk, name)
}

func readTagged(disk fsx.Disk, name string) ([]byte, string, error) {
	file, err := disk.Open(name, fsx.Read)
	if err != nil {
		return nil, "", err
	}
	defer file.Close()
	content, err := io.ReadAll(io.NewSectionReader(file, 0, MaxFile))
	return content, record.IDOf(content).Hex(), err
}

func (f folder) Replace(ctx context.Context, name string, content []byte, tag string) error {
	if err := private.MkdirAll(string(f)); err != nil {
		return err
	}
	disk, err := osfs.Open(string(f))
	if err != nil {
		return err
	}
	defer disk.Close()
	lock, err := disk.Lock(".lock", "")
	for end := time.Now().Add(patience); errors.Is(err, fsx.ErrLocked) && ctx.Err() == nil && time.Now().Before(end); {
		time.Sleep(5 * time.Millisecond)
		lock, err = disk.Lock(".lock", "")
	}
	if err != nil {
		return err
	}
	defer lock.Close()
	if _, now, err := readTagged(disk, name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	} else if now != tag {
		return ErrChanged
	}
	// This reuses the temporary name that a crash may have left, so no earlier content survives under it.
	return fsx.NewDir(disk, fsx.Rules{{Pattern: "**", Verbs: fsx.Replace | fsx.Private}}).Replace(name, content)
}

func (f folder) List(ctx context.Context, folder string) (names []string, err error) {
	err = fs.WalkDir(os.DirFS(string(f)), folder, func(name string, e fs.DirEntry, err error) error {
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return err
		case e.IsDir() && name != folder && (name == "lost+found" || e.Name()[0] == '.'):
			return fs.SkipDir
		case !e.IsDir() && e.Name()[0] != '.':
			names = append(names, name)
		}
		return ctx.Err()
	})
	return names, err
}

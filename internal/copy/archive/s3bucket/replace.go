package s3bucket

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"graven/internal/copy/archive"
	"graven/internal/engine/base"
)

// Replace stores an object if it has the ETag, or, for an empty ETag, if it does not exist. It reports whether it did.
// In a bucket with versioning, it then deletes the earlier versions.
func (f Files) Replace(ctx context.Context, key string, content []byte, etag string) (stored bool, err error) {
	put := func(ifMatch, ifNoneMatch *string) (*s3.PutObjectOutput, error) {
		in := &s3.PutObjectInput{
			Bucket: &f.b.name, Key: &key, Body: bytes.NewReader(content), ChecksumSHA256: checksum(content), IfMatch: ifMatch, IfNoneMatch: ifNoneMatch,
		}
		f.b.encrypt(in)
		return f.b.api.PutObject(ctx, in)
	}
	var out *s3.PutObjectOutput
	if etag == "" {
		out, err = put(nil, aws.String("*"))
	} else if out, err = put(&etag, nil); conditionFailed(err) { // Ceph 16 compares the ETag without its quotes
		out, err = put(aws.String(strings.Trim(etag, `"`)), nil)
	}
	if status, _, _ := answer(err); status == http.StatusNotImplemented { // Backblaze B2 has no conditional writes
		if _, found, err := f.Read(ctx, key, 0); found != etag || err != nil && !errors.Is(err, fs.ErrNotExist) {
			return false, ignoreAbsent(err)
		}
		out, err = put(nil, nil)
	}
	switch {
	case conditionFailed(err):
		return false, nil
	case err != nil:
		return false, f.failure(ctx, "uploading", key, err)
	case versionOf(out.VersionId) == "":
		return true, nil
	}
	return true, f.DeleteReplaced(ctx, key, func(name string) bool { return name == key })
}

// conditionFailed knows that S3 answers 409 to the loser of a race, and 404 to If-Match for an object that was deleted.
func conditionFailed(err error) bool {
	status, code, _ := answer(err)
	return status == http.StatusPreconditionFailed || code == conditionalConflict || code == "NoSuchKey"
}

func ignoreAbsent(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// DeleteReplaced deletes the versions that a current one has replaced, of the chosen keys under a prefix.
func (f Files) DeleteReplaced(ctx context.Context, prefix string, chosen func(key string) bool) error {
	var current string
	var replaced []archive.Object
	for v, err := range f.b.List(ctx, prefix) {
		switch {
		case err != nil:
			return err
		case v.Current:
			current = v.Key
		case v.Key == current && chosen(v.Key):
			replaced = append(replaced, v.Object)
		}
	}
	for _, o := range replaced {
		if err := f.b.Delete(ctx, o); ignoreAbsent(err) != nil {
			return fmt.Errorf("an earlier version may have shredded keys, and a bucket with versioning must allow s3:DeleteObjectVersion: %w", err)
		}
	}
	return nil
}

// MayLock reports whether the bucket has Object Lock, or does not say.
func (f Files) MayLock(ctx context.Context) (bool, error) {
	l, err := f.b.Locking(ctx)
	return l.Enabled, err
}

// TryReplace makes each kind of write that a key backup needs, on a test object under a prefix. The object stays only if
// the credentials may not delete, which a backup in a bucket without versioning does not require.
func (f Files) TryReplace(ctx context.Context, prefix string) error {
	key := prefix + ".graven-check"
	defer func() { // this also removes the last version in a bucket with versioning
		if out, err := f.b.api.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &f.b.name, Key: &key}); err == nil {
			_ = f.b.Delete(ctx, archive.Object{Key: key, Version: versionOf(out.VersionId)})
		}
	}()
	var stale string
	for _, content := range []string{"graven serve --check\n", "graven serve --check, again\n"} {
		_, etag, err := f.Read(ctx, key, 0)
		if err = ignoreAbsent(err); err != nil {
			return err
		}
		if stored, err := f.Replace(ctx, key, []byte(content), etag); err != nil {
			return err
		} else if !stored {
			return fmt.Errorf("%w: the server of bucket %q refuses a write whose condition holds", base.ErrUnsupported, f.b.name)
		}
		stale = etag
	}
	if stored, err := f.Replace(ctx, key, nil, stale); err != nil || !stored {
		return err
	}
	return fmt.Errorf("%w: the server of bucket %q ignores If-Match, so one writer could undo the shred of another", base.ErrUnsupported, f.b.name)
}

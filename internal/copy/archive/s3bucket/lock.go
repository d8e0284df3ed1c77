package s3bucket

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"graven/internal/copy/archive"
	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
)

// Lock asks separately for each part that the answer to HEAD lacks, because S3 silently omits what the caller may not read.
func (b *bucket) Lock(ctx context.Context, o archive.Object) (archive.Lock, error) {
	out, err := b.api.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &b.name, Key: &o.Key, VersionId: optional(o.Version)})
	if err != nil {
		return archive.Lock{}, b.failure(ctx, inspecting, o.Key, err)
	}
	l := archive.Lock{
		Mode:  retention.Mode(strings.ToLower(string(out.ObjectLockMode))),
		Until: aws.ToTime(out.ObjectLockRetainUntilDate).UTC(), Hold: out.ObjectLockLegalHoldStatus == types.ObjectLockLegalHoldStatusOn,
	}
	if l.Until.IsZero() {
		err = b.readDate(ctx, o, &l)
	}
	if err == nil && out.ObjectLockLegalHoldStatus == "" {
		err = b.readHold(ctx, o, &l)
	}
	return l, err
}

func (b *bucket) readDate(ctx context.Context, o archive.Object, l *archive.Lock) error {
	out, err := b.api.GetObjectRetention(ctx, &s3.GetObjectRetentionInput{Bucket: &b.name, Key: &o.Key, VersionId: optional(o.Version)})
	if err == nil && out.Retention != nil {
		l.Mode, l.Until = retention.Mode(strings.ToLower(string(out.Retention.Mode))), aws.ToTime(out.Retention.RetainUntilDate).UTC()
	}
	l.DateUnread, err = b.unread(ctx, o, err)
	return err
}

func (b *bucket) readHold(ctx context.Context, o archive.Object, l *archive.Lock) error {
	out, err := b.api.GetObjectLegalHold(ctx, &s3.GetObjectLegalHoldInput{Bucket: &b.name, Key: &o.Key, VersionId: optional(o.Version)})
	l.Hold = err == nil && out.LegalHold != nil && out.LegalHold.Status == types.ObjectLockLegalHoldStatusOn
	l.HoldUnread, err = b.unread(ctx, o, err)
	return err
}

// unread reports whether a request for a part of a lock was refused. An answer that there is none is no error.
func (b *bucket) unread(ctx context.Context, o archive.Object, err error) (bool, error) {
	status, code, _ := answer(err)
	noObjectLock := code == "InvalidRequest" || code == "ObjectLockConfigurationNotFoundError" || status == http.StatusNotImplemented
	if noObjectLock || code == "NoSuchObjectLockConfiguration" {
		return false, nil
	}
	err = b.failure(ctx, "asking for the lock of", o.Key, err)
	if errors.Is(err, base.ErrDenied) {
		return true, nil
	}
	return false, err
}

package s3bucket

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"graven/internal/copy/archive"
	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
)

// The requests whose errors need their own translation.
const (
	reading         = "reading"
	inspecting      = "reading the lock of"
	listingVersions = "listing the versions in"
)

// bucket implements [archive.Bucket], which documents the methods.
type bucket struct {
	api      *s3.Client
	name     string
	partSize int64
	uploads
}

func optional(text string) *string {
	if text == "" {
		return nil
	}
	return &text
}

// versionOf returns a version id. "null" is what listings call the only version in a bucket without versioning.
func versionOf(id *string) string {
	if aws.ToString(id) == "null" {
		return ""
	}
	return aws.ToString(id)
}

func (b *bucket) Get(ctx context.Context, o archive.Object, offset, length int64) (io.ReadCloser, archive.Object, error) {
	d := &download{ctx: ctx, bucket: b, object: o, offset: offset, end: -1}
	if length >= 0 {
		d.end = offset + length
	}
	if err := d.open(); err != nil {
		return nil, o, err
	}
	return d, d.object, nil
}

// download is the body of an object. If the connection breaks after some bytes, it asks for the rest.
type download struct {
	ctx         context.Context
	bucket      *bucket
	object      archive.Object
	offset, end int64 // end is negative for the whole object
	opened      int64 // the offset of the present request
	unsized     bool  // the response has no length, so its end may be that of a broken connection
	io.ReadCloser
}

func (d *download) open() error {
	in := &s3.GetObjectInput{Bucket: &d.bucket.name, Key: &d.object.Key, VersionId: optional(d.object.Version)}
	if d.end >= 0 {
		in.Range = aws.String(fmt.Sprintf("bytes=%d-%d", d.offset, d.end-1))
	} else if d.offset > 0 {
		in.Range = aws.String(fmt.Sprintf("bytes=%d-", d.offset))
	}
	out, err := d.bucket.api.GetObject(d.ctx, in)
	if in.VersionId != nil && namesNoVersion(err) {
		return fmt.Errorf("%s s3://%s/%s: %w", reading, d.bucket.name, d.object.Key, archive.ErrNoObject)
	}
	if err != nil {
		return d.bucket.failure(d.ctx, reading, d.object.Key, err)
	}
	if d.offset > 0 && !strings.HasPrefix(aws.ToString(out.ContentRange), fmt.Sprintf("bytes %d-", d.offset)) {
		return errors.Join(fmt.Errorf("%w: the server of bucket %q ignores ranges", base.ErrUnsupported, d.bucket.name), out.Body.Close())
	}
	if d.object.Version == "" {
		d.object.Version = versionOf(out.VersionId)
	}
	d.ReadCloser, d.opened, d.unsized = out.Body, d.offset, out.ContentLength == nil
	return nil
}

func (d *download) Read(p []byte) (int, error) {
	n, err := d.ReadCloser.Read(p)
	d.offset += int64(n)
	if err == io.EOF && d.unsized && d.offset < d.end { //nolint:errorlint // as below
		err = io.ErrUnexpectedEOF
	}
	switch {
	case err == nil, err == io.EOF: //nolint:errorlint // a wrapped EOF is a broken connection
		return n, err
	case d.offset == d.end:
		return n, io.EOF
	case d.offset == d.opened:
		return n, d.bucket.failure(d.ctx, reading, d.object.Key, err)
	}
	_ = d.Close() // it is broken
	d.opened = d.offset
	return n, d.open()
}

// versionsOnly fails if a server answers with a plain listing, which the SDK would take for an empty list of versions.
type versionsOnly struct{ s3.HTTPClient }

func (c versionsOnly) Do(r *http.Request) (*http.Response, error) {
	response, err := c.HTTPClient.Do(r)
	if err != nil {
		return nil, err
	}
	start, err := io.ReadAll(io.LimitReader(response.Body, 16<<10))
	if bytes.Contains(start, []byte("<Contents>")) {
		err = errPlainListing
	}
	if err != nil {
		return nil, errors.Join(err, response.Body.Close())
	}
	response.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(start), response.Body), response.Body}
	return response, nil
}

// pages calls each until it returns false.
func (b *bucket) pages(ctx context.Context, prefix, delimiter string, each func(*s3.ListObjectVersionsOutput) bool) error {
	pages := s3.NewListObjectVersionsPaginator(b.api, &s3.ListObjectVersionsInput{Bucket: &b.name, Prefix: &prefix, Delimiter: optional(delimiter)})
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx, func(o *s3.Options) { o.HTTPClient = versionsOnly{o.HTTPClient} })
		if err != nil || !each(page) {
			return b.failure(ctx, listingVersions, prefix, err)
		}
	}
	return nil
}

func (b *bucket) List(ctx context.Context, prefix string) iter.Seq2[archive.Listed, error] {
	return func(yield func(archive.Listed, error) bool) {
		err := b.pages(ctx, prefix, "", func(page *s3.ListObjectVersionsOutput) bool {
			for _, v := range page.Versions {
				l := archive.Listed{
					Object: archive.Object{Key: aws.ToString(v.Key), Version: aws.ToString(v.VersionId)},
					Size:   aws.ToInt64(v.Size), Written: aws.ToTime(v.LastModified), Current: aws.ToBool(v.IsLatest),
				}
				if l.Current { // otherwise "null" is the only way to name it
					l.Version = versionOf(v.VersionId)
				}
				if !yield(l, nil) {
					return false
				}
			}
			return true
		})
		if err != nil {
			yield(archive.Listed{}, err)
		}
	}
}

func (b *bucket) Folders(ctx context.Context, prefix string) (names []string, err error) {
	err = b.pages(ctx, prefix, "/", func(page *s3.ListObjectVersionsOutput) bool {
		for _, p := range page.CommonPrefixes {
			names = append(names, strings.TrimSuffix(strings.TrimPrefix(aws.ToString(p.Prefix), prefix), "/"))
		}
		return true
	})
	return names, err
}

func (b *bucket) Delete(ctx context.Context, o archive.Object) error {
	_, err := b.api.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &b.name, Key: &o.Key, VersionId: optional(o.Version)})
	return b.failure(ctx, "deleting", o.Key, err)
}

func (b *bucket) Locking(ctx context.Context) (l archive.Locking, err error) {
	out, err := b.api.GetObjectLockConfiguration(ctx, &s3.GetObjectLockConfigurationInput{Bucket: &b.name})
	switch status, code, _ := answer(err); {
	case code == "ObjectLockConfigurationNotFoundError", status == http.StatusNotImplemented:
		return l, nil
	case code == "AccessDenied": // the first locked upload will tell
		return archive.Locking{Enabled: true, Unread: true}, nil
	case err != nil || out.ObjectLockConfiguration == nil:
		return l, b.failure(ctx, "reading the lock settings of", "", err)
	}
	l.Enabled = out.ObjectLockConfiguration.ObjectLockEnabled == types.ObjectLockEnabledEnabled
	if rule := out.ObjectLockConfiguration.Rule; rule != nil && rule.DefaultRetention != nil {
		d := rule.DefaultRetention
		l.Mode, l.Years, l.Days = retention.Mode(strings.ToLower(string(d.Mode))), int(aws.ToInt32(d.Years)), int(aws.ToInt32(d.Days))
	}
	return l, nil
}

func (b *bucket) Retain(ctx context.Context, o archive.Object, l archive.Lock, override bool) error {
	in := &s3.PutObjectRetentionInput{Bucket: &b.name, Key: &o.Key, VersionId: optional(o.Version), Retention: &types.ObjectLockRetention{
		Mode: types.ObjectLockRetentionMode(strings.ToUpper(string(l.Mode))), RetainUntilDate: &l.Until,
	}}
	if override {
		in.BypassGovernanceRetention = &override
	}
	_, err := b.api.PutObjectRetention(ctx, in)
	return b.failure(ctx, "locking", o.Key, err)
}

func (b *bucket) Hold(ctx context.Context, o archive.Object, on bool) error {
	hold := &types.ObjectLockLegalHold{Status: types.ObjectLockLegalHoldStatusOff}
	if on {
		hold.Status = types.ObjectLockLegalHoldStatusOn
	}
	_, err := b.api.PutObjectLegalHold(ctx, &s3.PutObjectLegalHoldInput{Bucket: &b.name, Key: &o.Key, VersionId: optional(o.Version), LegalHold: hold})
	return b.failure(ctx, "changing the legal hold of", o.Key, err)
}

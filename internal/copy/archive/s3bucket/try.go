package s3bucket

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"graven/internal/copy/archive"
)

// TryUpload checks that the client may write to an archive, and leaves no object there.
func (c *Client) TryUpload(ctx context.Context, at archive.Place) error {
	b := c.Files(at.Bucket).b
	return b.tryUpload(ctx, at.Prefix, b.class)
}

// tryUpload sends an object with a wrong Content-MD5, which S3 authorizes and then rejects. An object that was stored might
// be locked for years, and a backup's credentials need no right to delete.
func (b *bucket) tryUpload(ctx context.Context, prefix string, class types.StorageClass) error {
	key, content := prefix+".graven-check-"+rand.Text(), []byte("graven serve --check\n")
	in := &s3.PutObjectInput{
		Bucket: &b.name, Key: &key, StorageClass: class, Body: bytes.NewReader(content),
		ChecksumSHA256: checksum(content), ContentMD5: aws.String("AAAAAAAAAAAAAAAAAAAAAA=="),
	}
	b.encrypt(in)
	out, err := b.api.PutObject(ctx, in, func(o *s3.Options) { o.Retryer = aws.NopRetryer{} })
	if _, code, _ := answer(err); code == "BadDigest" || code == "InvalidDigest" {
		return nil
	}
	if err != nil {
		return b.failure(ctx, "uploading", key, err)
	}
	if err := b.Delete(ctx, archive.Object{Key: key, Version: versionOf(out.VersionId)}); err != nil {
		return fmt.Errorf("the server ignores Content-MD5, so it stored a test object, which you must delete: %w", err)
	}
	return nil
}

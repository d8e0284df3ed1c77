package s3bucket

import (
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"graven/internal/engine/base"
)

// Files are small objects that are replaced, and whose earlier content must not survive.
type Files struct{ b *bucket }

// Files returns those of the bucket with a name.
func (c *Client) Files(name string) Files {
	return Files{&bucket{api: c.api, name: name, uploads: c.uploads}}
}

func (f Files) failure(ctx context.Context, doing, key string, err error) error {
	if _, code, _ := answer(err); code == "NoSuchBucket" {
		return fmt.Errorf("%w: the bucket %q does not exist; create it without Object Lock", base.ErrInvalid, f.b.name)
	}
	return f.b.failure(ctx, doing, key, err)
}

// Read returns at most limit bytes of an object, and its ETag. The error matches [io/fs.ErrNotExist] if there is none.
func (f Files) Read(ctx context.Context, key string, limit int64) (content []byte, etag string, err error) {
	out, err := f.b.api.GetObject(ctx, &s3.GetObjectInput{Bucket: &f.b.name, Key: &key})
	if err != nil {
		return nil, "", f.failure(ctx, reading, key, err)
	}
	defer out.Body.Close()
	if aws.ToString(out.ETag) == "" {
		return nil, "", fmt.Errorf("%w: the server of bucket %q sends no ETag", base.ErrUnsupported, f.b.name)
	}
	content, err = io.ReadAll(io.LimitReader(out.Body, limit))
	return content, *out.ETag, f.failure(ctx, reading, key, err)
}

// List returns the keys under a prefix.
func (f Files) List(ctx context.Context, prefix string) (keys []string, err error) {
	pages := s3.NewListObjectsV2Paginator(f.b.api, &s3.ListObjectsV2Input{Bucket: &f.b.name, Prefix: &prefix})
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return nil, f.failure(ctx, "listing the objects of", prefix, err)
		}
		for _, o := range page.Contents {
			keys = append(keys, aws.ToString(o.Key))
		}
	}
	return keys, nil
}

// Versioning returns "Enabled" or "Suspended", or "" for a bucket that has never had versioning.
func (f Files) Versioning(ctx context.Context) (string, error) {
	out, err := f.b.api.GetBucketVersioning(ctx, &s3.GetBucketVersioningInput{Bucket: &f.b.name})
	if status, _, _ := answer(err); status == http.StatusNotImplemented {
		return "", nil
	} else if err != nil {
		return "", f.failure(ctx, "reading the versioning state of", "", err)
	}
	return string(out.Status), nil
}

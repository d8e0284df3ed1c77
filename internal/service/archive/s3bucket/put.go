package s3bucket

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"graven/internal/service/archive"
)

// An upload holds one part in memory, so that the SDK can send it again. Nothing is written to disk.
const (
	partSize = 16 << 20 // bytes
	maxParts = 10_000   // the limit of S3; larger objects get larger parts
)

func checksum(b []byte) *string {
	sum := sha256.Sum256(b)
	return aws.String(base64.StdEncoding.EncodeToString(sum[:]))
}

// fill reads the next part. After the last one it reads on to the end, where the body may report a wrong hash.
func fill(body io.Reader, part []byte, last bool) error {
	if _, err := io.ReadFull(body, part); err != nil || !last {
		return err
	}
	if n, err := io.CopyN(io.Discard, body, 1); n > 0 {
		return errors.New("the upload is longer than its declared size")
	} else if !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

func (b *bucket) Put(ctx context.Context, key string, body io.Reader, o archive.PutOptions) (archive.Object, error) {
	in := &s3.PutObjectInput{Bucket: &b.name, Key: &key}
	if o.IfNew {
		in.IfNoneMatch = aws.String("*")
	}
	if !o.Lock.Until.IsZero() {
		in.ObjectLockMode, in.ObjectLockRetainUntilDate = types.ObjectLockMode(strings.ToUpper(string(o.Lock.Mode))), &o.Lock.Until
	}
	if o.Lock.Hold {
		in.ObjectLockLegalHoldStatus = types.ObjectLockLegalHoldStatusOn
	}
	if o.Size > b.partSize {
		return b.putParts(ctx, in, body, o.Size)
	}
	whole := make([]byte, o.Size)
	if err := fill(body, whole, true); err != nil {
		return archive.Object{}, err
	}
	in.Body, in.ChecksumSHA256 = bytes.NewReader(whole), checksum(whole)
	out, err := b.api.PutObject(ctx, in)
	if err != nil {
		return archive.Object{}, b.failure(ctx, "uploading", key, err)
	}
	return archive.Object{Key: key, Version: versionOf(out.VersionId)}, nil
}

func (b *bucket) putParts(ctx context.Context, in *s3.PutObjectInput, body io.Reader, size int64) (_ archive.Object, err error) {
	upload, err := b.api.CreateMultipartUpload(ctx, &s3.CreateMultipartUploadInput{
		Bucket: in.Bucket, Key: in.Key, ChecksumAlgorithm: types.ChecksumAlgorithmSha256,
		ObjectLockMode: in.ObjectLockMode, ObjectLockRetainUntilDate: in.ObjectLockRetainUntilDate, ObjectLockLegalHoldStatus: in.ObjectLockLegalHoldStatus,
	})
	if err != nil {
		return archive.Object{}, b.failure(ctx, "uploading", *in.Key, err)
	}
	defer func() {
		if err != nil { // if this fails too, the bucket's lifecycle rule removes the parts
			last, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
			defer cancel()
			_, _ = b.api.AbortMultipartUpload(last, &s3.AbortMultipartUploadInput{Bucket: in.Bucket, Key: in.Key, UploadId: upload.UploadId})
		}
	}()
	var parts []types.CompletedPart
	for buffer, left := make([]byte, max(b.partSize, (size+maxParts-1)/maxParts)), size; left > 0; {
		part := buffer[:min(left, int64(len(buffer)))]
		left -= int64(len(part))
		if err := fill(body, part, left == 0); err != nil {
			return archive.Object{}, err
		}
		number, sum := aws.Int32(int32(len(parts)+1)), checksum(part)
		out, err := b.api.UploadPart(ctx, &s3.UploadPartInput{
			Bucket: in.Bucket, Key: in.Key, UploadId: upload.UploadId, PartNumber: number, Body: bytes.NewReader(part), ChecksumSHA256: sum,
		})
		if err != nil {
			return archive.Object{}, b.failure(ctx, fmt.Sprintf("uploading part %d of", *number), *in.Key, err)
		}
		parts = append(parts, types.CompletedPart{PartNumber: number, ETag: out.ETag, ChecksumSHA256: sum})
	}
	out, err := b.api.CompleteMultipartUpload(ctx, &s3.CompleteMultipartUploadInput{
		Bucket: in.Bucket, Key: in.Key, UploadId: upload.UploadId, IfNoneMatch: in.IfNoneMatch, MultipartUpload: &types.CompletedMultipartUpload{Parts: parts},
	})
	if err != nil {
		return archive.Object{}, b.failure(ctx, "uploading", *in.Key, err)
	}
	return archive.Object{Key: *in.Key, Version: versionOf(out.VersionId)}, nil
}

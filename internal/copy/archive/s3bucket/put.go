package s3bucket

import (
	"bytes"
	"cmp"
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
	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"graven/internal/copy/archive"
)

// An upload holds one part in memory, so that the SDK can send it again. Nothing is written to disk.
const (
	partSize = 16 << 20 // bytes
	maxParts = 10_000   // the limit of S3; larger objects get larger parts
	// spareMemory is shared by a client's uploads, to send further parts in parallel. No upload waits for it.
	spareMemory = 4 * partSize
)

// UploadMemory returns how many bytes an upload of a size holds, apart from the memory that all uploads share.
func UploadMemory(size int64) int64 { return min(size, max(partSize, size/maxParts+1)) }

const (
	classVariable = "GRAVEN_S3_STORAGE_CLASS"
	kmsVariable   = "GRAVEN_S3_KMS_KEY"
)

// uploads is what all uploads of a client share. The zero value uses the bucket's defaults, and sends one part at a time.
type uploads struct {
	class  types.StorageClass
	kmsKey string
	spare  *semaphore.Weighted
}

func uploadsOf(getenv func(string) string) (uploads, error) {
	class := types.StorageClass(strings.ToUpper(strings.TrimSpace(getenv(classVariable))))
	if class == types.StorageClassGlacier || class == types.StorageClassDeepArchive {
		return uploads{}, fmt.Errorf("%s is %s, whose objects cannot be read without a restore request; use GLACIER_IR or STANDARD_IA", classVariable, class)
	}
	return uploads{class, strings.TrimSpace(getenv(kmsVariable)), semaphore.NewWeighted(spareMemory)}, nil
}

// kmsKeyForKeys returns the KMS key of a key backup. Under a profile of its own, the backup is in another account, and
// must not depend on the archive's key.
func kmsKeyForKeys(getenv func(string) string, profile string) string {
	switch own := strings.TrimSpace(getenv("GRAVEN_KEY_BACKUP_KMS_KEY")); {
	case own == "none":
		return ""
	case own != "", profile != "":
		return own
	}
	return strings.TrimSpace(getenv(kmsVariable))
}

func (u uploads) encrypt(in *s3.PutObjectInput) {
	if u.kmsKey != "" {
		in.ServerSideEncryption, in.SSEKMSKeyId = types.ServerSideEncryptionAwsKms, &u.kmsKey
	}
}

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
	in := &s3.PutObjectInput{Bucket: &b.name, Key: &key, StorageClass: b.class}
	b.encrypt(in)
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
		StorageClass: in.StorageClass, ServerSideEncryption: in.ServerSideEncryption, SSEKMSKeyId: in.SSEKMSKeyId,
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
	parts, err := b.sendParts(ctx, *in.Key, upload.UploadId, body, size)
	if err != nil {
		return archive.Object{}, err
	}
	out, err := b.api.CompleteMultipartUpload(ctx, &s3.CompleteMultipartUploadInput{
		Bucket: in.Bucket, Key: in.Key, UploadId: upload.UploadId, IfNoneMatch: in.IfNoneMatch, MultipartUpload: &types.CompletedMultipartUpload{Parts: parts},
	})
	if err != nil {
		return archive.Object{}, b.failure(ctx, "uploading", *in.Key, err)
	}
	if out.ETag == nil && out.Key == nil { // S3 sends the status 200 before it knows the result
		return archive.Object{}, fmt.Errorf("%w: uploading s3://%s/%s: the answer has no result", archive.ErrUploadAgain, b.name, *in.Key)
	}
	return archive.Object{Key: *in.Key, Version: versionOf(out.VersionId)}, nil
}

// sendParts reads the parts in order, and sends them in parallel.
func (b *bucket) sendParts(ctx context.Context, key string, upload *string, body io.Reader, size int64) ([]types.CompletedPart, error) {
	each := max(b.partSize, (size+maxParts-1)/maxParts)
	parts := make([]types.CompletedPart, (size+each-1)/each)
	free := make(chan []byte, len(parts))
	free <- make([]byte, each)
	requests, sending := errgroup.WithContext(ctx)
	for i := range parts {
		if len(free) == 0 && b.spare != nil && b.spare.TryAcquire(each) {
			defer b.spare.Release(each)
			free <- make([]byte, each)
		}
		part := (<-free)[:min(each, size-int64(i)*each)]
		if sending.Err() != nil {
			break
		}
		if err := fill(body, part, i == len(parts)-1); err != nil {
			_ = requests.Wait() // a part that arrives after the abort would stay in the bucket
			return nil, err
		}
		requests.Go(func() error {
			defer func() { free <- part }()
			number, sum := aws.Int32(int32(i+1)), checksum(part)
			out, err := b.api.UploadPart(sending, &s3.UploadPartInput{
				Bucket: &b.name, Key: &key, UploadId: upload, PartNumber: number, Body: bytes.NewReader(part), ChecksumSHA256: sum,
			})
			if err == nil {
				parts[i] = types.CompletedPart{PartNumber: number, ETag: out.ETag, ChecksumSHA256: sum}
			}
			return b.failure(sending, fmt.Sprintf("uploading part %d of", *number), key, err)
		})
	}
	return parts, cmp.Or(requests.Wait(), ctx.Err())
}

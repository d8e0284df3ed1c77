package relay

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"

	"graven/internal/copy/archive"
	"graven/internal/copy/keybackup"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
)

// NewBucket returns the bucket of a [Server]. Its keys include the prefix, so they are valid in an [archive.Location].
func NewBucket(dial Dial) archive.Bucket { return bucket{newClient(dial)} }

type bucket struct{ client }

func (b bucket) Get(ctx context.Context, o archive.Object, offset, length int64) (io.ReadCloser, archive.Object, error) {
	x, err := b.start(ctx, request{Op: opGet, Object: o, Offset: offset, Length: length}, nil)
	if err != nil {
		return nil, o, err
	}
	return x, x.Listed.Object, nil
}

func (b bucket) List(ctx context.Context, prefix string) iter.Seq2[archive.Listed, error] {
	return b.list(ctx, opList, prefix)
}

func (b bucket) Folders(ctx context.Context, prefix string) ([]string, error) {
	return b.names(ctx, opFolders, prefix)
}

func (b bucket) Put(ctx context.Context, key string, body io.Reader, o archive.PutOptions) (archive.Object, error) {
	a, err := b.do(ctx, request{Op: opPut, Object: archive.Object{Key: key}, PutOptions: o}, body)
	return a.Listed.Object, err
}

func (b bucket) Delete(ctx context.Context, o archive.Object) error {
	_, err := b.do(ctx, request{Op: opDelete, Object: o}, nil)
	return err
}

func (b bucket) Locking(ctx context.Context) (archive.Locking, error) {
	a, err := b.do(ctx, request{Op: opLocking}, nil)
	return a.Locking, err
}

func (b bucket) Lock(ctx context.Context, o archive.Object) (archive.Lock, error) {
	a, err := b.do(ctx, request{Op: opLock, Object: o}, nil)
	return a.Lock, err
}

func (b bucket) Retain(ctx context.Context, o archive.Object, l archive.Lock, override bool) error {
	_, err := b.do(ctx, request{Op: opRetain, Object: o, PutOptions: archive.PutOptions{Lock: l}}, nil)
	if override && errors.Is(err, base.ErrDenied) {
		return fmt.Errorf("%w; a tenant's worker cannot override a lock in governance mode, so run once: %w", err, notice.Run("graven --server URL/t/NAME backup s3://BUCKET/PREFIX/NAME"))
	}
	return err
}

func (b bucket) Hold(ctx context.Context, o archive.Object, on bool) error {
	_, err := b.do(ctx, request{Op: opHold, Object: o, PutOptions: archive.PutOptions{Lock: archive.Lock{Hold: on}}}, nil)
	return err
}

// NewPlace returns the key backup of a [Server]. name is for reports.
func NewPlace(dial Dial, name string) keybackup.Place { return place{newClient(dial), name} }

// NewSite returns [keybackup.FollowOptions.Site] for the key backup of a [Server].
func NewSite(dial Dial) func(context.Context) (keybackup.Site, error) {
	c := newClient(dial)
	return func(ctx context.Context) (keybackup.Site, error) {
		a, err := c.do(ctx, request{Op: opSite}, nil)
		return a.Site, err
	}
}

type place struct {
	client
	name string
}

func (p place) Read(ctx context.Context, name string) (content []byte, tag string, err error) {
	x, err := p.start(ctx, request{Op: opReadFile, Object: archive.Object{Key: name}}, nil)
	if err != nil {
		return nil, "", err
	}
	defer x.end()
	content, err = io.ReadAll(x)
	return content, x.Listed.Version, err
}

func (p place) Replace(ctx context.Context, name string, content []byte, tag string) error {
	r := request{Op: opReplaceFile, Object: archive.Object{Key: name, Version: tag}, PutOptions: archive.PutOptions{Size: int64(len(content))}}
	_, err := p.do(ctx, r, bytes.NewReader(content))
	return err
}

func (p place) List(ctx context.Context, folder string) ([]string, error) {
	return p.names(ctx, opListFiles, folder)
}

func (p place) Check(ctx context.Context) error {
	_, err := p.do(ctx, request{Op: opCheckFiles}, nil)
	return err
}

func (p place) String() string { return p.name }

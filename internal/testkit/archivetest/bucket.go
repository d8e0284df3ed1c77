// Package archivetest has a bucket in memory, with versions and Object Lock, that tests can make fail.
package archivetest

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"iter"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing/fstest"
	"time"

	"graven/internal/copy/archive"
	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
)

// Version is a stored version or a delete marker.
type Version struct {
	archive.Object
	Data    []byte
	Written time.Time
	Lock    archive.Lock
	Marker  bool
}

// Bucket implements [archive.Bucket]. Set its fields only while nothing uses it.
type Bucket struct {
	Now func() time.Time
	// Plain switches versioning and Object Lock off.
	Plain bool
	// Settings has the default retention.
	Settings archive.Locking
	// HidesDates and HidesHolds withhold the permissions to read those parts of a lock.
	HidesDates, HidesHolds bool
	// Before is called with the name and the key of each request, and its error is the request's. After is called for
	// a change that has been made, and its error stands for a lost reply. Either may be nil.
	Before, After func(request, key string) error

	mu       sync.Mutex
	versions []*Version // from the oldest to the newest
	ids      int
}

// New returns an empty bucket.
func New(now func() time.Time) *Bucket { return &Bucket{Now: now} }

// Clone returns a copy without Before and After.
func (b *Bucket) Clone() *Bucket {
	c := &Bucket{Now: b.Now, Plain: b.Plain, Settings: b.Settings}
	b.Each(func(v *Version) {
		own := *v
		c.versions, c.ids = append(c.versions, &own), b.ids
	})
	return c
}

// Each calls fn for every version, from the oldest to the newest. It may change the version, and must not call the bucket.
func (b *Bucket) Each(fn func(*Version)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, v := range b.versions {
		fn(v)
	}
}

// Hide puts a delete marker on a key.
func (b *Bucket) Hide(key string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.add(&Version{Object: archive.Object{Key: key}, Marker: true})
}

// Download returns the current versions, as a tool that knows no others sees them.
func (b *Bucket) Download() fstest.MapFS {
	files := fstest.MapFS{}
	b.Each(func(v *Version) {
		if files[v.Key] = (&fstest.MapFile{Data: v.Data, Mode: 0o644}); v.Marker {
			delete(files, v.Key)
		}
	})
	return files
}

func (b *Bucket) add(v *Version) {
	if b.Plain {
		b.versions = slices.DeleteFunc(b.versions, func(old *Version) bool { return old.Key == v.Key })
	} else {
		b.ids++
		v.Version = "v" + strconv.Itoa(b.ids)
	}
	v.Written, b.versions = b.Now(), append(b.versions, v)
}

func (b *Bucket) find(o archive.Object) *Version {
	for _, v := range slices.Backward(b.versions) {
		if v.Key == o.Key && (o.Version == "" || o.Version == v.Version) {
			return v
		}
	}
	return nil
}

// do runs one request.
func (b *Bucket) do(ctx context.Context, request, key string, changes bool, fn func() error) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	err := ctx.Err()
	if err == nil && b.Before != nil {
		err = b.Before(request, key)
	}
	if err == nil {
		err = fn()
	}
	if err == nil && changes && b.After != nil {
		err = b.After(request, key)
	}
	return err
}

// with runs a request on a version that must exist.
func (b *Bucket) with(ctx context.Context, request string, o archive.Object, changes bool, fn func(*Version) error) error {
	return b.do(ctx, request, o.Key, changes, func() error {
		v := b.find(o)
		if v == nil || v.Marker {
			return fmt.Errorf("%s: %w", o.Key, archive.ErrNoObject)
		}
		return fn(v)
	})
}

func (b *Bucket) checkLock(l archive.Lock) error {
	if b.Plain && l != (archive.Lock{}) || !l.Until.IsZero() && !l.Until.After(b.Now()) {
		return fmt.Errorf("%w: the lock %+v cannot be set", base.ErrDenied, l)
	}
	return nil
}

// Put implements [archive.Bucket].
func (b *Bucket) Put(ctx context.Context, key string, body io.Reader, o archive.PutOptions) (stored archive.Object, err error) {
	data, err := io.ReadAll(body)
	if err != nil {
		return stored, err
	}
	err = b.do(ctx, "Put", key, true, func() error {
		if int64(len(data)) != o.Size {
			return fmt.Errorf("%s has %d bytes, expected %d", key, len(data), o.Size)
		}
		if current := b.find(archive.Object{Key: key}); o.IfNew && current != nil { // as versitygw, it counts delete markers
			return archive.ErrExists
		}
		if err := b.checkLock(o.Lock); err != nil {
			return err
		}
		if o.Lock == (archive.Lock{}) {
			o.Lock = b.Settings.Default(b.Now())
		}
		v := &Version{Object: archive.Object{Key: key}, Data: data, Lock: o.Lock}
		b.add(v)
		stored = v.Object
		return nil
	})
	return stored, err
}

// Get implements [archive.Bucket].
func (b *Bucket) Get(ctx context.Context, o archive.Object, offset, length int64) (body io.ReadCloser, found archive.Object, err error) {
	err = b.with(ctx, "Get", o, false, func(v *Version) error {
		if length < 0 {
			length = int64(len(v.Data))
		}
		body, found = io.NopCloser(io.NewSectionReader(bytes.NewReader(v.Data), offset, length)), v.Object
		return nil
	})
	return body, found, err
}

func (b *Bucket) list(ctx context.Context, prefix string) (list []archive.Listed, err error) {
	err = b.do(ctx, "List", prefix, false, func() error {
		seen := map[string]bool{}
		for _, v := range slices.Backward(b.versions) {
			if strings.HasPrefix(v.Key, prefix) && !v.Marker {
				list = append(list, archive.Listed{Object: v.Object, Size: int64(len(v.Data)), Written: v.Written, Current: !seen[v.Key]})
			}
			seen[v.Key] = true
		}
		return nil
	})
	slices.SortStableFunc(list, func(a, b archive.Listed) int { return strings.Compare(a.Key, b.Key) })
	return list, err
}

// List implements [archive.Bucket].
func (b *Bucket) List(ctx context.Context, prefix string) iter.Seq2[archive.Listed, error] {
	return func(yield func(archive.Listed, error) bool) {
		list, err := b.list(ctx, prefix)
		if err != nil {
			yield(archive.Listed{}, err)
		}
		for _, l := range list {
			if !yield(l, nil) {
				return
			}
		}
	}
}

// Folders implements [archive.Bucket].
func (b *Bucket) Folders(ctx context.Context, prefix string) (names []string, err error) {
	list, err := b.list(ctx, prefix)
	for _, l := range list {
		if name, _, is := strings.Cut(l.Key[len(prefix):], "/"); is {
			names = append(names, name)
		}
	}
	return slices.Compact(names), err
}

// Delete implements [archive.Bucket].
func (b *Bucket) Delete(ctx context.Context, o archive.Object) error {
	return b.with(ctx, "Delete", o, true, func(v *Version) error {
		if v.Lock.Hold || v.Lock.Until.After(b.Now()) {
			return fmt.Errorf("%w: %s is locked", base.ErrDenied, o.Key)
		}
		b.versions = slices.DeleteFunc(b.versions, func(other *Version) bool { return other == v })
		return nil
	})
}

// Locking implements [archive.Bucket].
func (b *Bucket) Locking(ctx context.Context) (archive.Locking, error) {
	l := b.Settings
	if l.Unread {
		l = archive.Locking{Unread: true}
	}
	l.Enabled = !b.Plain
	return l, b.do(ctx, "Locking", "", false, func() error { return nil })
}

// Lock implements [archive.Bucket].
func (b *Bucket) Lock(ctx context.Context, o archive.Object) (l archive.Lock, err error) {
	err = b.with(ctx, "Lock", o, false, func(v *Version) error { l = v.Lock; return nil })
	if b.HidesDates {
		l = archive.Lock{Hold: l.Hold, DateUnread: true}
	}
	if b.HidesHolds {
		l.Hold, l.HoldUnread = false, true
	}
	return l, err
}

// Retain implements [archive.Bucket].
func (b *Bucket) Retain(ctx context.Context, o archive.Object, l archive.Lock, override bool) error {
	return b.with(ctx, "Retain", o, true, func(v *Version) error {
		weaker := l.Mode != v.Lock.Mode || l.Until.Before(v.Lock.Until)
		if v.Lock.Until.After(b.Now()) && weaker && (!override || v.Lock.Mode == retention.Compliance) {
			return fmt.Errorf("%w: %s has the lock %+v", base.ErrDenied, o.Key, v.Lock)
		}
		if err := b.checkLock(l); err != nil {
			return err
		}
		v.Lock.Mode, v.Lock.Until = l.Mode, l.Until
		return nil
	})
}

// Hold implements [archive.Bucket].
func (b *Bucket) Hold(ctx context.Context, o archive.Object, on bool) error {
	return b.with(ctx, "Hold", o, true, func(v *Version) error {
		v.Lock.Hold = on
		return b.checkLock(archive.Lock{Hold: on})
	})
}

package archive

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/util/syncx"
)

const (
	// parallel is how many requests of one kind run at a time.
	parallel = 8
	// A file of at most maxBuffered bytes is uploaded from memory while the next ones arrive. All of them together take at
	// most bufferBudget bytes. A larger file goes straight to the bucket, which sends its parts in parallel.
	maxBuffered  = 16 << 20
	bufferBudget = 64 << 20
)

// inParallel calls do for the items of a list, until one call fails.
func inParallel[T any](list []T, do func(T) error) error {
	return syncx.Each(context.Background(), parallel, list, func(_ context.Context, item T) error { return do(item) })
}

// upload is the content of a new object.
type upload struct {
	key, group string
	hash       string // of the file, up to the end of this object
	size       int64
	data       []byte
	stream     *incoming // instead of data; it can be read only once
}

// step is a way to upload an object. Each gives up more than the one before, and [pass.relock] then sets what it can.
type step int

const (
	asRequired  step = iota
	overwriting      // without a condition: some servers count a delete marker as an object
	withoutHold
	withoutLock
	asPiece // under another key
	noStep
)

// errAgain means that a file must be sent again for the next step of its upload.
var errAgain = errors.New("the file is needed again")

// refusal is the error of an object that the bucket does not take in any way, although it answers.
type refusal struct{ error }

func (r refusal) Unwrap() error { return r.error }

// put uploads an object, with the lock of its group if the bucket takes that.
func (p *pass) put(u upload) (part, error) {
	p.shared.Lock()
	stored, done := p.stored[[2]string{u.key, u.hash}]
	p.shared.Unlock()
	if done {
		return stored, nil
	}
	s, last := asRequired, withoutLock
	if isOwn(u.key) && !isBlock(u.key) { // no backup can do without it
		last = asPiece
	}
	if u.stream != nil {
		s = min(p.step, last)
	}
	for {
		stored, err := p.putAt(s, u)
		if err == nil {
			p.shared.Lock()
			defer p.shared.Unlock()
			p.stored[[2]string{u.key, u.hash}] = stored
			return stored, nil
		}
		if u.stream != nil && u.stream.err != nil || !p.concernsOneObject(err) {
			return stored, err
		}
		if s = p.stepAfter(s, u, err); s > last {
			return stored, refusal{err}
		}
		if s == asPiece {
			p.setBack(u.key, u.size, err)
		}
		if u.stream != nil {
			p.nextStep = min(p.nextStep, s)
			return stored, errAgain
		}
	}
}

// stepAfter returns the next step that may make a difference.
func (p *pass) stepAfter(s step, u upload, err error) step {
	given := p.settings.Default(p.now())
	switch {
	case s < overwriting && (isFinal(u.key) || !errors.Is(err, base.ErrDenied)):
		return overwriting
	case s < withoutHold && p.settings.Unread && errors.Is(err, base.ErrDenied): // a policy may demand a lock
		return withoutHold
	case s < withoutHold && p.settings.Unread:
		return withoutLock
	case s < withoutLock && errors.Is(err, ErrUploadAgain):
		return s + 1
	case s < withoutHold && p.uploaded(s, u.key, u.group, given).Lock.Hold:
		return withoutHold
	case s < withoutLock && p.uploaded(s, u.key, u.group, given).Lock != given:
		return withoutLock
	}
	return max(s, withoutLock) + 1
}

// uploaded returns an object with the lock that its upload sets. given is the bucket's default.
func (p *pass) uploaded(s step, key, group string, given Lock) part {
	o := part{Object: Object{Key: key}, Lock: given}
	keepsDefault := p.settings.Unread && s < withoutHold // a lock would replace the unknown default, which may be longer
	if s >= withoutLock || keepsDefault {
		return o
	}
	if o = p.wanted(o, group); s < withoutHold || !o.Lock.Hold {
		return o
	}
	if o.Lock.Hold, o.Floor = false, (time.Time{}); o.Lock.Until.Before(given.Until) {
		o.Lock = given // nothing would stand in for it
	}
	return o
}

// putAt makes one attempt. A file that never changes is uploaded only if its key does not have it yet.
func (p *pass) putAt(s step, u upload) (part, error) {
	o := PutOptions{Size: u.size}
	if s == asPiece {
		if had := p.last.file(u.key); had != nil && had.isDisplaced() && had.SHA256 == u.hash && !p.lacks[u.key] {
			return had.Parts[0], nil
		}
		u.key = pieceName(u.key, 0, u.size)
	}
	if isFinal(u.key) {
		current, err := p.dir.compare(p.ctx, Object{Key: u.key}, u.size, u.hash)
		if err != nil && !p.concernsOneObject(err) {
			return part{}, err
		}
		if current.intact {
			return p.reused(current.Object, u.size, u.hash), nil
		}
		o.IfNew = err == nil && !current.exists && s == asRequired
	}
	sum, given, body := sha256.New(), p.settings.Default(p.now()), io.Reader(bytes.NewReader(u.data))
	if u.stream != nil {
		body = u.stream
	}
	stored := p.uploaded(s, u.key, u.group, given)
	if stored.Lock != given { // otherwise the bucket applies its default itself
		stored.Lock.Until = wholeSecond(stored.Lock.Until)
		o.Lock = stored.Lock
	}
	put, err := p.bucket.Put(p.ctx, p.dir.prefix+u.key, io.TeeReader(body, sum), o)
	if u.stream != nil {
		err = cmp.Or(u.stream.err, err)
	}
	if err == nil && !strings.HasPrefix(u.key, indexFolder) {
		p.shared.Lock()
		defer p.shared.Unlock()
		p.report.Written += u.size
	}
	stored.Size, stored.Version, stored.SHA256 = u.size, put.Version, hex.EncodeToString(sum.Sum(nil))
	if err == nil && stored.Lock != (Lock{}) {
		stored.Lock, err = p.confirmedLock(stored)
	}
	return stored, err
}

// confirmedLock returns as much of an upload's lock as the bucket has set, so that [pass.relock] sets the rest. Ceph 16
// accepts the lock of a multipart upload, and ignores it.
func (p *pass) confirmedLock(o part) (Lock, error) {
	actual, err := p.bucket.Lock(p.ctx, p.dir.full(o.Object))
	if err != nil {
		return Lock{}, p.refused(err)
	}
	if actual.Mode != o.Lock.Mode || actual.Until.Before(o.Lock.Until.Add(-time.Minute)) { // a default counts by the bucket's clock
		o.Lock.Mode, o.Lock.Until = actual.Mode, actual.Until
	}
	o.Lock.Hold = o.Lock.Hold && (actual.Hold || actual.HoldUnread)
	return o.Lock, nil
}

// reused returns an intact object that is in the bucket already, with what the archive knows of its lock.
func (p *pass) reused(o Object, size int64, hash string) part {
	p.found.Store(o.Key, true)
	if known := p.known()[o]; known != nil {
		return *known
	}
	return part{Object: o, Size: size, SHA256: hash}
}

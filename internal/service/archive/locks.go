package archive

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"graven"
	"graven/internal/format/backupwire"
	"graven/record/retention"
)

// ErrNotLocked means that a backup is complete, but that some of its locks are not those that the ledger requires.
var ErrNotLocked = errors.New("the data is archived, but its locks do not follow the ledger")

const (
	// shortLock bounds the lock of what the next continuous backup replaces. It is renewed when half of it is left.
	shortLock = 14 * 24 * time.Hour
	// The period of the log, and of an open block, moves with every write. Their locks are set a little further, by a
	// fraction of the time that is left, so that they need not be extended by every backup.
	slackFraction = 32
	maxSlack      = 24 * time.Hour
	// minLock keeps a date from passing before the bucket sees it.
	minLock = 5 * time.Second
	// lockRequests is how many locks are changed at a time.
	lockRequests = 8
)

// locker is the state of a pass for its locks.
type locker struct {
	all     backupwire.Keep // covers every value of the vault
	canLock bool

	failureMu sync.Mutex
	failure   error // the first lock that the bucket refused
}

func (p *pass) prepareLocks() (err error) {
	for _, keep := range p.next.Keeps {
		p.all = p.all.Add(keep)
	}
	if now := p.now(); !p.all.Hold && !p.all.Compliance.After(now) && !p.all.Governance.After(now) {
		return nil
	}
	if p.canLock, err = p.bucket.CanLock(p.ctx); err == nil && !p.canLock {
		p.failure = fmt.Errorf("%w: the vault has retention periods or holds, but the bucket %q does not have Object Lock", graven.ErrDenied, p.place.Bucket)
	}
	return err
}

func (p *pass) lockFailure() error {
	if p.failure == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrNotLocked, p.failure)
}

// wanted returns the lock that an object must have, if it has the given one now.
//
// A version has only one date. If a period in governance mode ends after one in compliance mode, a hold stands in for
// it until the first has ended.
func (p *pass) wanted(have Lock, key, group string) Lock {
	if !p.canLock {
		have.Hold = false
		return have
	}
	keep, now := p.next.Keeps[group], p.now()
	shared := group == "" || keep.Needed
	if shared {
		keep = p.all
	}
	mode, end := retention.Governance, keep.Governance
	if keep.Compliance.After(now) {
		mode, end = retention.Compliance, keep.Compliance
	}
	need, grant := end, end
	if shared || !isFinal(key) {
		grant = end.Add(min(end.Sub(now)/slackFraction, maxSlack))
	}
	if p.continuous && !isFinal(key) {
		need, grant = slices.MinFunc([]time.Time{need, now.Add(shortLock / 2)}, time.Time.Compare), slices.MinFunc([]time.Time{grant, now.Add(shortLock)}, time.Time.Compare)
	}
	want := have
	fixed := have.Mode == retention.Compliance && have.Until.After(now) // it cannot leave that mode
	if end.After(now) && (have.Mode != mode || have.Until.Before(need)) && (mode == retention.Compliance || !fixed) {
		grant = slices.MaxFunc([]time.Time{grant, now.Add(minLock)}, time.Time.Compare)
		want.Mode, want.Until = mode, grant.Add(time.Second-1).Truncate(time.Second).UTC()
	}
	want.Hold = keep.Hold || want.Mode == retention.Compliance && keep.Governance.After(now) && keep.Governance.After(keep.Compliance)
	return want
}

// relock extends the locks of all objects of the new index, and places their holds.
func (p *pass) relock() error {
	var requests errgroup.Group
	requests.SetLimit(lockRequests)
	var outage sync.Once
	ended := make(chan struct{})
	for _, f := range p.next.Files {
		for i := range f.Parts {
			part := &f.Parts[i]
			if actual, read := p.actual[part.Object]; read {
				actual.Hold = actual.Hold && part.Lock.Hold // another hold is not the archive's to release
				part.Lock = actual
			}
			if p.wanted(part.Lock, part.Key, f.Group) == part.Lock {
				continue
			}
			select {
			case <-ended:
				return requests.Wait()
			default:
			}
			requests.Go(func() error {
				err := p.raise(part, f.Group)
				if err != nil {
					outage.Do(func() { close(ended) })
				}
				return err
			})
		}
	}
	return requests.Wait()
}

// relockIndex extends the lock of the newest index.
func (p *pass) relockIndex() error {
	self := part{Object: p.last.Object, Lock: p.lastLock}
	if p.canLock && self.Lock.Until.IsZero() {
		actual, err := p.bucket.Lock(p.ctx, p.dir.full(self.Object))
		if err != nil {
			return p.refused(err)
		}
		self.Lock.Mode, self.Lock.Until = actual.Mode, actual.Until
	}
	err := p.raise(&self, "")
	p.lastLock = self.Lock
	return err
}

// raise strengthens the lock of an object as far as needed, and notes the result in it. A hold that is no longer needed is
// only dropped from the note; see [pass.release]. It returns only errors that end the backup.
func (p *pass) raise(part *part, group string) error {
	o, want := p.dir.full(part.Object), p.wanted(part.Lock, part.Key, group)
	var err error
	if want.Hold && !part.Lock.Hold {
		err = p.bucket.Hold(p.ctx, o, true)
	}
	if err == nil {
		part.Lock.Hold = want.Hold
	}
	if err == nil && want != part.Lock {
		err = p.retain(o, part.Lock, want)
		if errors.Is(err, graven.ErrDenied) { // the bucket's default, or an interrupted backup, may have set another lock
			if actual, readErr := p.bucket.Lock(p.ctx, o); readErr == nil && (actual.Mode != part.Lock.Mode || !actual.Until.Equal(part.Lock.Until)) {
				actual.Hold = part.Lock.Hold
				if want, err = p.wanted(actual, part.Key, group), nil; want.Mode != actual.Mode || !want.Until.Equal(actual.Until) {
					err = p.retain(o, actual, want)
				}
				want.Hold = part.Lock.Hold
			}
		}
		if err == nil {
			part.Lock = want
		}
	}
	return p.refused(err)
}

func (p *pass) retain(o Object, have, want Lock) error {
	return p.bucket.Retain(p.ctx, o, want, have.Mode == retention.Governance && want.Mode == retention.Compliance && have.Until.After(p.now()))
}

// refused remembers that the bucket has refused to change a lock. It returns other errors.
func (p *pass) refused(err error) error {
	if !errors.Is(err, graven.ErrDenied) && !errors.Is(err, graven.ErrUnsupported) {
		return err
	}
	p.failureMu.Lock()
	defer p.failureMu.Unlock()
	p.failure = cmp.Or(p.failure, err)
	return nil
}

// releasable returns the objects on which the archive has placed a hold that the new index does not need.
func (p *pass) releasable() (list []Object) {
	if !p.released {
		list = slices.Clone(p.last.Release)
	}
	if p.lastLock.Hold {
		list = append(list, p.last.Object)
	}
	for _, f := range p.last.Files {
		for _, part := range f.Parts {
			if part.Lock.Hold {
				list = append(list, part.Object)
			}
		}
	}
	now := p.next.objects()
	return slices.DeleteFunc(list, func(o Object) bool { return now[o] != nil && now[o].Lock.Hold })
}

// release carries out the releases that the newest index lists. They come after the index, so an index never claims a hold
// that is gone.
func (p *pass) release() error {
	if p.released {
		return nil
	}
	done, now := true, p.last.objects()
	for _, o := range p.last.Release {
		if now[o] != nil && now[o].Lock.Hold || o == p.last.Object {
			continue
		}
		if err := p.bucket.Hold(p.ctx, p.dir.full(o), false); err != nil && !errors.Is(err, ErrNoObject) {
			if err := p.refused(err); err != nil {
				return err
			}
			done = false
		}
	}
	p.released = done
	return nil
}

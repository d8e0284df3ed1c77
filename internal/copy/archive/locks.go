package archive

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/backupwire"
	"graven/internal/format/record/retention"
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
)

// locker is the state of a pass for its locks.
type locker struct {
	all        backupwire.Keep // covers every value of the vault
	settings   Locking         // zero if nothing needs a lock
	needsLocks bool
	evicted    sync.Map // the blocks that the vault has evicted to this archive, by name

	tooLong     [len(shorterLocks)]atomic.Int32 // how often the bucket has refused each
	holdRefused atomic.Bool
	failure     error // the first lock that the bucket refused
}

func (p *pass) prepareLocks() error {
	inherited, err := p.inherit()
	if err != nil {
		return err
	}
	p.all = p.next.longest().Add(inherited)
	if now := p.now(); !p.all.Hold && !p.all.Compliance.After(now) && !p.all.Governance.After(now) && !p.last.hasFloors() {
		return nil
	}
	p.needsLocks = true
	switch p.settings, err = p.bucket.Locking(p.ctx); {
	case err != nil:
		p.settings = Locking{Enabled: true, Unread: true}
		return p.refused(err)
	case !p.settings.Enabled:
		p.failure = fmt.Errorf("%w: the vault has retention periods or holds, but the bucket %q does not have Object Lock", base.ErrDenied, p.place.Bucket)
	case p.settings.Unread && p.listing != nil:
		p.note("the bucket's default retention cannot be read, so objects are locked only after their upload; allow s3:GetBucketObjectLockConfiguration")
	}
	return nil
}

func (p *pass) lockFailure() error {
	if p.failure == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrNotLocked, p.failure)
}

// wanted returns an object with the lock that it must have.
func (p *pass) wanted(o part, group string) part {
	want := p.required(o, group)
	if o.Lock.Hold && p.needsItsHold(want) {
		want.Lock.Hold = true
	}
	return want
}

// required returns an object with the lock that the ledger's rules give it. The object is never protected for less time
// than it is now.
//
// A version has only one date. If a lock in governance mode must end after one in compliance mode, a hold stands in for
// it until the first has ended.
func (p *pass) required(o part, group string) part {
	if !p.settings.Enabled {
		o.Lock.Hold = o.Lock.Hold && p.needsLocks // a bucket that denies having Object Lock has not ended any hold
		return o
	}
	keep, now, have := p.next.Keeps[group], p.now(), o.Lock
	shared := group == "" || keep.Needed || p.readsOf() != ""
	if shared {
		keep = p.all
	}
	mode, end := retention.Governance, later(keep.Governance, o.Floor)
	if keep.Compliance.After(now) {
		mode, end = retention.Compliance, keep.Compliance
	}
	need, grant := end, end
	if (shared || !isFinal(o.Key)) && !end.Equal(o.Floor) {
		grant = end.Add(min(end.Sub(now)/slackFraction, maxSlack))
	}
	if p.continuous && !isFinal(o.Key) {
		need, grant = earlier(need, now.Add(shortLock/2)), earlier(grant, now.Add(shortLock))
	}
	// The date that the object has, or is owed, fits into the new lock unless that would make it irrevocable for longer.
	if o.Floor = later(o.Floor, have.Until); mode == retention.Governance || !o.Floor.After(wholeSecond(end.Add(maxSlack))) {
		need, grant = later(need, o.Floor), later(grant, o.Floor)
	}
	fixed := have.Mode == retention.Compliance && have.Until.After(now) // it cannot leave that mode
	if end.After(now) && (have.Mode != mode || have.Until.Before(need)) && (mode == retention.Compliance || !fixed) {
		o.Lock.Mode, o.Lock.Until = mode, wholeSecond(later(grant, now.Add(minLock)))
	}
	if fixed && mode == retention.Governance && o.Floor.Before(need) {
		o.Floor = wholeSecond(grant)
	}
	covered := later(now, o.Lock.Until)
	if !o.Floor.After(covered) {
		o.Floor = time.Time{}
	}
	o.Lock.Hold = keep.Hold || !o.Floor.IsZero() || o.Lock.Mode == retention.Compliance && keep.Governance.After(later(covered, keep.Compliance))
	return o
}

func later(a, b time.Time) time.Time { return slices.MaxFunc([]time.Time{a, b}, time.Time.Compare) }

func earlier(a, b time.Time) time.Time { return slices.MinFunc([]time.Time{a, b}, time.Time.Compare) }

// wholeSecond rounds up to what a bucket stores.
func wholeSecond(t time.Time) time.Time {
	return backupwire.Representable(t.Add(time.Second - 1).Truncate(time.Second).UTC())
}

// relock extends the locks of files of the new index, and places their holds.
func (p *pass) relock(files []file) error {
	type change struct {
		part *part
		file *file
	}
	var changes []change
	for i, f := range files {
		for j := range f.Parts {
			part := &f.Parts[j]
			if actual, read := p.actual[part.Object]; read {
				actual.Hold = actual.Hold && part.Lock.Hold // another hold is not the archive's to release
				part.Lock = actual
			}
			if p.wanted(*part, f.Group) == *part {
				continue
			}
			changes = append(changes, change{part, &files[i]})
		}
	}
	// Server errors are slow, so many of them end the work. In a fixed order, the same objects would be left each time.
	rand.Shuffle(len(changes), func(i, j int) { changes[i], changes[j] = changes[j], changes[i] })
	limit, spare := p.serverErrors.Load()+maxRefusals, (&index{Spare: p.next.Spare}).objects()
	return inParallel(changes, func(c change) error {
		if p.serverErrors.Load() >= limit {
			return nil
		}
		err := p.raise(c.part, c.file.Group)
		if !errors.Is(err, ErrNoObject) {
			return err
		}
		if _, missing := p.next.Missing[c.file.Name]; !missing && spare[c.part.Object] == nil {
			p.first(&p.vanished, err)
		}
		return nil
	})
}

// relockIndex extends the lock of the newest index.
func (p *pass) relockIndex() error {
	if p.wanted(p.self, "") == p.self {
		return nil
	}
	held := p.self.Lock.Hold // only the next index can release it
	err := p.raise(&p.self, "")
	p.self.Lock.Hold = p.self.Lock.Hold || held
	return err
}

// raise strengthens the lock of an object as far as needed, and notes the result in it. A hold that is no longer needed is
// only dropped from the note; see [pass.release]. It returns only errors that end the backup.
func (p *pass) raise(part *part, group string) error {
	if !p.settings.Enabled {
		*part = p.wanted(*part, group)
		return nil
	}
	o := p.dir.full(part.Object)
	actual, err := p.bucket.Lock(p.ctx, o) // the bucket's owner, or an interrupted backup, may have changed it
	if err != nil {
		return p.refused(err)
	}
	if actual.Mode == retention.Compliance && part.Lock.Mode == retention.Governance {
		part.Floor = later(part.Floor, part.Lock.Until)
	}
	if !actual.Until.IsZero() {
		part.Lock.Mode, part.Lock.Until = actual.Mode, actual.Until
	}
	have, want := part.Lock, p.wanted(*part, group)
	if want.Lock.Hold && !have.Hold {
		err = p.placeHold(part, actual, want.Lock.Until.Before(have.Until))
		want.Lock.Hold = part.Lock.Hold
	}
	if actual.DateUnread && p.overrides(have, want.Lock) { // any other change is refused by the bucket if it shortens a lock
		return p.refused(cmp.Or(err, actual.Unread(o)))
	}
	// Without its hold, an object still gets a date that is no earlier than the one it has.
	if (err == nil || !want.Lock.Until.Before(have.Until)) && (want.Lock.Mode != have.Mode || !want.Lock.Until.Equal(have.Until)) {
		err = cmp.Or(err, p.retain(part, want.Lock))
	}
	if err == nil {
		err = p.readLockBack(o, want.Lock)
	}
	if err == nil {
		*part = want
	} else if errors.Is(err, errLockIgnored) {
		part.Lock = have
	}
	return p.refused(err)
}

var errLockIgnored = fmt.Errorf("%w: the bucket has accepted a lock, but does not show it", base.ErrDenied)

// readLockBack fails if an object lacks a part of its lock that can be read.
func (p *pass) readLockBack(o Object, want Lock) error {
	actual, err := p.bucket.Lock(p.ctx, o)
	if err == nil && (!actual.DateUnread && actual.Until.Before(want.Until) || !actual.HoldUnread && want.Hold && !actual.Hold) {
		return fmt.Errorf("%s: %w", o.Key, errLockIgnored)
	}
	return err
}

// placeHold makes sure that an object has a hold. It notes the hold only if that is known to be the archive's to release.
// standsIn says that the hold is to replace a part of the object's period.
func (p *pass) placeHold(part *part, actual Lock, standsIn bool) error {
	o := p.dir.full(part.Object)
	switch {
	case actual.Hold && slices.Contains(p.pending, part.Object):
		part.Lock.Hold = true
		return nil
	case actual.Hold && standsIn:
		return fmt.Errorf("%w: %s keeps its longer lock in governance mode until you release its legal hold, which someone else or an interrupted backup has placed", base.ErrDenied, o.Key)
	case actual.Hold:
		return nil
	case actual.HoldUnread && standsIn:
		return actual.Unread(o)
	}
	if err := p.bucket.Hold(p.ctx, o, true); err != nil {
		p.holdRefused.Store(true)
		return err
	}
	if actual.HoldUnread && !slices.Contains(p.pending, part.Object) {
		return fmt.Errorf("%w; the object is held now, but that hold may be someone else's, so no backup will release it", actual.Unread(o))
	}
	part.Lock.Hold = true
	return nil
}

// overrides reports whether a change of a lock must bypass governance mode.
func (p *pass) overrides(have, want Lock) bool {
	return have.Mode == retention.Governance && want.Mode == retention.Compliance && have.Until.After(p.now())
}

// shorterLocks are tried, in days, if a bucket refuses a date. A policy may limit the period, and no request tells the limit.
var shorterLocks = [...]time.Duration{36500, 10950, 3650, 1825, 365, 90, 30, 7, 1}

// retain sets the mode and date of an object. If that is refused, it returns the refusal, and sets the longest of
// shorterLocks that the bucket takes. Such a lock is renewed when half of it is left.
func (p *pass) retain(part *part, want Lock) error {
	override := p.overrides(part.Lock, want)
	set := func(until time.Time) error {
		err := p.bucket.Retain(p.ctx, p.dir.full(part.Object), Lock{Mode: want.Mode, Until: until}, override)
		if err == nil {
			part.Lock.Mode, part.Lock.Until = want.Mode, until
		}
		return err
	}
	err := set(want.Until)
	if !errors.Is(err, base.ErrDenied) {
		return err
	}
	for i, days := range shorterLocks {
		span := days*24*time.Hour - time.Hour // the bucket's clock may differ
		until := wholeSecond(p.now().Add(span))
		if !until.Before(want.Until) || p.tooLong[i].Load() >= parallel {
			continue
		}
		if part.Lock.Until.After(p.now().Add(span/2)) || !errors.Is(set(until), base.ErrDenied) {
			break
		}
		p.tooLong[i].Add(1)
	}
	return err
}

// refused remembers that the bucket has refused to change a lock. It returns other errors.
func (p *pass) refused(err error) error {
	if !p.concernsOneObject(err) {
		return err
	}
	p.first(&p.failure, err)
	return nil
}

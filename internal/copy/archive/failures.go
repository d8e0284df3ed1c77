package archive

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/backupwire"
)

// Errors of a backup that has stored its index. One error can match both, and [ErrNotLocked].
var (
	// ErrIncomplete means that a backup has all records, but that a restore would not get all their values.
	ErrIncomplete = backupwire.ErrIncomplete
	// ErrRefused means that a backup is complete, although an object or a file could not be written or read.
	ErrRefused = errors.New("the data is archived, but not every step succeeded")
)

// Archived reports whether a backup that returned err has stored its index, so that its report is valid.
func Archived(err error) bool {
	return err == nil || errors.Is(err, ErrNotLocked) || errors.Is(err, ErrIncomplete) || errors.Is(err, ErrRefused)
}

// retryRate bounds, in bytes a second, how often continuous backups transfer a large file that keeps failing.
const retryRate = 256 << 10

// setback is why a file is not in the archive, or not under its own key.
type setback struct {
	cause error
	retry time.Time
}

// isRefusal reports whether the bucket has answered, and does not carry out a request.
func isRefusal(err error) bool {
	return errors.Is(err, base.ErrDenied) || errors.Is(err, ErrCold)
}

// concernsOneObject reports whether requests for other objects may succeed. A server error looks like an outage, so another
// request decides.
func (p *pass) concernsOneObject(err error) bool {
	if isRefusal(err) || errors.Is(err, base.ErrUnsupported) || errors.Is(err, ErrExists) {
		return true
	}
	if !errors.Is(err, ErrUnavailable) {
		return false
	}
	p.serverErrors.Add(1)
	_, err = p.dir.list(p.ctx, joinFile)
	return err == nil
}

// tolerate remembers a failure that concerns one object and costs no data. It returns other errors.
func (p *pass) tolerate(err error) error {
	if !p.concernsOneObject(err) {
		return err
	}
	p.first(&p.flaw, err)
	return nil
}

// first sets an error of the pass, unless that is set.
func (p *pass) first(of *error, err error) {
	p.shared.Lock()
	defer p.shared.Unlock()
	*of = cmp.Or(*of, err)
}

func (p *pass) setBack(name string, size int64, cause error) {
	s := setback{cause: cause}
	if size > p.maxBuffered && isFinal(name) {
		s.retry = p.now().Add(time.Duration(size/retryRate) * time.Second)
	}
	p.shared.Lock()
	defer p.shared.Unlock()
	if !p.postponed[name] {
		p.setbacks[name] = s
	}
}

// miss notes that the new backup has no intact copy of a block.
func (p *pass) miss(f file, cause error) {
	p.setBack(f.Name, f.Size, cause)
	p.shared.Lock()
	defer p.shared.Unlock()
	p.next.Missing[f.Name] = f.Group
}

// leaveOut notes that a block cannot be uploaded. What the archive has of it stays in the index.
func (p *pass) leaveOut(f file, cause error) {
	p.miss(f, cause)
	if had := p.last.file(f.Name); had != nil {
		kept := had.clone()
		if p.lacks[f.Name] {
			kept.State = nil // nothing may be appended to it
		}
		p.add(kept)
	}
}

// keepSpares keeps the earlier copies of blocks that the new backup does not have intact, such as the pieces from when a
// block was open. They may have values that are nowhere else.
func (p *pass) keepSpares() {
	x, last, groups := p.next, p.last.index, map[string]bool{}
	for _, group := range x.Missing {
		groups[group] = true
	}
	for _, f := range x.Files {
		if strings.HasPrefix(f.Name, lostFolder) {
			groups[f.Group] = true
		}
	}
	if last == nil || len(groups) == 0 {
		return
	}
	if len(x.Missing) > 0 {
		if x.Complete = last.Complete; len(last.Missing) == 0 {
			x.Complete = last.key()
		}
	}
	inUse := x.objects()
	for i, f := range slices.Concat(last.Spare, last.Files) {
		_, missing := x.Missing[f.Name]
		merged := i >= len(last.Spare) && strings.HasPrefix(f.Name, openFolder) && x.file(f.Name) != nil && !missing
		if isBlock(f.Name) && groups[f.Group] && !merged && inUse[f.Parts[0].Object] == nil {
			f.State = nil
			x.Spare = append(x.Spare, f.clone())
		}
	}
}

// outcome returns what has failed in a backup whose index is stored.
func (p *pass) outcome() error {
	var errs []error
	maps.DeleteFunc(p.setbacks, func(name string, _ setback) bool {
		_, missing := p.last.Missing[name]
		f := p.last.file(name)
		return !missing && (f == nil || !f.isDisplaced())
	})
	causes := map[string]error{}
	for _, name := range slices.Sorted(maps.Keys(p.setbacks)) {
		if _, missing := p.last.Missing[name]; missing {
			causes[name] = p.setbacks[name].cause
		} else {
			p.first(&p.flaw, fmt.Errorf("%s is stored under %s instead: %w", name, pieceFolder, p.setbacks[name].cause))
		}
	}
	if len(causes) > 0 {
		errs = append(errs, backupwire.Incomplete(p.last.index.Size, causes))
	}
	if p.vanished != nil {
		errs = append(errs, fmt.Errorf("%w: %w: %s", ErrIncomplete, base.ErrDamaged, p.vanished.Error()))
	}
	if u := p.unreadable; u.err != nil && u.key >= p.last.key() {
		errs = append(errs, fmt.Errorf("%w: a restore stops at an object that may be a newer index: %w", ErrIncomplete, u.err))
	}
	if p.flaw != nil {
		errs = append(errs, fmt.Errorf("%w: %w", ErrRefused, p.flaw))
	}
	return errors.Join(append(errs, p.lockFailure())...)
}

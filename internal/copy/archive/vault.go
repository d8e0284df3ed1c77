package archive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/format/backupwire"
	"graven/internal/format/notice"
	"graven/internal/format/record"
)

const (
	// auditEvery is how long a Vault trusts what it remembers of the bucket.
	auditEvery = 24 * time.Hour
	// surveyEvery is how often locks are computed from the whole log although no rule has changed. That finds the periods
	// which have started later than their write, with a time stamp.
	surveyEvery = 7 * 24 * time.Hour
	// maxPieces bounds the pieces of a growing file.
	maxPieces = 64
)

// Vault is the archive of one vault. It is safe for concurrent use.
type Vault struct {
	*Archive
	name   string
	dir    folder
	parent folder // of a read ledger: that of its vault

	// BeforeIndex is called with the size of a backup before the first upload that could make it restorable, also if
	// nothing is new. A backup that begins again calls it again. It may be nil. Set it only while no backup runs.
	BeforeIndex func(ctx context.Context, size uint64)
	// KeepEarlier postpones all deletions while it returns true. It may be nil, and is set like BeforeIndex.
	KeepEarlier func() bool
	othersEvict bool // other replicas may have evicted any sealed block; set like BeforeIndex

	mu      sync.Mutex // held during a backup; guards what follows
	last    stored     // the newest backup
	self    part       // the lock of its index
	pending []Object   // the holds of last.Release that are not released yet
	audited time.Time  // zero if last must be read again

	setbacks   map[string]setback // by file
	unreadable unreadable         // as the last audit has found it
	notes      []string           // for the next report

	source  backupwire.Copy // of the last backup
	claimed bool            // see [Vault.claim]

	prunePending bool // KeepEarlier or [pass.mayDestroy] has postponed deletions
	keptHolds    int  // see [pass.noteKeptHolds]
}

// Backup uploads what the archive lacks, brings the locks up to date, and deletes what is no longer needed. It has the
// errors of [backup.Run] and of a [Bucket]. It goes on past failures that concern single objects; see
// [Archived]. It never saves keys.
func (v *Vault) Backup(ctx context.Context, from backup.Source, o backup.Options) (*backup.Report, error) {
	return v.backup(ctx, from, o, false)
}

// backup with continuous set gives only a short lock to what the next backup replaces.
func (v *Vault) backup(ctx context.Context, from backup.Source, o backup.Options, continuous bool) (*backup.Report, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	p := &pass{
		Vault: v, ctx: ctx, options: o, continuous: continuous, report: &backup.Report{Vault: v.name, Notes: notice.Plain(v.notes)},
		lacks: map[string]bool{}, extra: map[string]part{}, postponed: map[string]bool{}, stored: map[[2]string]part{},
		known: sync.OnceValue(func() map[Object]*part { return v.last.objects() }),
	}
	v.notes = nil
	for name, s := range v.setbacks {
		if continuous && v.now().Before(s.retry) {
			p.postponed[name] = true
		}
	}
	err := p.run(from)
	if !Archived(err) {
		clear(v.setbacks)
	}
	if !Archived(err) || p.vanished != nil {
		v.audited = time.Time{}
	}
	return p.report, err
}

// Locate prepares an eviction. It returns the [Location] of a sealed block in the newest backup that v has made or read, and the lock that the
// bucket reports for it. The error matches [fs.ErrNotExist] if that backup or the bucket lacks the block. If it is
// [base.ErrDenied], the location is valid, and it is unknown whether the block is locked.
func (v *Vault) Locate(ctx context.Context, block record.ID) (location string, lockedUntil time.Time, held bool, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	f, missing := v.last.file(sealedName(block.Hex())), true
	if f != nil {
		_, missing = v.last.Missing[f.Name]
	}
	if missing || len(f.Parts) != 1 {
		return "", time.Time{}, false, fmt.Errorf("block %v is not in the archive: %w", block, fs.ErrNotExist)
	}
	o := v.dir.full(f.Parts[0].Object)
	lock, err := v.bucket.Lock(ctx, o)
	if errors.Is(err, ErrNoObject) {
		v.audited = time.Time{} // so that the next backup uploads it again
	}
	held = lock.Hold && !slices.Contains(v.pending, f.Parts[0].Object) // that hold is about to go
	if err == nil && !held && !lock.Until.After(v.now()) {
		err = lock.Unread(o)
	}
	if err == nil || errors.Is(err, base.ErrDenied) {
		if err := v.claim(ctx); err != nil {
			return "", time.Time{}, false, fmt.Errorf("%w: writing %s: %v", ErrUnavailable, evictorFile, err)
		}
	}
	return Location{v.place.Bucket, o}.String(), lock.Until, held, err
}

// pass is one backup of a vault.
type pass struct {
	*Vault
	ctx        context.Context
	options    backup.Options
	continuous bool
	copiedNode bool // see [backupwire.NodeFolderFile]
	report     *backup.Report

	listing        []Listed                // of the vault's folder; nil unless this pass has audited it
	lacks          map[string]bool         // files of the last backup that are missing or damaged
	found          sync.Map                // keys whose content is intact under another version than the index names
	extra          map[string]part         // sealed blocks that an interrupted backup has left
	actual         map[Object]Lock         // with Verify, the locks that the bucket reports
	known          func() map[Object]*part // the objects of the last backup
	postponed      map[string]bool         // files that have failed, and are not tried in this pass
	step, nextStep step                    // of large uploads, in this response and in the next
	next           *index
	locker

	shared       sync.Mutex         // guards whatever parallel requests change, here and in the Vault
	stored       map[[2]string]part // what this pass has uploaded, by key and hash
	flaw         error              // the first failure that costs no data
	vanished     error              // the first object that has gone since the audit
	serverErrors atomic.Int64
}

func (p *pass) note(format string, args ...any) {
	p.report.Notes = notice.Add(p.report.Notes, notice.Sprintf(format, args...))
}

func (p *pass) run(from backup.Source) error {
	every := auditEvery
	if len(p.setbacks) > 0 || p.unreadable.err != nil { // the bucket's owner may put that right
		every = idleEvery
	}
	if p.options.Verify || p.audited.IsZero() || p.now().Sub(p.audited) >= every {
		if err := p.audit(); err != nil {
			return err
		}
	}
	if p.last.index != nil {
		p.report.Before = p.last.index.Size
	}
	if err := p.transfer(from); err != nil {
		return err
	}
	p.keepSpares()
	if err := p.relock(p.next.all()); err != nil {
		return err
	}
	if err := p.storeManifest(); err != nil {
		return err
	}
	p.noteRepairs()
	p.noteKeptHolds()
	earlier := p.last.index
	if err := p.commit(); err != nil {
		return err
	}
	p.remember(p.name, p.last.longest())
	if may, err := p.mayDestroy(earlier); !may || err != nil {
		p.prunePending = true
		return cmp.Or(p.tolerate(err), p.outcome())
	}
	if err := p.tolerate(p.release()); err != nil {
		return err
	}
	if err := p.settleOwed(); err != nil {
		return err
	}
	if err := p.tolerate(p.prune(earlier)); err != nil {
		return err
	}
	return p.outcome()
}

// commit uploads the new index, unless nothing has changed. A crash before that upload leaves the earlier backup, and
// objects that the next backup reuses or deletes.
func (p *pass) commit() error {
	if last := p.last.index; last != nil {
		p.next.Generation, p.next.Release, p.next.Floor = last.Generation, last.Release, last.Floor
		old, _ := last.text() // it was encoded or decoded before
		if now, err := p.next.text(); err != nil || bytes.Equal(old, now) {
			return cmp.Or(err, p.relockIndex())
		}
		p.next.Generation++
	}
	var owed []part
	p.next.Release, owed = p.releasable()
	if p.next.Floor = (time.Time{}); !p.holdRefused.Load() {
		p.next.Floor = p.uploaded(asRequired, p.next.key(), "", p.settings.Default(p.now())).Floor
	}
	if err := p.next.check(); err != nil {
		return unexpected("%v", err)
	}
	text, err := p.next.text()
	if err == nil {
		err = p.tolerate(p.announceReleases())
	}
	if err != nil {
		return err
	}
	self, err := p.put(upload{key: p.next.key(), size: int64(len(text)), data: text})
	if err != nil {
		return err
	}
	p.last, p.self, p.pending = stored{index: p.next, Listed: Listed{Object: self.Object}}, self, slices.Clone(p.next.Release)
	return cmp.Or(p.relockIndex(), p.tolerate(p.remind(owed)))
}

// some names the first few of a list.
func some(names []string) string {
	const most = 5
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
}

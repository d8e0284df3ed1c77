package archive

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"graven"
	"graven/internal/format/backupwire"
	"graven/record"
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

// ErrIncomplete means that a backup has archived all records, but lacks some files of values. An error can match both
// this and [ErrNotLocked].
var ErrIncomplete = errors.New("the records are backed up, but the backup is incomplete")

// Archived reports whether a backup that returned err has stored its index, so that its report is valid.
func Archived(err error) bool {
	return err == nil || errors.Is(err, ErrNotLocked) || errors.Is(err, ErrIncomplete)
}

// Vault is the archive of one vault. It is safe for concurrent use.
type Vault struct {
	*Archive
	name   string
	dir    folder
	parent folder // of a read ledger: that of its vault

	// BeforeIndex is called with the size of a backup before the first upload that could make it restorable, also if
	// nothing is new. A backup that begins again calls it again. It may be nil. Set it only while no backup runs.
	BeforeIndex func(ctx context.Context, size uint64)

	mu      sync.Mutex // held during a backup; guards what follows
	last    stored     // the newest backup
	self    part       // the lock of its index
	pending []Object   // the holds of last.Release that are not released yet
	audited time.Time  // zero if last must be read again
}

// Backup uploads what the archive lacks, brings the locks up to date, and deletes what is no longer needed. It has the
// errors of [graven.Store.Backup] and of a [Bucket]. If only locks fail, the backup is complete and the error matches
// [ErrNotLocked]. [graven.BackupOptions.WithKeys] is [graven.ErrInvalid].
func (v *Vault) Backup(ctx context.Context, from graven.BackupSource, o graven.BackupOptions) (*graven.BackupReport, error) {
	return v.backup(ctx, from, o, false)
}

// backup with continuous set gives only a short lock to what the next backup replaces.
func (v *Vault) backup(ctx context.Context, from graven.BackupSource, o graven.BackupOptions, continuous bool) (*graven.BackupReport, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	p := &pass{Vault: v, ctx: ctx, options: o, continuous: continuous, report: &graven.BackupReport{Vault: v.name}}
	if o.WithKeys {
		return p.report, fmt.Errorf("%w: signing keys are never uploaded", graven.ErrInvalid)
	}
	err := p.run(from)
	for errors.Is(err, errTaken) && !p.overwrite || errors.Is(err, errHoldRefused) && !p.withoutHolds {
		v.audited = time.Time{}
		p = &pass{
			Vault: v, ctx: ctx, options: o, continuous: continuous, report: &graven.BackupReport{Vault: v.name},
			overwrite: p.overwrite || errors.Is(err, errTaken), withoutHolds: p.withoutHolds || errors.Is(err, errHoldRefused),
		}
		err = p.run(from)
	}
	if err != nil && !errors.Is(err, ErrNotLocked) {
		v.audited = time.Time{}
	}
	return p.report, err
}

// Locate returns the [Location] of a sealed block in the newest backup that v has made or read, and the lock that the
// bucket reports for it. The error matches [fs.ErrNotExist] if that backup or the bucket lacks the block.
func (v *Vault) Locate(ctx context.Context, block record.ID) (location string, lockedUntil time.Time, held bool, err error) {
	v.mu.Lock()
	f := v.last.file(sealedName(block.Hex()))
	v.mu.Unlock()
	if f == nil || len(f.Parts) != 1 {
		return "", time.Time{}, false, fmt.Errorf("block %v is not in the archive: %w", block, fs.ErrNotExist)
	}
	o := v.dir.full(f.Parts[0].Object)
	lock, err := v.bucket.Lock(ctx, o)
	return Location{v.place.Bucket, o}.String(), lock.Until, lock.Hold, err
}

// pass is one backup of a vault.
type pass struct {
	*Vault
	ctx          context.Context
	options      graven.BackupOptions
	continuous   bool
	overwrite    bool // uploads have no condition
	withoutHolds bool // uploads have no legal hold
	report       *graven.BackupReport

	listing []Listed          // of the vault's folder; nil unless this pass has audited it
	lacks   map[string]bool   // files of the last backup that are missing or damaged
	extra   map[string]Object // sealed blocks that an interrupted backup has left
	actual  map[Object]Lock   // with Verify, the locks that the bucket reports
	next    *index
	locker
}

func (p *pass) note(format string, args ...any) {
	p.report.Notes = append(p.report.Notes, fmt.Sprintf(format, args...))
}

func (p *pass) run(from graven.BackupSource) error {
	if p.options.Verify || p.audited.IsZero() || p.now().Sub(p.audited) >= auditEvery {
		if err := p.audit(); err != nil {
			return err
		}
	}
	if p.last.index != nil {
		p.report.Before = p.last.index.Size
	}
	if err := p.receive(from); err != nil {
		return err
	}
	if err := p.relock(); err != nil {
		return err
	}
	earlier := p.last.index
	if err := p.commit(); err != nil {
		return err
	}
	p.remember(p.name, p.last.longest())
	if err := p.release(); err != nil {
		return err
	}
	if err := p.settleOwed(); err != nil {
		return err
	}
	if err := p.prune(earlier); err != nil {
		return err
	}
	return p.lockFailure()
}

// request says what the archive has. A file with too many pieces is asked for again, so that they can be merged.
func (p *pass) request() ([]byte, error) {
	r := backupwire.Request{
		Version: backupwire.Version, States: map[string][]byte{}, Lacks: slices.Sorted(maps.Keys(p.lacks)), Extra: slices.Sorted(maps.Keys(p.extra)),
		Archive: &backupwire.ArchiveRequest{Survey: p.options.Verify},
	}
	if x := p.last.index; x != nil {
		r.Manifest, r.Archive.Survey = x.Manifest, p.options.Verify || p.now().Sub(x.Surveyed).Abs() >= surveyEvery
		for i, f := range x.Files {
			if f.State != nil && !p.options.Verify {
				r.States[f.Name] = f.State
			}
			if f.State != nil && (len(f.Parts) >= maxPieces || x.Files[i].resumed() == nil) {
				r.Lacks = append(r.Lacks, f.Name)
			}
		}
	}
	return json.Marshal(r)
}

// commit uploads the new index, unless nothing has changed. A crash before that upload leaves the earlier backup, and
// objects that the next backup reuses or deletes.
func (p *pass) commit() error {
	if err := p.next.check(); err != nil {
		return unexpected("%v", err)
	}
	var owed []part
	if last := p.last.index; last != nil {
		p.next.Generation, p.next.Release, p.next.Floor = last.Generation, last.Release, last.Floor
		old, _ := json.Marshal(last) // it was encoded or decoded before
		if now, err := json.Marshal(p.next); err != nil || bytes.Equal(old, now) {
			return cmp.Or(err, p.relockIndex())
		}
		p.next.Generation++
		p.next.Release, owed = p.releasable()
	}
	p.next.Floor = p.uploaded(p.next.key(), "", p.settings.Default(p.now())).Floor
	text, err := p.next.text()
	if err == nil {
		err = p.announceReleases()
	}
	if err != nil {
		return err
	}
	self, err := p.put(p.next.key(), "", bytes.NewReader(text), int64(len(text)), false)
	if err != nil {
		return err
	}
	p.last, p.self, p.pending = stored{p.next, Listed{Object: self.Object}}, self, slices.Clone(p.next.Release)
	return p.remind(owed)
}

// audit reads the newest index, and compares it with the bucket.
func (p *pass) audit() error {
	last, notes, err := p.dir.newest(p.ctx, time.Time{})
	if err != nil {
		return err
	}
	if last.index == nil && len(notes) > 0 {
		return fmt.Errorf("%w: %s; the archive may be longer or of another history, so keep it and use another prefix", ErrIndex, notes[0])
	}
	p.last, p.self, p.report.Notes = last, part{Object: last.Object}, notes
	if err := p.readPending(); err != nil {
		return err
	}
	if p.listing, err = p.dir.list(p.ctx, ""); err != nil {
		return err
	}
	p.lacks, p.extra = map[string]bool{}, map[string]Object{}
	if last.index != nil {
		if err := p.auditFiles(); err != nil {
			return err
		}
	}
	for _, l := range p.listing {
		hash := strings.TrimSuffix(l.Key[strings.LastIndexByte(l.Key, '/')+1:], ".blk")
		_, found := p.extra[l.Key]
		if len(hash) != 64 || l.Key != sealedName(hash) || found || last.file(l.Key) != nil && !p.lacks[l.Key] || last.file(stubName(hash)) != nil {
			continue
		}
		c, err := p.dir.compare(p.ctx, l.Object, l.Size, hash)
		if err != nil {
			return err
		}
		if c.intact {
			p.extra[l.Key] = c.Object
		}
	}
	p.audited = p.now()
	return nil
}

func stubName(hash string) string { return stubFolder + hash + ".stub" }

// auditFiles finds the files of the last backup whose objects are gone or, with Verify, damaged.
func (p *pass) auditFiles() error {
	listed := map[Object]Listed{}
	for _, l := range p.listing {
		listed[l.Object] = l
	}
	p.actual = map[Object]Lock{}
	var lost, hidden []string
	for _, f := range p.last.Files {
		if err := p.dir.fetchTail(p.ctx, &f); err != nil {
			return err
		}
		for _, part := range f.Parts {
			l, intact := listed[part.Object]
			intact = intact && l.Size == part.Size
			if intact && p.options.Verify {
				var err error
				if intact, err = p.verify(part); err != nil {
					return err
				}
			}
			switch {
			case !intact && !p.lacks[f.Name]:
				p.lacks[f.Name], lost = true, append(lost, f.Name)
			case intact && !l.Current && (isFinal(part.Key) || f.State != nil):
				hidden = append(hidden, part.Key)
			}
		}
	}
	if len(lost) > 0 {
		p.note("missing or damaged in the bucket, and uploaded again: %s", some(lost))
	}
	if len(hidden) > 0 {
		p.note("overwritten or hidden by a delete marker: %s; a restore reads the right versions, but a plain download does not", some(hidden))
	}
	if f := p.last.file(manifestFile); f != nil { // the index was uploaded with the same hold
		p.self.Lock.Hold, p.self.Floor = f.Parts[0].Lock.Hold || !p.last.Floor.IsZero(), p.last.Floor
	}
	return nil
}

// verify hashes an object, and reads its lock.
func (p *pass) verify(part part) (intact bool, err error) {
	c, err := p.dir.compare(p.ctx, part.Object, part.Size, part.SHA256)
	if err == nil && c.intact && part.Lock != (Lock{}) {
		p.actual[part.Object], err = p.bucket.Lock(p.ctx, p.dir.full(part.Object))
	}
	return c.intact, err
}

// some names the first few of a list.
func some(names []string) string {
	const most = 5
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
}

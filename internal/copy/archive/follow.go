package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"graven/internal/copy/backup"
	"graven/internal/copy/backupset"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/backupwire"
	"graven/internal/format/record/retention"
	"graven/internal/lanes"
)

const (
	// idleEvery is how often a vault without new records is archived, which renews its locks.
	idleEvery = time.Hour
	// lastPassWithin bounds the backup that a Follower makes when it is closed.
	lastPassWithin = 15 * time.Second
	// opensWithin is how long a new vault may be busy before that is a failure. A cluster lists it before it has opened it.
	opensWithin = time.Minute
)

// Store has the vaults that a [Follower] archives. A [*store.Store] and a node of a cluster implement it.
type Store interface {
	Vaults(ctx context.Context) ([]string, error)
	Vault(ctx context.Context, name string) (*vault.Vault, error)
}

// FollowOptions configure a [Follower].
type FollowOptions struct {
	Every  time.Duration // the pause between two rounds
	Logger *slog.Logger
	// Leads reports whether this node archives a vault now. If it is nil, all vaults are archived.
	Leads func(vault string) bool
	// After is called in every round for each vault, unless the bucket is unavailable. It is also called if the backup has
	// failed otherwise, because eviction may be what frees a full disk. Its error is logged. It may be nil.
	After func(ctx context.Context, v *vault.Vault, archived Locator) error
	// Replica returns a vault that this node does not archive, so that After is called for it too. It may be nil.
	Replica func(vault string) (*vault.Vault, error)
	// BeforeIndex is [Vault.BeforeIndex] for each vault. It may be nil.
	BeforeIndex func(ctx context.Context, v *vault.Vault, size uint64)
	// Tombstone reads what is left of a removed vault. If it is nil, a bucket is not told of removals.
	Tombstone backupset.Tombstones
	// KeepEarlier is [Vault.KeepEarlier] for each vault. It may be nil.
	KeepEarlier func(*vault.Vault) bool
	// Archived is called in every round for each open vault, with the size of the newest complete backup that this process
	// has made, and with what keeps a newer one out. It may be nil.
	Archived func(ctx context.Context, v *vault.Vault, size uint64, err error)
}

// Follower archives the vaults of an open store continuously. It is a Prometheus collector.
type Follower struct {
	to      destination
	archive *Archive // nil for a folder
	now     func() time.Time
	store   Store
	options FollowOptions
	stop    func()
	done    chan struct{}
	flushes chan flush

	others map[string]*watched // the vaults that other nodes archive

	mu     sync.Mutex // guards the map, and the fields of its values that metrics read
	vaults map[string]*followed
}

// destination is the part of a [Follower] that differs between a bucket and a folder.
type destination interface {
	// begin prepares a round for the followed vaults, and adds to failed why some cannot be archived.
	begin(ctx context.Context, names []string, ids map[string]string, failed map[string]error)
	// archiveVault makes a backup if one is due.
	archiveVault(ctx context.Context, v *followed, continuous bool) error
	String() string
}

// followed is a vault that this process archives.
type followed struct {
	vault     *vault.Vault // nil if it cannot be opened
	size      uint64       // of its newest backup
	succeeded time.Time
	failures  uint64

	since     time.Time       // when this process began to follow it
	archived  *Vault          // nil until a bucket lists it
	complete  uint64          // the size of its newest backup that lacked no block
	checked   time.Time       // when the bucket was last asked, without an error
	inherited backupwire.Keep // of a read ledger at that time
	failure   string          // the error that was logged last
}

// isIdle reports whether a recent backup has all records of the vault.
func (v *followed) isIdle(now time.Time) bool {
	return v.failure == "" && v.size == v.vault.View().Size() && now.Sub(v.checked).Abs() < idleEvery
}

// Follow starts archiving. Close the Follower before the store.
func (a *Archive) Follow(store Store, o FollowOptions) *Follower {
	f := &Follower{archive: a, now: a.now, store: store, options: o}
	return f.start(&toBucket{Follower: f})
}

//safeguard:backup,eviction
func (f *Follower) start(to destination) *Follower {
	ctx, stop := context.WithCancel(context.Background())
	f.to, f.stop, f.done, f.flushes, f.vaults = to, stop, make(chan struct{}), make(chan flush), map[string]*followed{}
	go func() {
		defer close(f.done)
		for ctx.Err() == nil {
			f.round(ctx, true)
			select {
			case <-ctx.Done():
			case <-time.After(f.options.Every):
			case request := <-f.flushes:
				request.answer <- f.flush(ctx, request.vault)
			}
		}
	}()
	return f
}

// Close stops the Follower, and makes a last backup. Nobody may renew the locks after it, so they are all given in full.
func (f *Follower) Close() {
	f.stop()
	<-f.done
	ctx, cancel := context.WithTimeout(context.Background(), lastPassWithin)
	defer cancel()
	f.round(ctx, false)
}

// Unfinished returns an error if the last backup of a vault has failed. Call it after Close. In a cluster, the next
// leader makes up for that.
func (f *Follower) Unfinished() error {
	for _, name := range slices.Sorted(maps.Keys(f.vaults)) {
		if v := f.vaults[name]; f.options.Leads == nil && v.failure != "" && v.vault != nil && !v.vault.Removed() {
			return fmt.Errorf("the archive %v is not up to date for vault %s: %s; remove the cause, and start the server again", f.to, name, v.failure)
		}
	}
	return nil
}

func (f *Follower) round(ctx context.Context, continuous bool) {
	names, err := f.store.Vaults(ctx)
	if err != nil {
		if ctx.Err() == nil {
			f.options.Logger.Error("archiving failed", "archive", f.to.String(), "err", err)
		}
		return
	}
	failed := f.refresh(ctx, topFirst(names))
	for _, name := range slices.Sorted(maps.Keys(f.vaults)) {
		v, err := f.vaults[name], failed[name]
		if err == nil {
			err = f.to.archiveVault(ctx, v, continuous)
		}
		if continuous && ctx.Err() != nil {
			return
		}
		if errors.Is(err, base.ErrRemoved) || v.vault != nil && v.vault.Removed() {
			continue // its files may have gone during the backup
		}
		if continuous && v.vault == nil && errors.Is(err, base.ErrBusy) && f.now().Sub(v.since) < opensWithin {
			continue
		}
		f.record(name, v, err)
		if f.options.Archived != nil && v.vault != nil {
			f.options.Archived(ctx, v.vault, v.complete, exceptLocks(err))
		}
		if continuous && f.options.After != nil && v.vault != nil && v.archived != nil && (Archived(err) || !errors.Is(err, ErrUnavailable)) {
			f.after(ctx, name, v.vault, v.archived)
		}
	}
	if continuous && f.options.After != nil && f.options.Replica != nil {
		f.afterOthers(ctx, names)
	}
}

func (f *Follower) after(ctx context.Context, name string, v *vault.Vault, archived Locator) {
	if err := f.options.After(ctx, v, archived); err != nil && ctx.Err() == nil {
		f.options.Logger.Error("the work after archiving failed", "vault", name, "err", err)
	}
}

// exceptLocks returns nil for a backup that has everything, although some objects are not locked.
func exceptLocks(err error) error {
	if Archived(err) && !errors.Is(err, ErrIncomplete) {
		return nil
	}
	return err
}

// topFirst puts the vault first that a backup of the store has at its top.
func topFirst(names []string) []string {
	names = slices.Sorted(slices.Values(names))
	i := slices.Index(names, "main")
	if i < 0 {
		i = slices.IndexFunc(names, func(name string) bool { return !lanes.IsCopy(name) })
	}
	if i > 0 {
		names[0], names[i] = names[i], names[0]
	}
	return names
}

// refresh follows the vaults that this process leads, and adds new ones to the archive. It returns why some cannot be
// archived. Another node may archive a vault that this one does not lead, so all that is known of it is forgotten.
func (f *Follower) refresh(ctx context.Context, names []string) (failed map[string]error) {
	failed = map[string]error{}
	open, ids := map[string]*vault.Vault{}, map[string]string{}
	for _, name := range names {
		ids[name] = ""
		v, err := f.store.Vault(ctx, name)
		if err == nil {
			ids[name] = v.ID().String()
		}
		if f.options.Leads == nil || f.options.Leads(name) {
			open[name], failed[name] = v, err
		}
	}
	f.mu.Lock()
	maps.DeleteFunc(f.vaults, func(name string, _ *followed) bool { _, leads := open[name]; return !leads })
	for name, v := range open {
		if f.vaults[name] == nil {
			f.vaults[name] = &followed{since: f.now()}
		}
		f.vaults[name].vault = v
	}
	f.mu.Unlock()
	f.to.begin(ctx, names, ids, failed)
	return failed
}

// toBucket is the destination of [Archive.Follow].
type toBucket struct {
	*Follower
	compared []string // the store's vaults when they last agreed with the bucket's list
	lost     []string // see [FolderState.Lost]
}

func (f *toBucket) String() string { return f.archive.place.String() }

func (f *toBucket) begin(ctx context.Context, names []string, ids map[string]string, failed map[string]error) {
	var added []string
	for name, v := range f.vaults {
		if v.archived == nil {
			added = append(added, name)
		}
	}
	if len(added) > 0 {
		archived, err := f.archive.Begin(ctx, names, ids)
		for _, name := range added {
			f.vaults[name].archived, failed[name] = archived[name], errors.Join(failed[name], err)
		}
		if err != nil {
			return
		}
	}
	// A node's list of vaults may lag, and its cluster gives it a vanished vault again.
	if f.options.Tombstone != nil && f.options.Leads == nil && len(names) > 0 && !slices.Equal(names, f.compared) {
		f.compareList(ctx, names)
	}
}

// compareList notes the removed vaults in the bucket, and finds the vanished ones.
func (f *toBucket) compareList(ctx context.Context, names []string) {
	var lost []string
	err := f.archive.NoteRemovals(ctx, names, func(name string) (*retention.End, error) {
		end, err := f.options.Tombstone(name)
		if end == nil && err == nil {
			lost = append(lost, name)
		}
		return end, err
	})
	if err != nil { // the next round compares again
		return
	}
	if f.lost, f.compared = lost, nil; len(lost) == 0 {
		f.compared = names
	}
}

func (f *toBucket) archiveVault(ctx context.Context, v *followed, continuous bool) error {
	return cmp.Or(f.update(ctx, v, continuous), vanished(f.lost))
}

func (f *toBucket) update(ctx context.Context, v *followed, continuous bool) error {
	now, inherited := f.now(), v.archived.inheritance().Keep
	if continuous && v.inherited == inherited && v.isIdle(now) {
		return nil
	}
	if before := f.options.BeforeIndex; before != nil {
		v.archived.BeforeIndex = func(ctx context.Context, size uint64) { before(ctx, v.vault, size) }
	}
	if keep := f.options.KeepEarlier; keep != nil {
		v.archived.KeepEarlier = func() bool { return keep(v.vault) }
	}
	v.archived.othersEvict = f.options.After != nil && f.options.Replica != nil
	report, err := v.archived.backup(ctx, Source(v.vault), backup.Options{}, continuous)
	if Archived(err) {
		v.inherited = inherited
	}
	f.noteBackup(v, now, report, err)
	return err
}

// noteBackup takes the result of a backup that began at a time.
func (f *Follower) noteBackup(v *followed, began time.Time, report *backup.Report, err error) {
	for _, note := range report.Notes {
		f.options.Logger.Warn(note.Text, "archive", f.to.String(), "vault", report.Vault)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if v.size = max(v.size, report.Before); Archived(err) {
		v.size, v.checked = report.Size, began
	}
	if exceptLocks(err) == nil {
		v.complete = report.Size
	}
}

// record counts the result of a round. It logs a failure once, and its end.
func (f *Follower) record(name string, v *followed, err error) {
	f.mu.Lock()
	failure := ""
	if err == nil {
		v.succeeded = f.now()
	} else {
		v.failures, failure = v.failures+1, err.Error()
	}
	f.mu.Unlock()
	switch {
	case failure == v.failure:
	case err != nil:
		f.options.Logger.Error("archiving failed", "archive", f.to.String(), "vault", name, "err", err)
	default:
		f.options.Logger.Info("archiving works again", "archive", f.to.String(), "vault", name, "size", v.size)
	}
	v.failure = failure
}

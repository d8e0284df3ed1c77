package keybackup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"graven/internal/copy/archive"
	"graven/internal/copy/backupset"
	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
)

const (
	// patience bounds how long the archive waits for the keys, and a writer for the lock of a folder.
	patience = 30 * time.Second
	// lookEvery is how soon a shred or a rotation is noticed.
	lookEvery = time.Second
	// lastPassWithin bounds the backup that a Follower makes when it is closed.
	lastPassWithin = 15 * time.Second
)

// FollowOptions configure a [Follower].
type FollowOptions struct {
	Place      Place
	InArchive  bool // the place is the [Subfolder] of the archive
	Recipients Recipients
	Archive    string        // names the archive; empty if there is none
	Every      time.Duration // the longest pause between two rounds
	Logger     *slog.Logger
	// Site is [SiteOf] for the place. It may be nil.
	Site func(context.Context) (Site, error)
	// ArchiveSameDisk reports whether the archive is on the store's file system. It is nil unless the archive is a folder.
	ArchiveSameDisk func() bool
	// Leads reports whether this node leads a vault now. If it is nil, it leads all.
	Leads func(vault string) bool
	// Removed lists the store's tombstones, and Tombstone reads one. Both may be nil.
	Removed   func() ([]string, error)
	Tombstone backupset.Tombstones
	// NoteInArchive is [archive.Archive.NoteRemovals]. It may be nil.
	NoteInArchive func(ctx context.Context, present []string, tombstone backupset.Tombstones) error
}

// Follower saves the keys of an open store continuously, and keeps each vault's recovery point. It is a Prometheus
// collector. One goroutine does all work, so neither the archive nor the place can stop the other.
type Follower struct {
	store   archive.Store
	options FollowOptions
	asked   chan request
	stuck   atomic.Bool  // a caller has given up on the work that is under way
	listed  atomic.Int64 // when a round last listed the vaults, in Unix nanoseconds
	stop    func()
	done    chan struct{}

	unopened map[string]time.Time // when a vault last failed to open

	removalsNoted int       // how many tombstones the backups know of
	removalsDue   time.Time // after a failure

	mu       sync.Mutex // guards the maps, and the values' shown
	vaults   map[string]*followed
	archived map[string]archiveResult
}

// archiveResult is what the archive last said of a vault.
type archiveResult struct {
	size      uint64 // of its newest complete backup
	failure   string
	damaged   bool      // a file is lost, which earlier backups may need too
	succeeded time.Time // when its last successful round ended
}

// request asks for the keys of a vault's first records.
type request struct {
	vault *vault.Vault
	size  uint64
	done  chan struct{}
}

// Follow starts saving. Close the Follower after the archive's, and before the store.
//
//safeguard:key_backup
func Follow(store archive.Store, o FollowOptions) *Follower {
	ctx, stop := context.WithCancel(context.Background())
	f := &Follower{
		store: store, options: o, asked: make(chan request), stop: stop, done: make(chan struct{}),
		unopened: map[string]time.Time{}, vaults: map[string]*followed{}, archived: map[string]archiveResult{},
	}
	f.listed.Store(time.Now().UnixNano())
	go func() {
		defer close(f.done)
		tick := time.NewTicker(min(lookEvery, o.Every))
		defer tick.Stop()
		for f.round(ctx, false); ctx.Err() == nil; f.stuck.Store(false) {
			select {
			case <-ctx.Done():
			case <-tick.C:
				f.round(ctx, false)
			case r := <-f.asked:
				f.visit(ctx, r.vault, r.size)
				close(r.done)
			}
		}
	}()
	return f
}

// Close stops the Follower, and saves the newest keys. In the time that is left, it looks for keys that the place has lost.
func (f *Follower) Close() {
	f.stop()
	<-f.done
	began := time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), lastPassWithin)
	defer cancel()
	f.round(ctx, true)
	for _, t := range f.vaults { // every vault has the new recovery key by now
		if t.leads && t.saved.Waiting {
			t.record(ctx, t.saveIfMounted(ctx))
		}
	}
	spare, end := context.WithCancel(context.Background()) // an interrupted look is no failure
	defer end()
	defer context.AfterFunc(ctx, end)()
	for _, t := range f.vaults {
		if t.leads && t.tried.Before(began) && ctx.Err() == nil {
			t.tried, t.rounds = time.Time{}, listEvery-1
			f.visit(spare, t.public, 0)
		}
	}
}

// Unfinished returns an error if the last round has failed, or if the replacement of a recovery key is unfinished
// there. Call it after Close. In a cluster, the next leader saves the keys.
func (f *Follower) Unfinished() error {
	for _, t := range f.vaults {
		switch {
		case !t.leads || t.public.Removed():
		case slices.Contains(recovery.Unfinished(t.public), t.place.String()):
			return Unfinished(t.place)
		case f.options.Leads == nil && t.failure != "":
			return fmt.Errorf("the keys of vault %s may not be saved: %s; remove the cause, and start the server again", t.v.Name(), t.failure)
		}
	}
	return nil
}

// BeforeIndex is [archive.FollowOptions.BeforeIndex]. It returns when the keys for a size are saved, when that has
// failed, or when it takes too long.
func (f *Follower) BeforeIndex(ctx context.Context, v *vault.Vault, size uint64) {
	if f.stuck.Load() {
		return
	}
	wait := patience
	if end, ok := ctx.Deadline(); ok { // the last backup of a server that stops
		wait = min(wait, time.Until(end)/3)
	}
	r, limit := request{v, size, make(chan struct{})}, time.After(wait)
	for asked := f.asked; ; asked = nil {
		select {
		case asked <- r:
			continue
		case <-r.done:
		case <-ctx.Done():
		case <-limit:
			f.stuck.Store(true)
		}
		return
	}
}

// KeepEarlier is [archive.FollowOptions.KeepEarlier]. While the place lacks the signing keys in force, only an earlier
// backup of the ledger could be adopted.
func (f *Follower) KeepEarlier(v *vault.Vault) bool {
	return recovery.MissesRotation(v)
}

// Archived is [archive.FollowOptions.Archived].
func (f *Follower) Archived(ctx context.Context, v *vault.Vault, size uint64, err error) {
	lostBlock := errors.Is(err, archive.ErrIncomplete) && errors.Is(err, base.ErrDamaged)
	result := archiveResult{size: size, damaged: lostBlock || errors.Is(err, archive.ErrGone)}
	if err != nil {
		result.failure = "archiving fails: " + err.Error()
	} else {
		_ = recovery.NoteBackup(v, recovery.Archived, size) // on a full disk, the status shows an earlier backup
	}
	f.mu.Lock()
	result.damaged = result.damaged || err != nil && f.archived[v.Name()].damaged
	result.succeeded = f.archived[v.Name()].succeeded
	if err == nil {
		result.succeeded = time.Now().UTC()
	}
	f.archived[v.Name()] = result
	f.mu.Unlock()
	f.BeforeIndex(ctx, v, 0)
}

func (f *Follower) round(ctx context.Context, last bool) {
	names, err := f.store.Vaults(ctx)
	if err != nil { // the age of the recovery point shows it if this lasts
		return
	}
	f.listed.Store(time.Now().UnixNano())
	f.mu.Lock()
	maps.DeleteFunc(f.vaults, func(name string, _ *followed) bool { return !slices.Contains(names, name) })
	f.mu.Unlock()
	for _, name := range names {
		if ctx.Err() != nil || time.Since(f.unopened[name]) < min(f.options.Every, 10*lookEvery) {
			continue
		}
		if v, err := f.store.Vault(ctx, name); err != nil { // the server reports that
			f.unopened[name] = time.Now()
		} else if last && !f.options.InArchive {
			f.visit(ctx, v, v.View().Size())
		} else {
			f.visit(ctx, v, 0)
		}
	}
	f.noteRemovals(ctx, names, last)
}

// visit does what is due for a vault. size is the number of records whose keys are wanted now.
func (f *Follower) visit(ctx context.Context, v *vault.Vault, size uint64) {
	name := v.Name()
	leads := f.options.Leads == nil || f.options.Leads(name)
	f.mu.Lock()
	t := f.vaults[name]
	if t == nil || t.public != v || t.leads != leads {
		t = newFollowed(v, &f.options, leads)
		t.store = f.store
		f.vaults[name] = t
		t.keys.Finder.Store(t.finder())
	}
	if !leads {
		delete(f.archived, name)
	}
	archived := f.archived[name]
	f.mu.Unlock()
	t.step(ctx, size, archived)
	f.mu.Lock()
	t.shown = t.progress
	f.mu.Unlock()
}

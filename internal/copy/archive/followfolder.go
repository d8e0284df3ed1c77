package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"graven/internal/copy/backup"
	"graven/internal/copy/backupset"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
)

// FolderOptions configure [FollowFolder]. A folder has one writer and keeps only its newest backup, so Leads, Replica,
// After and KeepEarlier do not apply.
type FolderOptions struct {
	FollowOptions
	// Filled reports whether an earlier process has backed a vault up to the folder; see [Round.Filled].
	Filled func(v *vault.Vault, folder string) bool
	// SameDisk is called when [FolderState.SameDisk] changes.
	SameDisk func(bool)
	// Removed lists the store's tombstones. It may be nil.
	Removed func() ([]string, error)
}

// FollowFolder starts backing a store up to a folder. Close the Follower before the store.
func FollowFolder(folder Folder, store Store, o FolderOptions) *Follower {
	o.Leads, o.Replica, o.After = nil, nil, nil
	f := &Follower{now: time.Now, store: store, options: o.FollowOptions}
	return f.start(&toFolder{follower: f, folder: folder, options: o, removed: map[string]backupset.Removal{}})
}

// toFolder is the destination of [FollowFolder].
type toFolder struct {
	follower *Follower
	folder   Folder
	options  FolderOptions
	state    FolderState // at the start of this round
	removed  map[string]backupset.Removal
}

func (t *toFolder) String() string { return t.folder.String() }

// begin looks at the folder in every round, so an idle server also notices that the disk has gone.
func (t *toFolder) begin(ctx context.Context, names []string, ids map[string]string, failed map[string]error) {
	if err := t.findRemovals(); err != nil {
		t.options.Logger.Error("the archive was not told of a removed vault", "archive", t.String(), "err", err)
	}
	state, err := t.folder.Begin(ctx, Round{Names: names, IDs: ids, Removed: maps.Clone(t.removed), Filled: t.wasFilled()})
	for _, name := range names {
		failed[name] = errors.Join(failed[name], err)
	}
	if state.SameDisk != t.state.SameDisk {
		t.options.SameDisk(state.SameDisk)
	}
	if state.SameDisk && !t.state.SameDisk {
		t.options.Logger.Warn("the archive is on the same file system as the store; mount its disk, or choose another folder", "archive", t.String())
	}
	t.state = state
}

func (t *toFolder) wasFilled() bool {
	for _, v := range t.follower.vaults {
		if v.vault != nil && t.options.Filled(v.vault, t.String()) {
			return true
		}
	}
	return false
}

// findRemovals reads the tombstones that are new.
func (t *toFolder) findRemovals() error {
	if t.options.Removed == nil {
		return nil
	}
	names, err := t.options.Removed()
	known := slices.Collect(maps.Keys(t.removed))
	return errors.Join(err, backupset.List(names).EachRemoved(known, t.options.Tombstone, func(name string, r backupset.Removal) error {
		t.removed[name] = r
		return nil
	}))
}

func (t *toFolder) archiveVault(ctx context.Context, v *followed, _ bool) error {
	return cmp.Or(t.update(ctx, v), vanished(t.state.Lost))
}

// vanished returns the error for vaults of an archive that the store neither has nor has removed, or nil.
func vanished(lost []string) error {
	if len(lost) == 0 {
		return nil
	}
	return fmt.Errorf("%w: vault %s is in the archive, but has vanished from the store without a removal; restore it, or archive to a new place",
		base.ErrDamaged, strings.Join(lost, ", "))
}

func (t *toFolder) update(ctx context.Context, v *followed) error {
	now := t.follower.now()
	if v.isIdle(now) {
		if t.state.Current[v.vault.Name()] {
			return nil
		}
		t.options.Logger.Warn("files of the archive were removed or replaced, so the vault is backed up again", "archive", t.String(), "vault", v.vault.Name())
	}
	report, err := t.folder.Backup(ctx, t.source(v.vault))
	// After a conflict, the size that the folder had is that of another history.
	if report != nil && !errors.Is(err, base.ErrConflict) {
		t.follower.noteBackup(v, now, report, err)
	}
	return err
}

// source calls [FollowOptions.BeforeIndex] when the vault has chosen the backup's size, before the folder gets a byte.
func (t *toFolder) source(v *vault.Vault) backup.Source {
	plain := Source(v)
	if t.options.BeforeIndex == nil {
		return plain
	}
	return backup.Source{Name: plain.Name, Ask: func(ctx context.Context, request []byte) (io.ReadCloser, error) {
		body, err := plain.Ask(ctx, request)
		if err != nil {
			return nil, err
		}
		return announced{body, sync.OnceFunc(func() { t.options.BeforeIndex(ctx, v, v.View().Size()) })}, nil
	}}
}

// announced calls a function before it returns any bytes.
type announced struct {
	io.ReadCloser
	announce func()
}

func (a announced) Read(p []byte) (int, error) {
	n, err := a.ReadCloser.Read(p)
	if n > 0 {
		a.announce()
	}
	return n, err
}

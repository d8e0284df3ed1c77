package keybackup

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	"graven/internal/engine/datakeys"
	"graven/internal/engine/vaultdir"
	"graven/internal/fsx"
	"graven/internal/fsx/osfs"
	"graven/record/retention"
)

// noteRemoval reports whether it has changed an owner. The tombstone of a mirror, or of another history, changes none.
func noteRemoval(o *datakeys.Owner, end *retention.End) bool {
	head, err := vaultdir.ClaimedHead([]byte(end.Checkpoint))
	ownHistory := o.Line == "" || o.Origin == head.Origin && o.Size <= head.Size
	if err != nil || !ownHistory || end.Removed == 0 || o.Removed != 0 {
		return false
	}
	o.Removed = end.Removed
	return true
}

// NoteRemoval records a vault's removal in a key backup that has its keys.
func NoteRemoval(ctx context.Context, place Place, end *retention.End) error {
	d := vaultFiles{place, end.ID}
	st, err := d.read(ctx, datakeys.KeyBackupState)
	if err != nil || st.tag == "" {
		return err
	}
	return d.update(ctx, datakeys.OwnerFile, func(f *file) error {
		o := ownerOf(*f)
		if !noteRemoval(&o, end) {
			return nil
		}
		return putOwner(f, o)
	})
}

// NotePlainRemoval is [NoteRemoval] for the directory of a keyring backup without a recovery key.
func NotePlainRemoval(dir string, end *retention.End) error {
	return withPlainOwner(dir, end.ID, func(files fsx.Dir, o datakeys.Owner) error {
		if !noteRemoval(&o, end) {
			return nil
		}
		return datakeys.WriteOwner(files, o)
	})
}

// PlainVault returns what such a directory says about a vault.
func PlainVault(dir, id string) (Vault, error) {
	v := Vault{ID: id}
	err := withPlainOwner(dir, id, func(_ fsx.Dir, o datakeys.Owner) error {
		v.Removed = o.Removed
		return nil
	})
	return v, err
}

// withPlainOwner calls use if the directory has a keyring of the vault.
func withPlainOwner(dir, id string, use func(fsx.Dir, datakeys.Owner) error) error {
	disk, err := osfs.Open(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer disk.Close()
	files := fsx.NewDir(disk, fsx.Rules{{Pattern: "*/**", Verbs: fsx.Replace | fsx.Private}}).Sub(id)
	if has, err := files.Exists("master"); err != nil || !has {
		return err
	}
	o, err := datakeys.ReadOwner(files)
	if err != nil {
		return err
	}
	return use(files, o)
}

// RemovalWarning is what a restore says of a removed vault.
const RemovalWarning = `the vault was REMOVED from its store, and a restore brings it back; unless that is intended or only a test copy was removed, ` +
	`adopt it, run "graven hold confirm", "graven vault close NAME" if it is open, and "graven vault remove NAME" for it, and delete it from the backups; ` +
	`a mirror needs only "graven vault remove NAME --source-lost"`

// noteRemovals tells both backups of each removed vault once, and tries again after a failure.
func (f *Follower) noteRemovals(ctx context.Context, present []string, last bool) {
	o := &f.options
	due := last || time.Now().After(f.removalsDue)
	if o.Removed == nil || !due {
		return
	}
	names, err := o.Removed()
	if err == nil && len(names) == f.removalsNoted {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, retryEvery) // the archive must not hold up the keys
	defer cancel()
	for _, name := range names {
		end, failed := o.Tombstone(name)
		if end != nil && o.Place != nil {
			failed = NoteRemoval(ctx, o.Place, end)
		}
		err = cmp.Or(err, failed)
	}
	if o.NoteInArchive != nil {
		present = slices.DeleteFunc(slices.Clone(present), func(name string) bool { return slices.Contains(names, name) })
		err = cmp.Or(err, o.NoteInArchive(ctx, present, o.Tombstone))
	}
	if err == nil {
		f.removalsNoted = len(names)
	} else if !errors.Is(ctx.Err(), context.Canceled) {
		f.removalsDue = time.Now().Add(max(o.Every, time.Minute))
		o.Logger.Error("the backups were not told of a removed vault", "err", err)
	}
}

package keybackup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record/retention"
	"graven/internal/storage/fsx"
	"graven/internal/storage/fsx/osfs"
)

// Claim is what a store knows of its right to remove keys from a place.
type Claim struct {
	Sole     bool // each of its present vaults has [Saved.Sole]
	TakeOver bool // the user says that it is the store in service
}

// DropRemoved records a vault's removal in a key backup, and destroys the vault's keys there. It refuses with
// [base.ErrConflict] if another copy of the vault may still need them. A mirror without the record changes nothing.
func DropRemoved(ctx context.Context, place Place, end *retention.End, claim Claim) error {
	d := vaultFiles{place, end.ID}
	names, err := place.List(ctx, d.vault)
	if err != nil || len(names) == 0 || end.Removed == 0 {
		return err
	}
	head, err := vaultdir.ClaimedHead([]byte(end.Checkpoint))
	if err != nil {
		return err
	}
	// A crash after this leaves keys that no restore takes unasked, and that the next backup destroys.
	if err := d.update(ctx, datakeys.OwnerFile, func(f *file) error {
		o := ownerOf(*f)
		ownHistory := o.Line == "" || o.Origin == head.Origin && o.Size <= head.Size
		if !claim.TakeOver && o.Removed != end.Removed && (!ownHistory || !claim.Sole || len(o.Guests) > 0) {
			return fmt.Errorf("%w: %v keeps the keys of the removed vault %q, because another copy of the store may use them; "+
				"only if this is the store in service, repeat its backup with --take-over", base.ErrConflict, place, end.Vault)
		}
		o.Removed = end.Removed
		return putOwner(f, o)
	}); err != nil {
		return err
	}
	for _, name := range names {
		if folder := path.Dir(name); folder == d.vault+"/data" || folder == d.vault+"/signing" {
			content, tag, err := place.Read(ctx, name)
			if err == nil && len(content) > 0 { // a place cannot delete a file
				err = place.Replace(ctx, name, nil, tag)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// PlainVault returns what the directory of a keyring backup without a recovery key says about a vault.
func PlainVault(dir, id string) (Vault, error) {
	disk, err := osfs.Open(dir)
	if err != nil {
		return Vault{}, err
	}
	defer disk.Close()
	o, err := datakeys.ReadOwner(fsx.NewDir(disk, nil).Sub(id))
	return Vault{ID: id, Removed: o.Removed}, err
}

// claim reports false until every vault that this process leads has had its round.
func (f *Follower) claim(present []string) (c Claim, known bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	c.Sole = true
	for _, name := range present {
		if t := f.vaults[name]; t != nil && t.leads && !t.public.Removed() {
			if t.tried.IsZero() {
				return c, false
			}
			c.Sole = c.Sole && t.saved.Sole
		}
	}
	return c, true
}

// noteRemovals tells both backups of each removed vault once, and tries again after a failure.
func (f *Follower) noteRemovals(ctx context.Context, present []string, last bool) {
	o := &f.options
	due := last || time.Now().After(f.removalsDue)
	claim, known := f.claim(present)
	if o.Removed == nil || !due || !known {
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
		if end != nil {
			failed = DropRemoved(ctx, o.Place, end, claim)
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

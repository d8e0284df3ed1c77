package keybackup

// This file keeps a test copy of a store out of the backups of its original. Nothing in a copy says what it is meant for,
// so every copy is refused, unless its original is visibly gone, or is out of sight and the user has let it take over.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"graven/internal/copy/archive"
	"graven/internal/copy/backup"
	"graven/internal/copy/backupset"
	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/storage/fsx"
)

// ErrInPlace is the [ErrTestCopy] of a store that can see the other copy. A take-over does not overrule it.
var ErrInPlace = fmt.Errorf("%w", ErrTestCopy)

// Refuses reports whether the result of [CheckOwner] or [Destination.Check] stops a backup.
func Refuses(err error, takeOver bool) bool {
	return err != nil && !takeOver || errors.Is(err, ErrInPlace)
}

// standing is what the owner of a key backup says about a copy of the vault.
type standing int

const (
	undecided standing = iota
	founder            // it has begun that backup
	successor          // it has taken that backup over, or can see that the owner is gone
	stranger           // the owner may still be in service
)

// standingIn also returns the refusal for a stranger. A place that cannot be read decides nothing.
func standingIn(ctx context.Context, v *vault.Vault, me datakeys.History, place Place) (standing, error) {
	ctx, cancel := context.WithTimeout(ctx, lookWithin)
	defer cancel()
	f, _ := vaultFiles{place, v.ID().String()}.read(ctx, datakeys.OwnerFile)
	o := ownerOf(f)
	owns := me.Is(o.Writer) || o.Passive && me.SameFolder(o.Writer)
	switch seen := o.Seat.Folder != "" && me.Seat.Folder != ""; {
	case owns && len(o.Dismissed) > 0:
		return successor, nil
	case owns:
		return founder, nil
	case o.Line == "", o.Passive:
		return undecided, nil
	case seen && !sameFile(o.Seat.Folder, me.Seat.Folder) && !me.SameFolder(o.Writer) && HoldsVault(o.Seat.Folder, v.ID().String()):
		return stranger, fmt.Errorf("%w, in %s", ErrInPlace, o.Seat.Folder)
	case seen && o.Seat.Mounts == me.Seat.Mounts:
		return successor, nil
	case me.SameFolder(o.Writer): // also if one of the two is a cluster
		return undecided, nil
	}
	return stranger, fmt.Errorf("%w, which may be in service where this process cannot see it", ErrTestCopy)
}

// historyOf reports false for a mirror, which is nobody's successor, and for a vault whose backup will report damage.
func historyOf(v *vault.Vault) (datakeys.History, bool) {
	me, err := v.Ledger().DataKeys.History()
	return me, err == nil && v.Mirror() == ""
}

// CheckOwner returns [ErrTestCopy] if the owner of a key backup is another copy of the vault, which may be in service.
func CheckOwner(ctx context.Context, v *vault.Vault, place Place) (err error) {
	if me, judged := historyOf(v); judged {
		_, err = standingIn(ctx, v, me, place)
	}
	return err
}

// Destination is a folder or a bucket for the backups of a ledger.
type Destination struct {
	Name string // an absolute path, or s3://BUCKET/PREFIX
	Keys Place  // where the keys go; may be nil
	// describe fails with [base.ErrNotFound] if the vault has no backup there.
	describe func(ctx context.Context, name string) (backup.Info, error)
}

// ToFolder returns a directory, with the place of the keys in it. dir is an absolute path.
func ToFolder(dir string) Destination {
	return Destination{dir, InFolder(dir), func(_ context.Context, name string) (info backup.Info, _ error) {
		folder, err := backupset.Open(dir)
		if err == nil {
			info, err = folder.Describe(name)
			err = errors.Join(err, folder.Close())
		}
		if err != nil { // the backup reports a folder that cannot be read
			return info, base.ErrNotFound
		}
		return info, nil
	}}
}

// ToBucket returns an archive.
func ToBucket(objects archive.Objects, at archive.Place) Destination {
	return Destination{Name: at.String(), describe: func(ctx context.Context, name string) (backup.Info, error) {
		return archive.Describe(ctx, objects, at.Prefix, name)
	}}
}

// Check returns [ErrTestCopy] if a vault may be a test copy of the one whose backup is at the destination. It changes nothing.
func (d Destination) Check(ctx context.Context, v *vault.Vault) error {
	me, judged := historyOf(v)
	if !judged {
		return nil
	}
	if d.Keys != nil {
		if is, err := standingIn(ctx, v, me, d.Keys); is == stranger || is == successor || is == founder && isInBackup(d.Keys) {
			return err
		}
	}
	disk, id := v.Ledger().Host.Disk, v.ID().String()
	noted, familiar, own := d.noted(disk)
	if own {
		return nil
	}
	var refusal error
	switch {
	case familiar && onOtherMachine(noted, disk):
		refusal = fmt.Errorf("%w, on another machine", ErrTestCopy)
	case familiar && HoldsVault(filepath.Join(noted.Store, vaultdir.VaultsName, v.Name()), id):
		refusal = fmt.Errorf("%w, in %s", ErrInPlace, noted.Store)
	}
	for _, place := range recordedPlaces(v, d.Keys, OpenRecorded) {
		if place == nil {
			continue
		}
		is, err := standingIn(ctx, v, me, place)
		if is == successor {
			return nil
		}
		refusal = cmp.Or(refusal, err)
	}
	if refusal == nil && me.Epoch == 0 && !me.Passive {
		return nil
	}
	switch there, err := d.describe(ctx, v.Name()); {
	case errors.Is(err, base.ErrNotFound), err == nil && there.ID != id:
		return nil
	case err != nil:
		return fmt.Errorf("this store was restored or copied, and it is unknown whether %s holds the backup of its original: %w", d.Name, err)
	case refusal == nil && (me.Passive || me.Epochs[me.Epoch].Start >= there.Size):
		return fmt.Errorf("%w, from which this one was restored", ErrTestCopy)
	}
	return refusal
}

// IsUsual reports whether [Destination.Check] would pass because this store made the last backup. It opens no vault.
func (d Destination) IsUsual(ctx context.Context, s *store.Store, name string) bool {
	noted, _, own := d.noted(s.Host().Disk)
	if !own || d.Keys == nil {
		return own
	}
	f, _ := vaultFiles{d.Keys, s.Identify(name).ID}.read(ctx, datakeys.OwnerFile) // the backup reports a place that cannot be read
	o := ownerOf(f)
	return o.Line == "" || sameFile(o.Seat.Folder, filepath.Join(noted.Store, vaultdir.VaultsName, name))
}

// noted returns a store's note of the destination. own says that the note was not copied from another store.
func (d Destination) noted(disk fsx.Disk) (noted recovery.Folder, familiar, own bool) {
	note, _ := recovery.ReadBackedUp(disk) // a user who cannot read it can still back up
	noted, familiar = note.Find(d.Name)
	path, _ := recovery.Whereabouts(disk)
	return noted, familiar, familiar && !onOtherMachine(noted, disk) && sameFile(noted.Store, path)
}

// Claim notes that a server archives the store of a vault at the destination. A read-only store gets no note.
func (d Destination) Claim(v *vault.Vault) {
	disk := v.Ledger().Host.Disk
	if _, _, own := d.noted(disk); !own {
		_ = recovery.NoteBackedUp(disk, nil, recovery.Folder{Path: d.Name, Served: true}.By(disk), false)
	}
}

func onOtherMachine(noted recovery.Folder, disk fsx.Disk) bool {
	_, machine := recovery.Whereabouts(disk)
	return noted.Machine != "" && machine != "" && noted.Machine != machine
}

func sameFile(x, y string) bool {
	a, errA := os.Stat(x)
	b, errB := os.Stat(y)
	return x == y || errA == nil && errB == nil && os.SameFile(a, b)
}

// lookWithin bounds a look at a key backup that the caller can do without.
const lookWithin = 10 * time.Second

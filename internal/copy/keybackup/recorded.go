package keybackup

// This file compares a vault's record of its key backups with the places themselves.

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"graven/internal/copy/archive"
	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/engine/vault"
)

// An Opener returns the key backup that a vault has recorded under a name, or nil if this process cannot reach it.
type Opener func(name string) Place

// OpenRecorded is the usual [Opener]. It opens a bucket only if the environment names credentials, because the user has
// not asked for that bucket, and a search for credentials can take long.
func OpenRecorded(name string) Place {
	credentials := os.Getenv("AWS_ACCESS_KEY_ID")+os.Getenv("AWS_PROFILE")+os.Getenv("GRAVEN_KEY_BACKUP_PROFILE") != ""
	if !filepath.IsAbs(name) && !(archive.IsURL(name) && credentials) {
		return nil
	}
	place, err := Open(name, os.Getenv)
	if err != nil {
		return nil
	}
	return place
}

// recordedPlaces returns the key backups that a vault was saved to or restored from, by name. own may be nil. It is used
// for its name, and open for the others.
func recordedPlaces(v *vault.Vault, own Place, open Opener) map[string]Place {
	names := recovery.Places(v)
	for _, c := range v.Ledger().DataKeys.Copies() {
		if c.Files > 0 {
			names = append(names, c.Name)
		}
	}
	places := map[string]Place{}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if own != nil && own.String() == name {
			places[name] = own
		} else {
			places[name] = open(name)
		}
	}
	return places
}

// SeparatePlaces returns the names of the key backups that a vault has recorded, apart from those in backups of its ledger.
func SeparatePlaces(v *vault.Vault) []string {
	keys := v.Ledger().DataKeys
	return slices.DeleteFunc(recovery.Places(v), func(name string) bool { return keys.Copy(name).InBackup || isInBackup(folder(name)) })
}

// Vanished says which kinds of keys a vault has recorded as saved, although none of those places still has them. The
// record of a place that cannot be reached is trusted. own is the caller's key backup, or nil. Without readAll, it
// reads a sample of the data keys. Damage is recorded, so that the status and later samples know of it.
func Vanished(ctx context.Context, v *vault.Vault, own Place, open Opener, readAll bool) (signing, data bool) {
	keys, id := v.Ledger().DataKeys, v.ID().String()
	places, recorded, found := recordedPlaces(v, own, open), 0, 0
	signing = len(places) > 0 && recovery.HadKeyBackup(v)
	for name, place := range places {
		files := keys.Copy(name).Files // before the listing, because the place may be growing
		recorded = max(recorded, files)
		batches, hasSigning := files, true
		if place != nil {
			if n, has, err := (vaultFiles{place, id}).survey(ctx, v, readAll); err == nil || errors.Is(err, base.ErrNotFound) {
				batches, hasSigning = n, has
			} else if errors.Is(err, errDamagedKeys) {
				batches, hasSigning = 0, has
				_ = keys.NoteCopy(name, func(c *datakeys.Copy) { c.Files = 0 }) // the store may be read-only
			}
		}
		if signing = signing && !hasSigning; batches >= files {
			found = max(found, files)
		}
	}
	return signing, found < recorded
}

var errDamagedKeys = errors.New("a file of data keys is damaged or unreadable")

// surveyed is how many files of data keys a survey reads, unless it is to read all.
const surveyed = 64

// survey counts the files of data keys, and looks for the signing keys. It also counts a copy of a keyring. Any error
// but errDamagedKeys says that the place did not answer.
func (d vaultFiles) survey(ctx context.Context, v *vault.Vault, readAll bool) (batches int, signing bool, _ error) {
	look, cancel := context.WithTimeout(ctx, lookWithin)
	defer cancel()
	st, err := d.read(look, datakeys.KeyBackupState)
	if err != nil {
		return 0, false, err
	}
	if readAll {
		look = ctx
	}
	names, err := d.place.List(look, d.vault)
	if err != nil || !st.intact && !slices.Contains(names, d.vault+"/master") {
		return 0, false, err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return path.Ext(name) != ".keys" })
	if batches = len(names); !st.intact {
		return batches, false, nil
	}
	signing = true
	for i, vkey := range v.VKeys() {
		key, err := d.read(look, signingFile(vkey))
		if look.Err() != nil {
			return 0, false, err
		}
		inVault, _ := v.Ledger().Dir.Exists(keyFiles[i].current)
		signing = signing && err == nil && (key.intact || i > 0 && key.tag == "" && !inVault) // a vault works without its cosigner
	}
	if !readAll {
		rand.Shuffle(len(names), reflect.Swapper(names))
		names = names[:min(len(names), surveyed)]
	}
	if !d.intact(look, names) {
		return 0, signing, errDamagedKeys
	}
	return batches, signing, nil
}

// intact reads files until one is damaged or unreadable, or the context ends.
func (d vaultFiles) intact(ctx context.Context, names []string) bool {
	g, each := errgroup.WithContext(ctx)
	g.SetLimit(parallel)
	for i := 0; i < len(names) && each.Err() == nil; i++ {
		g.Go(func() error {
			if f, err := d.read(each, strings.TrimPrefix(names[i], d.vault+"/")); (err != nil || !f.intact) && ctx.Err() == nil {
				return base.ErrDamaged
			}
			return nil
		})
	}
	return g.Wait() == nil
}

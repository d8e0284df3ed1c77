package keybackup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"

	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/storage/fsx/osfs"
	"graven/internal/util/drive"
)

// This file has the questions that a command asks before it reports success, or before it writes anything.

// Unsaved names the keys of a vault that no key backup has and no signer holds, or returns "". signingCopied says
// that the ledger's backup has the files of the signing keys. readAll is as for [Vanished]. A mirror needs no keys.
func Unsaved(ctx context.Context, v *vault.Vault, signingCopied, readAll bool) (string, error) {
	if v.Mirror() != "" {
		return "", nil
	}
	keys := v.Ledger().DataKeys
	ring, err := keys.Describe()
	if err != nil {
		return "", err
	}
	_, noKeyring := keys.PseudonymKey()
	lost := noKeyring == nil && ring.Files == 0
	_, signing := recovery.SigningKeys(v)
	signingGone, dataGone := Vanished(ctx, v, nil, OpenRecorded, readAll)
	if signing = signing && !signingGone || signingCopied; !signing {
		if signing, err = held(v, v.VKeys()[0]); err != nil {
			return "", err
		}
	}
	return NameKeys(!signing, ring.Unbacked > 0 || lost || dataGone), ctx.Err()
}

// CanSign reports whether a vault has a file for the log's signing key, or a signer that holds the key.
func CanSign(v *vault.Vault) (bool, error) {
	if there, err := v.Ledger().Dir.Exists(vaultdir.LogKey); there || err != nil {
		return there, err
	}
	return held(v, v.VKeys()[0])
}

// NameKeys returns the words for the kinds of keys that are set.
func NameKeys(signing, data bool) string {
	switch {
	case signing && data:
		return "data keys and signing keys"
	case data:
		return "data keys"
	case signing:
		return "signing keys"
	}
	return ""
}

// CheckRecipients returns [ErrDropsKey] if [Save] would.
func CheckRecipients(ctx context.Context, v *vault.Vault, place Place, to Recipients) error {
	s := newSaver(v, place, to)
	f, _ := s.read(ctx, datakeys.KeyBackupState) // the backup reports a place that cannot be read
	return s.checkDrop(stateOf(f))
}

// ErrTestCopy refuses a store that would continue the backup of another, which could then no longer use it.
var ErrTestCopy = fmt.Errorf("%w: the backup belongs to another copy of this store", base.ErrConflict)

// HoldsVault reports whether a directory has the vault with an id, and may write to it.
func HoldsVault(dir, id string) bool {
	disk, err := osfs.Open(dir)
	if err != nil {
		return false
	}
	defer disk.Close()
	info := vaultdir.IdentifyVault(disk)
	return id != "" && info.ID == id && !info.Mirror && !info.Restored
}

// HasUsersFiles reports whether a folder has more than an empty drive or mount point has.
func HasUsersFiles(dir string) bool {
	entries, _ := os.ReadDir(dir) // a missing folder has none
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool { return !drive.IsSystemEntry(e.Name()) })
}

// CheckDestroyed refuses with [base.ErrConflict] a backup that a vault knows under a name, and that still has its data
// keys. The backup of another copy, whose shred marks the vault has refused, may stay.
func CheckDestroyed(ctx context.Context, v *vault.Vault, name string, getenv func(string) string) error {
	known := v.Ledger().DataKeys.Copy(name)
	if known.Name == "" || known.Refused != "" {
		return nil
	}
	place, err := Open(name, getenv)
	if err != nil {
		return err
	}
	files, err := place.List(ctx, v.ID().String())
	if err != nil && !errors.Is(err, base.ErrNotFound) {
		return fmt.Errorf("it is unknown whether %v still exists: %w", place, err)
	}
	if slices.ContainsFunc(files, func(file string) bool { return path.Ext(file) == ".keys" }) {
		return fmt.Errorf("%w: %v/%v still has data keys, which erasure reports must name; destroy it first", base.ErrConflict, place, v.ID())
	}
	return nil
}

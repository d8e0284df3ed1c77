//go:build linux

package keeper

import "path"

// The key files of a vault (docs/format.md §1).
const (
	logKey          = privateKeys + "log.skey"
	cosignerKey     = privateKeys + "cosigner.skey"
	nextLogKey      = privateKeys + "log.next.skey"
	nextCosignerKey = privateKeys + "cosigner.next.skey"
	cosignerPub     = "meta/keys/pub/cosigner.vkey"
)

// A rotation writes the new keys to the "next" files, copies them over the keys in use, and removes
// the "next" files. Once requests are served, the keeper allows these steps and no others.
//
// It reads no contents, so it cannot tell a new key from garbage. A compromised worker can therefore
// destroy its own signing keys by going through the steps.

// mayReplaceKey reports whether replacing a private key is a step of a rotation.
func (k *Keeper) mayReplaceKey(p place) bool {
	switch p.rest {
	case nextLogKey, nextCosignerKey:
		return true
	case logKey:
		return k.has(p, nextLogKey)
	case cosignerKey:
		return k.has(p, nextCosignerKey)
	}
	return false
}

// mayRemoveKey reports whether removing a file under meta/keys is a step of a rotation.
func (k *Keeper) mayRemoveKey(p place) bool {
	switch p.rest {
	case nextLogKey, nextCosignerKey:
		return true
	case cosignerKey: // the new authority may have only one key
		return k.has(p, nextLogKey)
	case logKey: // a signer has both new keys
		return k.has(p, nextLogKey) && !k.has(p, cosignerKey)
	case cosignerPub:
		return !k.has(p, cosignerKey)
	}
	return false
}

// has reports whether the vault of a place has a file.
func (k *Keeper) has(p place, name string) bool {
	_, err := k.root.Lstat(path.Join(vaultsName, p.vault, name))
	return err == nil
}

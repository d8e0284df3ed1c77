package recovery

import (
	"time"

	"graven/internal/engine/vault"
)

// Rounds is the outcome so far of a backup that a server repeats.
type Rounds struct {
	// Size is the number of records that the last successful round covered, and Time is when that round ended.
	Size uint64    `json:"size,omitempty"`
	Time time.Time `json:"time,omitzero"`
	// Failure is the error of the last round. It is empty after a success.
	Failure string `json:"failure,omitempty"`
	// Wanted is the number of records that the vault had when the archive last failed.
	Wanted uint64 `json:"wanted,omitempty"`
}

// Progress is what a server's archive and key backup have recorded of one vault. It is zero if the server has neither.
type Progress struct {
	Note
	Ledger Rounds `json:"ledger,omitzero"`
	Keys   Rounds `json:"keys,omitzero"`
	// KeysDevice is the file system on which the key backup was last seen. It is 0 for the store's own, and for a bucket.
	KeysDevice uint64 `json:"keysDevice,omitempty"`
	// Follows says that another node of the cluster does both.
	Follows bool `json:"follows,omitempty"`
	// Since is when the work fell to this process. It is not stored.
	Since time.Time `json:"-"`
}

// ProgressOf returns what a server has last stored for a vault.
func ProgressOf(v *vault.Vault) Progress { return read[Progress](dirOf(v), pointFile) }

// Store keeps the progress in the vault's folder, where other processes and the next run find it. It does not replace a
// note that cannot be read, which may be all that tells an unmounted disk from a new one.
func (p Progress) Store(v *vault.Vault) error {
	stored, err := load[Progress](dirOf(v), pointFile)
	if err := exceptGarbled(err); err != nil {
		return err
	}
	p.Filled = p.Filled || stored.Filled && stored.Archive == p.Archive // it may have been unreadable at startup
	return write(dirOf(v), pointFile, p)
}

// Differs reports whether more than the times differ. New times alone are not stored, so that an idle disk stays idle.
func (p Progress) Differs(other Progress) bool {
	p.Ledger.Time, p.Keys.Time, p.Since = other.Ledger.Time, other.Keys.Time, other.Since
	return p != other
}

package datakeys

import (
	"errors"
	"io/fs"

	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/format/record/retention"
)

// Path returns the batch's file in a vault's folder.
func (b BatchID) Path() string { return Folder + "/" + b.file() }

// VerifyMaster opens the master key, and reports whether that worked. A key that needs a secret which the ring was not
// given is no error.
func (r *Ring) VerifyMaster() (opened bool, err error) {
	r.files.Lock()
	defer r.files.Unlock()
	if _, err := r.Dir.Stat(masterFile); errors.Is(err, fs.ErrNotExist) {
		return false, errreason.KeyringIncomplete.Errorf("%w: %w: the keyring has lost its master key; restore the keyring from its backup", base.ErrDamaged, retention.ErrNoKey)
	}
	_, err = r.loadMasters(false)
	if errors.Is(err, base.ErrReadOnly) {
		return false, nil
	}
	return err == nil, err
}

// Verify reads a batch. With unwrap it also checks every key against the master key. The error matches
// [fs.ErrNotExist] if the file is missing, and [base.ErrDamaged] if it is corrupt.
func (r *Ring) Verify(id BatchID, unwrap bool) error {
	r.files.Lock()
	defer r.files.Unlock()
	b, err := r.read(r.Dir, id)
	if err != nil || !unwrap || b.fits(r.masters) {
		return err
	}
	r.masters = nil // another process may have rotated the master key
	masters, err := r.loadMasters(false)
	if err == nil && !b.fits(masters) {
		return errreason.KeyringIncomplete.Errorf("%w: a data key does not fit the master key; restore the keyring from its backup", base.ErrDamaged)
	}
	return err
}

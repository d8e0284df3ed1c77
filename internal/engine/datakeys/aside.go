package datakeys

import (
	"errors"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/storage/fsx"
)

// Close ends all changes of the files. Call it before the vault's folder is moved: a caller that still has the ring
// would otherwise write, under the old master key, into the keyring that takes its place.
func (r *Ring) Close() {
	r.files.Lock()
	defer r.files.Unlock()
	r.closed = true
}

var errClosed = fmt.Errorf("the keyring: %w", base.ErrClosed)

// Absorb moves the keys of a replica that was set aside into this keyring, and then removes that replica's keyring. It
// leaves the keyring of another vault alone. After an error, every file that may have the last copy of a key remains.
func (r *Ring) Absorb(from fsx.Dir) error {
	r.files.Lock()
	defer r.files.Unlock()
	if r.closed {
		return errClosed
	}
	batches, err := list(from)
	if err != nil {
		return err
	}
	under, masterErr := readMasters(from, masterFile, r.Vault, &r.Options)
	ours := func(id BatchID) bool {
		_, err := r.read(from, id)
		return err == nil
	}
	if masterErr != nil && !slices.ContainsFunc(batches, ours) {
		return nil
	}
	if err := r.inheritNotes(from); err != nil {
		return err
	}
	var errs []error
	for _, id := range batches {
		errs = append(errs, r.absorbBatch(from, id, under))
	}
	if err := errors.Join(errs...); err != nil {
		return errors.Join(err, masterErr)
	}
	// A removal is not synced, but this is: whatever a power cut brings back is without its master key.
	if err := from.Replace(masterFile, nil); err != nil {
		return err
	}
	return from.DiscardAll(".")
}

func (r *Ring) absorbBatch(from fsx.Dir, id BatchID, under []secret) error {
	b, err := r.read(from, id)
	if err == nil {
		err = r.knowsShreds(b)
	}
	if err == nil {
		_, err = r.adopt(b, under, &Source{})
	}
	if err != nil && !r.hasIntact(id) {
		return err
	}
	// The batch is durable in this keyring, so a crash from here on loses nothing.
	return from.Replace(id.file(), nil)
}

// knowsShreds refuses a batch that lacks a key which the ledger has not shredded. The replica had another history then.
func (r *Ring) knowsShreds(b *batch) error {
	for i, s := range b.slots {
		if s.shredded == 0 {
			continue
		}
		if erased, err := r.Shredded(b.id.key(i)); err != nil || erased == nil {
			return errors.Join(err, fmt.Errorf("%w: data key %v is shredded there, but not in the ledger", base.ErrConflict, b.id.key(i)))
		}
	}
	return nil
}

func (r *Ring) hasIntact(id BatchID) bool {
	own, err := r.read(r.Dir, id)
	if err != nil {
		return false
	}
	masters, err := r.loadMasters(true)
	return err == nil && own.fits(masters) && r.Dir.Sync(id.file()) == nil
}

// inheritNotes keeps what another keyring knew about copies, which reports must go on naming.
func (r *Ring) inheritNotes(from fsx.Dir) error {
	for _, c := range readCopies(from) {
		if r.Copy(c.Name).Name != "" {
			continue
		}
		if err := r.storeCopy(c); err != nil {
			return err
		}
	}
	former, err := readNote[FormerNodes](from, formerFile)
	if err != nil {
		return err
	}
	return r.mergeFormer(former)
}

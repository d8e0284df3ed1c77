//go:build linux || darwin || freebsd

package envelope

import (
	"errors"
	"fmt"

	"graven/internal/envelope/logsigner"
	"graven/internal/local"
	"graven/internal/storage/fsx"
)

// Tenant is an open [Folder]: the host's side of one guest. Only one process can have it open.
type Tenant struct {
	// Disk is the store, without the rules of the port.
	Disk fsx.Disk

	*logsigner.Signer

	closes []func() error
}

// Open opens the signer and the store of a folder.
func (f Folder) Open() (*Tenant, error) {
	if !f.Exists() {
		return nil, f.Missing()
	}
	t := &Tenant{}
	if err := t.open(f); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", f, err), t.Close())
	}
	return t, nil
}

func (t *Tenant) open(f Folder) error {
	keys, err := local.Host(f.path(keysName))
	if err != nil {
		return err
	}
	t.closes = append(t.closes, keys.Close)
	if t.Signer, err = logsigner.Open(keys); err != nil {
		return fmt.Errorf("%s: %w", keysName, err)
	}
	t.closes = append(t.closes, t.Signer.Close)
	store, err := f.openStore()
	if err != nil {
		return err
	}
	t.Disk, t.closes = store, append(t.closes, store.Close)
	return nil
}

// Close releases the store and the signer.
func (t *Tenant) Close() (err error) {
	for i := len(t.closes) - 1; i >= 0; i-- {
		err = errors.Join(err, t.closes[i]())
	}
	t.closes = nil
	return err
}

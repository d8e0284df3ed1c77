//go:build linux || darwin || freebsd

package envelope

import (
	"errors"
	"fmt"

	"graven"
	"graven/internal/envelope/wire"
	"graven/internal/fsx"
	"graven/local"
	"graven/proof"
	"graven/signer"
)

// Tenant is an open [Folder]: the host's side of one guest. Only one process can have it open.
type Tenant struct {
	// Disk is the store, without the rules of the port.
	Disk fsx.Disk

	signer *signer.Signer
	keys   []proof.VKey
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
	if t.signer, err = signer.Open(keys, graven.Options{}); err != nil {
		return fmt.Errorf("%s: %w", keysName, err)
	}
	t.closes = append(t.closes, t.signer.Close)
	for _, text := range t.signer.VKeys() {
		key, err := proof.ParseVKey(text)
		if err != nil {
			return err
		}
		if t.keys = append(t.keys, key); key.Name() != t.keys[0].Name() {
			return fmt.Errorf("%w: %s has keys of the logs %q and %q, but a guest gets the signatures of only one", graven.ErrInvalid, keysName, t.keys[0].Name(), key.Name())
		}
	}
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

// Start returns the first request for a guest with so many bytes of memory.
func (t *Tenant) Start(memory uint64) *wire.Start {
	last, _ := t.signer.Last(t.keys[0].Name()) // if there is none, the signer says so when it is asked
	return &wire.Start{Vault: Vault, VKeys: t.signer.VKeys(), Signed: last.Size, Memory: memory}
}

// Sign answers the frame of a [wire.Sign]. report receives the reason of a refusal.
func (t *Tenant) Sign(request []byte, report func(error)) (reply []byte) {
	id, m, rest, err := wire.Cut(request)
	var sig []byte
	switch m, ok := m.(*wire.Sign); {
	case err != nil:
	case !ok, len(rest) > 0, int(m.Key) >= len(t.keys):
		err = fmt.Errorf("%w: expected one request for a signature by one of %d keys", graven.ErrRefused, len(t.keys))
	case m.Head.Origin != t.keys[0].Name():
		err = fmt.Errorf("%w: the checkpoint is of the log %.300q, not of %q", graven.ErrRefused, m.Head.Origin, t.keys[0].Name())
	case m.Head.Size > proof.MaxSize: // the signer could not read it back
		err = fmt.Errorf("%w: a checkpoint cannot have the size %d", graven.ErrRefused, m.Head.Size)
	default:
		sig, err = t.signer.SignCheckpoint(t.keys[m.Key], m.Head, m.Seconds, m.Old, m.Path)
	}
	if err != nil {
		report(err)
		return wire.Append(nil, id, wire.Fail(err))
	}
	return wire.Append(nil, id, &wire.Data{Bytes: sig})
}

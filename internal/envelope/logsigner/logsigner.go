// Package logsigner is the signer of an envelope: it answers a guest's requests for signatures, for one log only.
// It needs no operating system, so the hosted envelope and the seL4 appliance share it.
//
// A vault is founded in memory. [CopyKeys] and [CopyStore] then divide it between the signer's folder and the store,
// so the signing keys never touch the store's disk.
package logsigner

import (
	"errors"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/envelope/wire"
	"graven/internal/format/proof"
	"graven/internal/server/signer"
)

// Vault is the name of the one vault in an envelope's store.
const Vault = "main"

// Signer signs the checkpoints that extend one log. It is safe for concurrent use.
type Signer struct {
	signer *signer.Signer
	keys   []proof.VKey
}

// Open opens and locks a signer's folder.
func Open(folder base.Host) (*Signer, error) {
	opened, err := signer.Open(folder, base.Options{})
	if err != nil {
		return nil, err
	}
	s := &Signer{signer: opened}
	for _, text := range opened.VKeys() {
		key, err := proof.ParseVKey(text)
		s.keys = append(s.keys, key)
		if err == nil && key.Name() != s.keys[0].Name() {
			err = fmt.Errorf("%w: it has keys of the logs %q and %q, but a guest gets the signatures of only one", base.ErrInvalid, s.keys[0].Name(), key.Name())
		}
		if err != nil {
			return nil, errors.Join(err, s.Close())
		}
	}
	return s, nil
}

// Close releases the folder.
func (s *Signer) Close() error { return s.signer.Close() }

// Last returns the largest checkpoint that was signed. If none is known, its size is 0, and Sign refuses.
func (s *Signer) Last() proof.Checkpoint {
	last, _ := s.signer.Last(s.keys[0].Name())
	return last
}

// Start returns the first request for a guest with so many bytes of memory.
func (s *Signer) Start(memory uint64) *wire.Start {
	return &wire.Start{Vault: Vault, VKeys: s.signer.VKeys(), Signed: s.Last().Size, Memory: memory}
}

// Sign answers the frame of a [wire.Sign]. report receives the reason of a refusal.
func (s *Signer) Sign(request []byte, report func(error)) (reply []byte) {
	id, m, rest, err := wire.Cut(request)
	var sig []byte
	switch m, ok := m.(*wire.Sign); {
	case err != nil:
	case !ok, len(rest) > 0, int(m.Key) >= len(s.keys):
		err = fmt.Errorf("%w: expected one request for a signature by one of %d keys", base.ErrRefused, len(s.keys))
	case m.Head.Origin != s.keys[0].Name():
		err = fmt.Errorf("%w: the checkpoint is of the log %.300q, not of %q", base.ErrRefused, m.Head.Origin, s.keys[0].Name())
	case m.Head.Size > proof.MaxSize: // the signer could not read it back
		err = fmt.Errorf("%w: a checkpoint cannot have the size %d", base.ErrRefused, m.Head.Size)
	default:
		sig, err = s.signer.SignCheckpoint(s.keys[m.Key], m.Head, m.Seconds, m.Old, m.Path)
	}
	if err != nil {
		report(err)
		return wire.Append(nil, id, wire.Fail(err))
	}
	return wire.Append(nil, id, &wire.Data{Bytes: sig})
}

package guest

import (
	"fmt"
	"slices"
	"sync"

	"graven/internal/engine/base"
	"graven/internal/envelope/wire"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// hostSigner is the [base.Signer] that asks the host.
type hostSigner struct {
	call  func(request []byte) (reply []byte)
	vkeys []string

	mu      sync.Mutex       // held from reading signed until the host has answered
	signed  uint64           // the size of the largest checkpoint that the host has signed
	numbers map[uint32]uint8 // by key id
	frame   []byte           // memory for a request
}

func (*hostSigner) Ready() error { return nil }

// IsEnvelopeHost spares the vault the check of each signature, which the same host would compute.
func (*hostSigner) IsEnvelopeHost() {}

func (s *hostSigner) VKeys() ([]string, error) { return s.vkeys, nil }

func (s *hostSigner) SignCheckpoint(key proof.VKey, head proof.Checkpoint, seconds uint64, prove func(old, size uint64) ([]merkle.Hash, error)) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	m := &wire.Sign{Key: s.number(key), Head: head, Seconds: seconds, Old: s.signed}
	if m.Old != head.Size {
		var err error
		if m.Path, err = prove(min(m.Old, head.Size), max(m.Old, head.Size)); err != nil && m.Old > head.Size {
			return nil, fmt.Errorf("%w: the host has signed %d records, but the store has only %d; see \"Restoring a store\" in \"graven manual envelope\"", base.ErrRefused, m.Old, head.Size)
		} else if err != nil {
			return nil, fmt.Errorf("%w: the host has signed size %d, and the store has size %d: %w", base.ErrRefused, m.Old, head.Size, err)
		}
	}
	s.frame = wire.Append(s.frame[:0], 0, m)
	_, reply, _, err := wire.Cut(s.call(s.frame))
	switch reply := reply.(type) {
	case *wire.Data:
		s.signed = max(s.signed, head.Size)
		return reply.Bytes, nil
	case *wire.Failure:
		return nil, reply
	case nil:
		return nil, fmt.Errorf("%w: the host's reply: %w", base.ErrRefused, err)
	}
	return nil, fmt.Errorf("%w: the host replied with %T", base.ErrRefused, reply)
}

// number returns a key's position among the host's. The caller holds mu.
func (s *hostSigner) number(key proof.VKey) uint8 {
	n, known := s.numbers[key.ID()]
	if !known {
		n = uint8(slices.Index(s.vkeys, key.String()))
		s.numbers[key.ID()] = n
	}
	return n
}

func (*hostSigner) SignDocument(proof.VKey, []byte) (record.Sig, error) {
	return record.Sig{}, fmt.Errorf("%w: the envelope's host signs only checkpoints", base.ErrRefused)
}

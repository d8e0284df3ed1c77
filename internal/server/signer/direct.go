package signer

import (
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
)

// Last returns the largest checkpoint of a log that was signed or accepted.
func (s *Signer) Last(origin string) (head proof.Checkpoint, known bool) { return s.memory.of(origin) }

// SignCheckpoint is POST /sign-checkpoint for a caller in the signer's own process. old is the size
// of [Signer.Last], and path is the consistency proof between that checkpoint and head. When it
// returns a signature, the larger of the two is durable. Every error matches [base.ErrRefused].
func (s *Signer) SignCheckpoint(key proof.VKey, head proof.Checkpoint, seconds, old uint64, path []merkle.Hash) ([]byte, error) {
	sig, err := s.signCheckpoint(petition{key: key.KeyName(), time: seconds, old: old, path: path, head: head})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", base.ErrRefused, err)
	}
	return sig, nil
}

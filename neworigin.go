package graven

import (
	"context"

	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// NewOriginOptions describe the loss after which a vault continues under a new origin.
type NewOriginOptions struct {
	// Reason is published with the statement. It has 1 to [record.MaxLossReason] bytes.
	Reason string
	// Origin must never have been used, also not by another restore of the same backup. If it is empty, the vault's
	// first origin gets a random suffix.
	Origin string
	// Newest are signed checkpoints of the vault that others hold. The statement names the largest one as lost.
	Newest [][]byte
	// Keys are old signing keys that the vault lacks. They are not stored. Keys of other logs are ignored.
	Keys []string
	// LogKey and CosignerKey are the verifier keys of new keys that a signer holds. Their name is the new origin. If
	// LogKey is empty, keys are generated in the vault.
	LogKey, CosignerKey string
	// Propose returns the statement for other authority keys to sign, and leaves the vault read-only.
	Propose bool
	// Proposal is such a statement, signed. With it, all other fields but Keys are ignored.
	Proposal *proof.Proposal
}

// NewOriginReport describes a vault that continues under a new origin.
type NewOriginReport struct {
	Vault     string
	Proposal  *proof.Proposal  // the answer to Propose; then only Vault and Notes are also set
	Head      proof.Checkpoint // the first checkpoint of the new origin
	Epoch     uint64
	VKeys     []string // the new verifier keys, the log's first
	Loss      record.Predecessor
	Witnessed bool // the vault has witnesses, which need the new key
	Notes     []Notice
}

// AdoptNewOrigin makes a restored vault writable although newer checkpoints, receipts or proofs may exist. The vault
// keeps its records, and continues under a new origin with new signing keys. Its authority signs a statement of the
// loss. Verifiers with an old key get a [*proof.NewOriginError] from the log's handover.
//
// A vault that was not restored is [ErrInvalid], unless one of Newest is ahead of it. If other authority keys must sign,
// the error is [ErrDenied]. After a crash, call it again. It closes the vault if it is open.
func (s *Store) AdoptNewOrigin(ctx context.Context, name string, o NewOriginOptions) (*NewOriginReport, error) {
	r, err := s.engine().AdoptNewOrigin(ctx, name, vault.NewOriginOptions(o))
	return (*NewOriginReport)(r), public(err)
}

// Origins returns every origin that the files of a vault name, the first one first. It does not open the vault, and
// returns nil if there is none.
func (s *Store) Origins(ctx context.Context, name string) []string {
	return s.engine().Origins(ctx, name)
}

// Predecessors returns the statements with which the log has left its earlier origins, the first one first.
func (w *View) Predecessors() []record.Predecessor { return w.engine().Authority().Predecessors() }

package retention

import (
	"context"

	"graven/internal/format/notice"
)

// End says that a vault is closed, and perhaps removed. For a removed vault it is the tombstone.
type End struct {
	Vault string `json:"vault"`
	ID    string `json:"id"`
	// Closed is the record that closed the vault, or 0 if the vault is open. All later fields are then empty, except for
	// Mirror and Checkpoint after a removal with [RemoveRequest.SourceLost].
	Closed uint64 `json:"closed"`
	// Successor is the verifier key of the log that continues the vault, or empty.
	Successor string `json:"successor,omitempty"`
	// Removed is the record of the removal, or 0. A mirror can be removed without one.
	Removed uint64 `json:"removed,omitempty"`
	// Mirror says that the tombstone is that of a mirror. No proof covers it.
	Mirror bool `json:"mirror,omitempty"`

	// Checkpoint is the signed note under which the proofs were made.
	Checkpoint string `json:"checkpoint,omitempty"`
	// ClosingProof and RemovalProof are proof files for the two records.
	ClosingProof string `json:"closingProof,omitempty"`
	RemovalProof string `json:"removalProof,omitempty"`
	// HandoverProof leads from the log's earlier keys to the one that signed Checkpoint. It is empty if the authority has
	// never changed.
	HandoverProof string `json:"handoverProof,omitempty"`
}

// RemoveRequest asks for the removal of a closed vault.
type RemoveRequest struct {
	Change
	// DryRun only finds out whether the vault could be removed now.
	DryRun bool `json:"dryRun,omitempty"`
	// SourceLost allows the removal of a mirror that is not closed, because its source can no longer close it. Periods,
	// locks, holds and approvals apply as always. A cluster refuses it.
	SourceLost bool `json:"sourceLost,omitempty"`
	// Archive brings the vault's archive up to date, so that the bucket learns of released holds while it still can. done
	// is false if this process does not archive the vault. It may be nil.
	Archive func(ctx context.Context, vault string) (done bool, err error) `json:"-"`
	// Recorded is called when the record of the removal is durable, and before the files are deleted, so that witnesses
	// can cosign it. It returns warnings for the report, and may be nil.
	Recorded func(ctx context.Context, seq uint64) (warnings []string) `json:"-"`
}

// RemovalReport describes a removal that was made, or that a dry run has found possible.
type RemovalReport struct {
	End
	DryRun bool `json:"dryRun,omitempty"`
	// Earlier says that the vault had been removed before this request.
	Earlier bool `json:"earlier,omitempty"`
	// Remains lists the places that may still have the vault's data or keys.
	Remains  []string        `json:"remains"`
	Warnings []notice.Notice `json:"warnings,omitempty"`
}

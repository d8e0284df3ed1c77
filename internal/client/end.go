package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"connectrpc.com/connect"

	"graven/internal/format/ending"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/wire/signedwire"
)

// End says whether the vault is closed. The closing and its successor are proven; that a vault is still open is not. To
// close a vault, give [record.Policy.Closing] to [Documents.SetPolicy]. End requires the role audit, and for a removed
// vault the server's own token.
func (c *Client) End(ctx context.Context) (*retention.End, error) {
	end := &retention.End{}
	if err := c.callJSON(ctx, http.MethodGet, "/retention/"+c.vault+"/end", nil, end); err != nil {
		return nil, err
	}
	if end.Closed == 0 {
		return &retention.End{Vault: end.Vault, ID: end.ID}, nil
	}
	if err := c.verifyEnd(end); err != nil {
		return nil, err
	}
	return end, nil
}

// RemoveVault deletes a closed vault that nothing keeps, and requires the server's own token. The records of the closing
// and of the removal are proven. That the files are gone is unverified. The client cannot be used afterwards.
func (c *Client) RemoveVault(ctx context.Context, q retention.RemoveRequest) (*retention.RemovalReport, error) {
	body, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	if !q.DryRun {
		note := putsNote(func(string) bool { return true }, retain.Note{Reason: q.Reason})
		ctx = signedwire.Expect(ctx, signedwire.Expected{Accepts: func(draft []record.Op) bool { return ending.IsRemoval(draft) && note(draft[0]) }})
	}
	report := &retention.RemovalReport{}
	if err := c.callJSON(ctx, http.MethodPut, "/retention/"+c.vault+"/removal", body, report); err != nil {
		return nil, err
	}
	if q.SourceLost && report.Mirror && report.Closed == 0 { // there is no record to prove
		return report, nil
	}
	if err := c.verifyEnd(&report.End); err != nil {
		return nil, err
	}
	return report, nil
}

// asRemoval returns the error for a refusal that says that the vault was removed, or nil if the server cannot support that
// claim. Otherwise a server could disown any vault. A mirror cannot write a record, so only its closing is proven.
func (c *Client) asRemoval(ctx context.Context, refusal error) error {
	said, is := errors.AsType[*connect.Error](refusal)
	if !is || said.Meta().Get(errorKindHeader) != "the vault was removed" {
		return nil
	}
	switch end, err := c.End(ctx); {
	case err != nil || end.Removed == 0 && !end.Mirror:
		return nil
	case end.Removed != 0 || c.trustErasures:
		return refusal
	}
	return fmt.Errorf("vault %q: %w", c.vault, ErrMirrorRemoved)
}

// ErrMirrorRemoved is a server's claim that it has removed its mirror of a closed vault. It also matches [ErrUnproven],
// because a mirror has no record of its removal.
var ErrMirrorRemoved = fmt.Errorf("the server says that it has removed its mirror of this closed vault; %w", ErrUnproven)

// verifyEnd asks the server nothing, because the vault may be gone.
func (c *Client) verifyEnd(end *retention.End) error {
	v := c.memory.verifier.Load()
	if end.HandoverProof != "" {
		if next, err := v.Follow([]byte(end.HandoverProof)); err == nil { // otherwise the proofs fail if they need it
			v = next
		}
	}
	op, err := provenMarker(v, end.ClosingProof, end.Closed, end.Checkpoint)
	if successor, is := ending.Closes(&op); err == nil && (!is || successor != end.Successor) {
		err = fmt.Errorf("record %d is not the closing that the server describes", end.Closed)
	}
	if err == nil && end.Removed != 0 {
		op, err = provenMarker(v, end.RemovalProof, end.Removed, end.Checkpoint)
		if closed, is := ending.Removes(&op); err == nil && (!is || closed != end.Closed) {
			err = fmt.Errorf("record %d is not the removal of the vault", end.Removed)
		}
	}
	if err != nil {
		return lie(err)
	}
	return nil
}

func provenMarker(v *proof.Verifier, file string, seq uint64, checkpoint string) (record.Op, error) {
	r, err := v.Verify([]byte(file))
	if err != nil {
		return record.Op{}, err
	}
	claim, is := r.Claim().(proof.OpProven)
	if !is || claim.Seq != seq || string(r.Note()) != checkpoint {
		return record.Op{}, errors.New("the proof of the vault's end is about another record or checkpoint")
	}
	return claim.Op, nil
}

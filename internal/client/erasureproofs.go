package client

// Verifies the proofs that a grant with a prefix gets with the refusal of an erased value (docs/reference/http.md).

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"time"

	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// erasureEvidence is what a refusal has besides the claim of erasure.
type erasureEvidence struct {
	FirstRecord uint64 // the first that wrote a disposed value, or 0
	Proofs      []string
	Disposal    string
}

const maxErasureProofs = 4

// checkEvidence verifies a claim, and gives it the record and the time that are proven.
func (c *Client) checkEvidence(ctx context.Context, claim *retention.ErasedError, e erasureEvidence, s *stream) error {
	var claims []proof.Claim
	for _, file := range e.Proofs[:min(len(e.Proofs), maxErasureProofs)] {
		r, err := c.proven(ctx, 0, file, "") // an erasure is final, so any checkpoint of this history serves
		if err != nil {
			return err
		}
		claims = append(claims, r.Claim())
	}
	fact := factOf(claims[0])
	switch p := claims[0].(type) {
	case proof.Present:
		claim.Seq, claim.Time = p.Seq, time.Time{}
	case proof.OpProven:
		claim.Seq, claim.Time = p.Seq, p.Record.Time
	}
	if fact.Kind != record.OpPut || fact.Space != record.SpaceSystem {
		return lie(errNotRecorded)
	}
	if claim.DataKey != "" {
		if id, err := encryption.ParseName(s.enc); err != nil || id.String() != claim.DataKey || string(fact.Key) != retain.GoneKey(claim.Lost, claim.DataKey) {
			return lie(errNotRecorded)
		}
		return nil
	}
	d, err := retain.ParseDisposal([]byte(e.Disposal))
	recorded := bytes.HasPrefix(fact.Key, []byte(retain.DisposePrefix)) && fact.Value == record.IDOf([]byte(e.Disposal))
	if recorded && errors.Is(err, retain.ErrNewerDisposal) {
		return newerDisposal(claim.Seq, err)
	}
	if err != nil || len(claims) < 3 || !recorded {
		return lie(errNotRecorded)
	}
	if d.Spares(s.id) {
		return lie(ErrNotDisposed)
	}
	sealed, _ := claims[1].(proof.RecordProven)
	own, _ := claims[2].(proof.OpProven)
	first, _ := claims[len(claims)-1].(proof.OpProven)
	if sealed.Record == nil || sealed.Record.Seq != d.Record || own.Seq != s.seq || s.seq > claim.Seq ||
		first.Seq < d.From || first.Seq > min(d.To, s.seq) || s.enc != "" && first.Seq != s.seq {
		return lie(ErrNotDisposed)
	}
	block, isBlock := sealed.Record.Body.(*record.Block)
	for _, put := range []proof.OpProven{own, first} {
		if !isBlock || !put.Op.HasValue() || put.Op.Value != s.id || *cmp.Or(put.Op.Chunks, &record.ID{}) != d.List {
			return lie(ErrNotDisposed)
		}
		if class, err := c.className(ctx, put.Record.Body.(*record.Tx).Class); err != nil || class != block.Class {
			return cmp.Or(err, lie(ErrNotDisposed))
		}
	}
	return nil
}

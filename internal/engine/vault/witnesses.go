package vault

import (
	"context"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/rules"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// SetWitnesses puts a document into force in the place of the one with number after, 0 if there
// is none. It is signed, and fails, as [Vault.SetPolicy] does; where keys that are not here must
// sign, see [Vault.ProposeWitnesses].
func (v *Vault) SetWitnesses(ctx context.Context, doc record.Witnesses, after uint64) (*Receipt, error) {
	p, err := v.ProposeWitnesses(doc, after)
	if err != nil {
		return nil, err
	}
	return v.Enact(ctx, p)
}

// ProposeWitnesses prepares a document as SetWitnesses takes it for [Vault.Enact].
func (v *Vault) ProposeWitnesses(doc record.Witnesses, after uint64) (*proof.Proposal, error) {
	text, err := doc.Append(nil)
	if err != nil {
		return nil, fmt.Errorf("%w: witnesses: %w", base.ErrInvalid, err)
	}
	now := v.ledger.Docs.OrGenesis(v.View().Witnesses())
	if now.Number != after {
		return nil, conflicting(record.KindWitness, after+1, now.Number, now.Seq)
	}
	p := &proof.Proposal{Vault: v.ledger.Genesis.Vault, Origin: v.Origin(), Kind: record.KindWitness, Number: after + 1, After: now.Seq, Leaf: now.Leaf(), Text: text}
	if _, err := v.encodeWitnesses(p); err != nil {
		return nil, err
	}
	return p, nil
}

// encodeWitnesses makes the request for proposed witnesses.
func (v *Vault) encodeWitnesses(p *proof.Proposal) (*Request, error) {
	next := &rules.Witnesses{Number: p.Number}
	if err := next.Parse(p.Text); err != nil {
		return nil, fmt.Errorf("%w: %v", base.ErrInvalid, err)
	}
	return &Request{witnesses: next, sigs: p.Sigs, bytes: len(next.Text()), Done: make(chan requestDone, 1)}, nil
}

// sequenceWitnesses gives new witnesses their place.
func (c *committer) sequenceWitnesses(g *group, r *Request) (err error) {
	now, next := c.ledger.Docs.OrGenesis(c.ledger.Tip.Witnesses), *r.witnesses
	if next.Number != now.Number+1 {
		return conflicting(record.KindWitness, next.Number, now.Number, now.Seq)
	}
	doc := &record.Document{Kind: record.KindWitness, Number: next.Number, Doc: record.IDOf(next.Text())}
	seq, leaf, err := c.sequenceDocument(g, r, doc, next.Text(), doc.SignedMessage(c.ledger.Genesis.Vault, now.Seq, now.Leaf()))
	if err != nil {
		return err
	}
	c.ledger.Tip.Witnesses = next.PlacedAt(seq, leaf)
	return nil
}

// recallEndorsed takes up, at an open, what witnesses have put under the published checkpoint.
// What is lost there, rotten or of an older size they are asked for again.
func (r *recovery) recallEndorsed(w *ledger.View) {
	if !w.Witnessed() || !w.Witnesses().Any() {
		return
	}
	note, _ := vaultdir.ReadNote(r.ledger.Dir)
	if sigs := w.Witnesses().Quorum.Cosignatures(w.Head(), note); len(sigs) > 0 {
		r.ledger.Endorsed.Store(&ledger.Endorsement{Head: w.Head(), Sigs: sigs})
	}
}

package vault

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/rules"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/block"
)

// Policy returns the document that is in force in the vault's newest state, and its
// number: 0 for that of genesis. The caller owns it.
func (v *Vault) Policy() (doc record.Policy, number uint64) {
	p := v.View().Policy()
	doc = p.Policy
	doc.Features, doc.Classes = slices.Clone(p.Features), slices.Clone(p.Classes)
	doc.Actors, doc.Once = slices.Clone(p.Actors), slices.Clone(p.Once)
	for i := range doc.Actors {
		doc.Actors[i].Keys = slices.Clone(doc.Actors[i].Keys)
	}
	return doc, p.Number
}

// Reads is how reads are recorded by the policy that is in force: see [record.Policy.Reads]. purpose: who reads must say
// what for.
func (v *Vault) Reads() (how string, purpose bool) {
	p := v.View().Policy()
	return p.Reads, p.Purpose
}

// SetPolicy puts a policy into force behind its record, which the log's key signs
// as the vault's authority. It replaces the one with number after: if another one
// is in force, the error is a [*base.ConflictError]. Features can be added and never
// taken away. Where more keys must sign, or others, see [Vault.ProposePolicy].
func (v *Vault) SetPolicy(ctx context.Context, doc record.Policy, after uint64) (*Receipt, error) {
	if err := v.Writable(); err != nil {
		return nil, err
	}
	r, err := v.EncodePolicy(doc, after)
	if err == nil {
		err = v.checkNewOnce(&doc)
	}
	if err != nil {
		return nil, err
	}
	if g := v.ledger.Genesis; v.replica.shared != nil { // the leader signs it, and compares the number
		return v.replica.enact(ctx, &proof.Proposal{Vault: g.Vault, Origin: v.Origin(), Kind: record.KindPolicy, Number: after + 1, Text: r.policy.Text})
	}
	return v.committer.submit(ctx, r)
}

// EncodePolicy makes the request for a new policy.
func (v *Vault) EncodePolicy(doc record.Policy, after uint64) (*Request, error) {
	text, err := doc.Append(nil)
	if err != nil {
		return nil, fmt.Errorf("%w: policy: %w", base.ErrInvalid, err)
	}
	own, err := record.ParsePolicy(text) // a copy that nobody else can change
	if err != nil {
		return nil, fmt.Errorf("%w: policy: %w", base.ErrInvalid, err)
	}
	if len(text) > rules.MaxPolicy {
		return nil, &base.LimitError{Field: "policy", Value: uint64(len(text)), Limit: rules.MaxPolicy}
	}
	for _, f := range own.Features {
		if !rules.KnowsFeature(f) {
			return nil, fmt.Errorf("%w: policy: this program does not support feature %q, and a feature cannot be removed once it is enabled", base.ErrInvalid, f)
		}
	}
	next := &rules.Policy{Policy: *own, Text: text, Number: after + 1}
	if err := next.ParseKeys(); err != nil {
		return nil, fmt.Errorf("%w: policy: %w", base.ErrInvalid, err)
	}
	if err := v.checkSuccessor(next); err != nil {
		return nil, err
	}
	return &Request{policy: next, bytes: len(text), Done: make(chan requestDone, 1)}, nil
}

// sequencePolicy gives a new policy its place. Nothing of one that is refused is
// left behind.
func (c *committer) sequencePolicy(g *group, r *Request) error {
	now, next := c.ledger.Tip.Policy, *r.policy
	if next.Number != now.Number+1 {
		return &base.ConflictError{Wanted: fmt.Sprintf("policy %d in force", next.Number-1), Found: fmt.Sprintf("policy %d, set by record %d", now.Number, now.Seq)}
	}
	if err := c.ledger.Docs.Succeeds(&next, now); err != nil {
		return fmt.Errorf("%w: policy: %w", base.ErrInvalid, err)
	}
	if err := c.ledger.Docs.BeginsRetention(c.ledger.Tip.Next, &next, now, base.ErrInvalid); err != nil {
		return err
	}
	doc := &record.Document{Kind: record.KindPolicy, Number: next.Number, Doc: record.IDOf(next.Text)}
	var err error
	if next.Seq, next.Leaf, err = c.sequenceDocument(g, r, doc, next.Text, doc.SignedMessage(c.ledger.Genesis.Vault, now.Seq, now.Leaf)); err != nil {
		return err
	}
	c.ledger.Tip.Policy = &next
	if next.Closed() && !now.Closed() {
		if err := c.markClosed(g); err != nil {
			g.broken = err // the request is in the group already, and is refused with it
		}
	}
	return nil
}

// sequenceDocument writes the record of a document whose message the authority in force signs,
// and returns its place and leaf hash. Nothing of one that is refused is left behind.
func (c *committer) sequenceDocument(g *group, r *Request, doc *record.Document, text, message []byte) (seq uint64, leaf merkle.Hash, err error) {
	by := c.ledger.Tip.Authority
	if doc.Sigs, err = rules.Signatures(message, r.sigs, []*rules.Authority{by}); err != nil {
		return 0, leaf, err
	}
	if err := proof.VerifyDocument(&by.Authority, message, doc.Sigs); err != nil {
		return 0, leaf, rules.TooFew(err)
	}
	mark, seq := c.markOf(g), c.ledger.Tip.Next
	if err := c.add(g, doc); err != nil {
		c.backTo(g, mark)
		return 0, leaf, err
	}
	leaf = g.leaves[len(g.leaves)-1]
	c.mention(g, vaultdir.ClassLog, block.Artifact{ID: doc.Doc, Bytes: text}, 0)
	g.waiting = append(g.waiting, waiter{r: r, seq: seq, time: c.ledger.Tip.Time})
	g.ops++
	g.bytes += r.bytes
	return seq, leaf, nil
}

// lookAtPolicy says, at an open, what is wrong with the copy of the policy that the next
// settle writes anew. A crash may honestly leave an older one.
func (pub *publisher) lookAtPolicy(p *rules.Policy) {
	old, err := pub.ledger.Dir.ReadFile(vaultdir.PolicyFile, vaultdir.MaxSetAside)
	old, ended := bytes.CutSuffix(old, []byte("\n"))
	if p.Number == pub.cached || err == nil && ended && bytes.Equal(old, p.Text) {
		return
	}
	if _, clean := vaultdir.ReadClean(pub.ledger.Dir); err == nil && ended && !clean {
		_, parses := record.ParsePolicy(old)
		_, known := pub.ledger.Artifact(record.IDOf(old))
		if parses == nil && known == nil {
			return
		}
	}
	pub.ledger.Made(vaultdir.PolicyFile, "the file did not match the policy in force")
}

// cachePolicy writes the copy of the document in force, which settle owns.
func (pub *publisher) cachePolicy(p *rules.Policy) error {
	if p.Number == pub.cached {
		return nil
	}
	if err := pub.ledger.Dir.Replace(vaultdir.PolicyFile, append(slices.Clone(p.Text), '\n')); err != nil {
		return err
	}
	pub.cached = p.Number
	return nil
}

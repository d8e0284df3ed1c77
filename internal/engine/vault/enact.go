package vault

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/rules"
	"graven/internal/engine/signingkeys"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/block"
)

// Authority returns the document in force in the vault's newest state, which says whose
// signatures count, and its number: 0 for that of genesis. The caller owns it.
func (v *Vault) Authority() (doc record.Authority, number uint64) {
	a := v.View().Authority()
	return rules.CloneAuthority(&a.Authority), a.Number
}

// Rotate gives the log and its cosigner new keys, in every place where the old ones stand.
// The checkpoint over the record that says so, and all later ones, are signed by the new
// key; the old signing keys are removed. Writers and readers go on meanwhile. Whoever knows
// the log by an older key is led on by [prove.Handover].
//
// A crash before that record is durable leaves the old keys in force, one after it the new
// ones. Where others must sign too, the error is [base.ErrDenied]: see [Vault.ProposeAuthority].
func (v *Vault) Rotate(ctx context.Context) (*Receipt, error) {
	defer v.keyring.change()()
	p, err := v.propose(ctx, rules.AuthorityChange{NewKeys: true})
	if err != nil {
		return nil, err
	}
	return v.enact(ctx, p)
}

// ProposeAuthority prepares a change of the authority, for [Vault.Enact], when enough keys
// have signed it; those that are here do so then by themselves. New keys that it makes are
// durable when it returns, and take the place of those of an earlier proposal, which cannot
// be enacted any more.
func (v *Vault) ProposeAuthority(c rules.AuthorityChange) (*proof.Proposal, error) {
	defer v.keyring.change()()
	return v.propose(v.ledger.Context(), c)
}

// ProposePolicy prepares a policy as SetPolicy takes it for [Vault.Enact].
func (v *Vault) ProposePolicy(doc record.Policy, after uint64) (*proof.Proposal, error) {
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
	now := v.View().Policy()
	if now.Number != after {
		return nil, conflicting(record.KindPolicy, after+1, now.Number, now.Seq)
	}
	return &proof.Proposal{Vault: v.ledger.Genesis.Vault, Origin: v.Origin(), Kind: record.KindPolicy, Number: after + 1, After: now.Seq, Leaf: now.Leaf, Text: r.policy.Text}, nil
}

func conflicting(kind string, number, now, seq uint64) error {
	return &base.ConflictError{Wanted: fmt.Sprintf("%s %d in force", kind, number-1), Found: fmt.Sprintf("%s %d, set by record %d", kind, now, seq)}
}

func (v *Vault) propose(ctx context.Context, c rules.AuthorityChange) (*proof.Proposal, error) {
	if signingkeys.IsBorrowed(v.View().Authority().Hands.Signer) && c.NewKeys {
		return nil, fmt.Errorf("vault %q: %w: a signer holds the signing keys; create the new keys in its folder (see graven keygen --help), and name them with %w", v.ledger.Name, base.ErrInvalid, notice.Run("graven authority propose --key VKEY --out FILE"))
	}
	if c.NewKeys {
		// Keys that came into force just now leave the files of new ones.
		if err := errors.Join(v.Writable(), v.publisher.Settle()); err != nil {
			return nil, err
		}
	}
	now := v.View().Authority()
	doc := rules.CloneAuthority(&now.Authority)
	if err := rules.Amend(&doc, now, c); err != nil {
		return nil, fmt.Errorf("%w: %v", base.ErrInvalid, err)
	}
	if c.NewKeys {
		keys, err := proof.GenerateKeys(v.Origin(), v.ledger.Host.Rand)
		if err != nil {
			return nil, err
		}
		c.LogKey, c.CosignerKey = keys.Log.VKey, keys.Cosigner.VKey
		if err := v.keyring.keepNew(ctx, now.Number+1, keys); err != nil {
			return nil, fmt.Errorf("vault %q: %w", v.ledger.Name, err)
		}
	}
	rules.ReplaceKeys(&doc, c.LogKey, c.CosignerKey)
	slices.SortFunc(doc.Keys, func(x, y record.AuthorityKey) int { return strings.Compare(x.VKey, y.VKey) })
	if err := v.checkAuthority(&doc); err != nil {
		return nil, err
	}
	text, err := doc.Append(nil)
	if err != nil {
		return nil, fmt.Errorf("%w: authority: %w", base.ErrInvalid, err)
	}
	if bytes.Equal(text, now.Text) {
		return nil, fmt.Errorf("%w: the change is identical to authority %d, which is already in force", base.ErrInvalid, now.Number)
	}
	return &proof.Proposal{Vault: v.ledger.Genesis.Vault, Origin: v.Origin(), Kind: record.KindAuthority, Number: now.Number + 1, After: now.Seq, Leaf: now.Leaf, Text: text}, nil
}

// keepNew makes the keys of a proposed authority durable: in the vault's folder, or on a majority of its replicas.
func (k *keyring) keepNew(ctx context.Context, authority uint64, keys proof.Keys) error {
	if rep := &k.vault.replica; rep.shared != nil {
		if rep.keyPeers() == nil {
			return signingkeys.ErrNoPeers
		}
		return rep.keyPeers().SpreadSigningKeys(ctx, authority, keys)
	}
	files, err := signingkeys.NextFiles(k.ledger.Dir, &k.ledger.Options, keys)
	if err != nil {
		return err
	}
	return files.Write(k.ledger.Dir)
}

// Enact puts a proposed document into force. The vault's own keys, old and new, sign it
// here; if that and the signatures in the proposal are not enough, the error is [base.ErrDenied].
// If another document has come into force since it was proposed, it is a [*base.ConflictError].
// [base.ErrInvalid]: it is of another vault, or nobody here could sign checkpoints under it.
func (v *Vault) Enact(ctx context.Context, p *proof.Proposal) (*Receipt, error) {
	defer v.keyring.change()()
	return v.enact(ctx, p)
}

func (v *Vault) enact(ctx context.Context, p *proof.Proposal) (*Receipt, error) {
	if err := v.Writable(); err != nil {
		return nil, err
	}
	enact := v.committer.enact
	if v.replica.shared != nil {
		enact = v.replica.enact
	}
	receipt, err := enact(ctx, p)
	if err != nil || p.Kind != record.KindAuthority {
		return receipt, err
	}
	if err := v.publisher.Settle(); err != nil {
		v.ledger.Options.Logger.Error("new keys are in force but not yet moved to their key files; will retry", "vault", v.ledger.Name, "err", err)
	}
	return receipt, nil
}

func (c *committer) enact(ctx context.Context, p *proof.Proposal) (*Receipt, error) {
	r, err := c.vault.EncodeProposal(p)
	if err != nil {
		return nil, err
	}
	if r.authority != nil { // To the end: until then the new keys are not in their place, and nobody may make others.
		ctx = context.WithoutCancel(ctx)
	}
	return c.submit(ctx, r)
}

// EncodeProposal makes the request for a proposed document.
func (v *Vault) EncodeProposal(p *proof.Proposal) (*Request, error) {
	if p.Vault != v.ledger.Genesis.Vault {
		return nil, fmt.Errorf("%w: the proposal is for vault %v, %s; this is vault %v, %s", base.ErrInvalid, p.Vault, p.Origin, v.ledger.Genesis.Vault, v.Origin())
	}
	if p.Kind == record.KindWitness {
		return v.encodeWitnesses(p)
	}
	if p.Kind == record.KindPolicy {
		doc, err := record.ParsePolicy(p.Text)
		if err != nil {
			return nil, fmt.Errorf("%w: policy: %w", base.ErrInvalid, err)
		}
		r, err := v.EncodePolicy(*doc, p.Number-1)
		if err == nil {
			r.sigs = p.Sigs
		}
		return r, err
	}
	doc, err := record.ParseAuthority(p.Text)
	if err != nil {
		return nil, fmt.Errorf("%w: authority: %w", base.ErrInvalid, err)
	}
	if err := v.checkAuthority(doc); err != nil {
		return nil, err
	}
	next := &rules.Authority{Authority: *doc, Text: bytes.Clone(p.Text), Number: p.Number, Vkeys: append(proof.KeysOf(doc, record.RoleLog), proof.KeysOf(doc, record.RoleCosigner)...)}
	r, now := &Request{authority: next, sigs: p.Sigs, bytes: len(next.Text), Done: make(chan requestDone, 1)}, v.View().Authority()
	if v.replica.shared != nil {
		if next.Number != now.Number+1 { // its keys may be gone
			return nil, conflicting(record.KindAuthority, next.Number, now.Number, now.Seq)
		}
		r.handover, err = v.replica.handover(now, next, false)
		next.Hands = r.handover.Hands
		return r, err
	}
	if next.Hands, err = v.keyring.proposedHands(now, next); err != nil {
		return nil, err
	}
	if err := next.Hands.Fit(next); err != nil {
		return nil, fmt.Errorf("%w: this machine could not sign checkpoints under authority %d, because its signing keys %q are not in %s and %s; create the proposal again on this machine, which generates the keys, or pass --signer-socket if a signer holds them", base.ErrInvalid, next.Number, rules.KeyNames(next.Vkeys), vaultdir.NextLogKey, vaultdir.NextCosignerKey)
	}
	return r, nil
}

// sequenceAuthority gives a new authority its place. From the checkpoint over its record on
// the new keys sign. Nothing of one that is refused is left behind.
func (c *committer) sequenceAuthority(g *group, r *Request) error {
	now, next := c.ledger.Tip.Authority, *r.authority
	if next.Number != now.Number+1 {
		return conflicting(record.KindAuthority, next.Number, now.Number, now.Seq)
	}
	doc := &record.Document{Kind: record.KindAuthority, Number: next.Number, Doc: record.IDOf(next.Text)}
	message := doc.SignedMessage(c.ledger.Genesis.Vault, now.Seq, now.Leaf)
	var err error
	if doc.Sigs, err = rules.Signatures(message, r.sigs, []*rules.Authority{now, &next}); err != nil {
		return err
	}
	if err := proof.Succeeds(c.ledger.OriginUnder(&next), &next.Authority, &now.Authority, message, doc.Sigs); err != nil {
		return rules.TooFew(err)
	}
	if c.vault.replica.shared != nil {
		if err := c.vault.replica.stageKeys(now, r.handover.Files); err != nil {
			return err
		}
	}
	start, mark, seq := len(g.lines), c.markOf(g), c.ledger.Tip.Next
	if err := c.add(g, doc); err != nil {
		c.backTo(g, mark)
		return err
	}
	old := *now
	old.Hands = rules.Hands{} // which sign nothing more
	next.Seq, next.Line, next.Leaf, next.Before = seq, bytes.Clone(g.lines[start:len(g.lines)-1]), g.leaves[len(g.leaves)-1], &old
	c.mention(g, vaultdir.ClassLog, block.Artifact{ID: doc.Doc, Bytes: next.Text}, 0)
	c.ledger.Tip.Authority = &next
	g.waiting = append(g.waiting, waiter{r: r, seq: seq, time: c.ledger.Tip.Time})
	g.ops++
	g.bytes += r.bytes
	return nil
}

// succeed puts a document into force for an adoption, unless one that was cut off has done so.
// Nothing was published since the vault was opened: the key that signs now is not that of the
// authority before.
func (c *committer) succeed(p *proof.Proposal) error {
	if now := c.ledger.Tip.Authority; now.Number == p.Number && bytes.Equal(now.Text, p.Text) {
		return nil
	}
	r, err := c.vault.EncodeProposal(p)
	if err != nil {
		return err
	}
	if r.authority == nil {
		return fmt.Errorf("%w: the proposal changes the %s, expected one that changes the authority", base.ErrInvalid, p.Kind)
	}
	g := c.NewGroup()
	if err := c.sequenceAuthority(g, r); err != nil {
		return err
	}
	if err := c.seal(g); err != nil {
		return err
	}
	return c.persist(g)
}

package vault

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/rules"
	"graven/internal/engine/signingkeys"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// A replica sends a document to the leader as one of these lines, followed by the proposal file. The second one
// says that the answer to an earlier attempt was lost, so the document may be in force already.
const (
	DocumentPrefix = "document"
	firstAttempt   = DocumentPrefix + "\n"
	laterAttempt   = DocumentPrefix + " again\n"
)

// enact puts a document into force through the leader, and waits until this replica has it.
func (rep *replication) enact(ctx context.Context, p *proof.Proposal) (*Receipt, error) {
	attempt := firstAttempt
	if rep.leads() {
		receipt, err := rep.enactAsLeader(ctx, p)
		if errors.Is(err, base.ErrUnknown) && ctx.Err() == nil {
			attempt = laterAttempt
		} else if !errors.Is(err, base.ErrNotLeader) {
			return receipt, err
		}
	} else if err := rep.admitProposal(p); err != nil {
		return nil, err
	}
	for {
		seq, err := rep.shared.Forward(ctx, append([]byte(attempt), p.Encode()...), nil, nil)
		switch {
		case err == nil:
			return rep.receiptOf(ctx, seq)
		case errors.Is(err, base.ErrUnknown) && ctx.Err() == nil:
			attempt = laterAttempt
		case attempt == laterAttempt && !errors.Is(err, base.ErrUnknown):
			return nil, fmt.Errorf("%w: the answer to the first attempt was lost, and the next one failed: %v", base.ErrUnknown, err)
		default:
			return nil, err
		}
	}
}

// enactForwarded is the leader's side of enact.
func (rep *replication) enactForwarded(ctx context.Context, text []byte) (seq uint64, err error) {
	_, file, _ := bytes.Cut(text, []byte{'\n'})
	p, err := proof.ParseProposal(file)
	if err != nil {
		return 0, fmt.Errorf("a document from another replica: %w: %w", base.ErrInvalid, err)
	}
	receipt, err := rep.enactAsLeader(ctx, p)
	if err == nil {
		return receipt.Seq, nil
	}
	if seq, ok := rep.ledger.View().InForce(p); ok && bytes.HasPrefix(text, []byte(laterAttempt)) {
		return seq, nil
	}
	return 0, err
}

func (rep *replication) enactAsLeader(ctx context.Context, p *proof.Proposal) (*Receipt, error) {
	r, err := rep.vault.EncodeProposal(p)
	if err != nil {
		return nil, err
	}
	if err := rep.admitProposal(p); err != nil {
		return nil, err
	}
	if r.handover.Files != nil { // the members may have changed since the proposal was made
		if err := rep.keyPeers().SpreadSigningKeys(ctx, p.Number, r.handover.Keys); err != nil {
			return nil, err
		}
	}
	if r.handover.AtSigner {
		if err := errors.Join(rep.vault.PrepareSigner(r.authority.Vkeys), rep.keyPeers().PrepareSigners(ctx, r.authority.Vkeys)); err != nil {
			return nil, err
		}
	}
	return rep.vault.committer.submit(ctx, r)
}

// keyPeers returns nil if the cluster cannot carry signing keys.
func (rep *replication) keyPeers() signingkeys.Peers {
	peers, _ := rep.shared.Shared.(signingkeys.Peers)
	return peers
}

// stageKeys writes the keys of the authority after now, before its record is filed. On a replica only the committer
// writes these files, so that a proposal that has lost cannot overwrite the keys of one that was decided.
func (rep *replication) stageKeys(now *rules.Authority, files signingkeys.Files) error {
	if now.Hands.Moves != nil { // its keys may still be in the same files
		if err := rep.vault.publisher.Settle(); err != nil {
			return err
		}
	}
	return files.Write(rep.ledger.Dir)
}

// followAuthority gets the keys of an authority that a decided group has put into the tip.
func (rep *replication) followAuthority(now *rules.Authority) error {
	next := *rep.ledger.Tip.Authority
	h, err := rep.handover(now, &next, true)
	if err == nil {
		err = rep.stageKeys(now, h.Files)
	}
	if err != nil {
		return fmt.Errorf("the signing keys of %s %d: %w", record.KindAuthority, next.Number, err)
	}
	old := *next.Before
	old.Hands = rules.Hands{}
	next.Hands, next.Before = h.Hands, &old
	rep.ledger.Tip.Authority = &next
	return nil
}

package graven

import (
	"context"
	"errors"
	"fmt"
	"time"

	"graven/merkle"
	"graven/proof"
	"graven/record"
)

// Witnesses is the document of a witness record, from where it is in force: who is asked to cosign
// checkpoints, and how many are enough. The vault asks nobody; package cosign does. It is shared,
// and nobody may change it.
type Witnesses struct {
	Document record.Witnesses
	Quorum   *proof.Policy // what the document's lines say; nil if it is of an unknown version
	Number   uint64        // 1 and on
	Seq      uint64        // its record; it is in force for the checkpoints over that

	text  []byte
	leaf  merkle.Hash // of its record
	named bool        // it names somebody
}

// Any reports whether anybody is to cosign. s may be nil.
func (s *Witnesses) Any() bool { return s != nil && s.named }

// Wait is how long a server's receipts wait for the quorum; 0: they do not. s may be nil.
func (s *Witnesses) Wait() time.Duration {
	if s == nil {
		return 0
	}
	return time.Duration(s.Document.Wait) * time.Millisecond
}

// Witnesses are those of the view's checkpoint; nil: the vault never had any.
func (w *View) Witnesses() *Witnesses { return w.witnesses }

// SetWitnesses puts a document into force in the place of the one with number after, 0 if there
// is none. It is signed, and fails, as [Vault.SetPolicy] does; where keys that are not here must
// sign, see [Vault.ProposeWitnesses]. In a cluster one that names anybody is [ErrInvalid].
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
		return nil, fmt.Errorf("%w: witnesses: %w", ErrInvalid, err)
	}
	now := v.ledger.docs.orGenesis(v.View().witnesses)
	if now.Number != after {
		return nil, conflicting(record.KindWitness, after+1, now.Number, now.Seq)
	}
	p := &proof.Proposal{Vault: v.ledger.genesis.Vault, Origin: v.ledger.genesis.Origin, Kind: record.KindWitness, Number: after + 1, After: now.Seq, Leaf: now.leaf, Text: text}
	if _, err := v.encodeWitnesses(p); err != nil {
		return nil, err
	}
	return p, nil
}

// orGenesis is what the next witness record follows.
func (d *documents) orGenesis(s *Witnesses) *Witnesses {
	if s == nil {
		return &Witnesses{leaf: d.founder.leaf}
	}
	return s
}

// parse fills in what a document says.
func (s *Witnesses) parse(text []byte) error {
	doc, err := record.ParseWitnesses(text)
	if err != nil {
		return err
	}
	if s.Quorum, err = proof.QuorumOf(doc); err != nil {
		return err
	}
	s.Document, s.named = *doc, len(s.Quorum.Witnesses()) > 0
	s.text, err = doc.Append(nil) // a copy that nobody else can change
	return err
}

// encodeWitnesses makes the request for proposed witnesses.
func (v *Vault) encodeWitnesses(p *proof.Proposal) (*request, error) {
	next := &Witnesses{Number: p.Number}
	if err := next.parse(p.Text); err != nil {
		return nil, fmt.Errorf("%w: %v", ErrInvalid, err)
	}
	if v.replica.shared != nil && next.Any() {
		return nil, fmt.Errorf("vault %q: %w: a cluster does not use witnesses, because its nodes cosign checkpoints; see graven cluster policy", v.ledger.name, ErrInvalid)
	}
	return &request{witnesses: next, sigs: p.Sigs, bytes: len(next.text), done: make(chan requestDone, 1)}, nil
}

// sequenceWitnesses gives new witnesses their place.
func (c *committer) sequenceWitnesses(g *group, r *request) (err error) {
	now, next := c.ledger.docs.orGenesis(c.ledger.tip.witnesses), *r.witnesses
	if next.Number != now.Number+1 {
		return conflicting(record.KindWitness, next.Number, now.Number, now.Seq)
	}
	doc := &record.Document{Kind: record.KindWitness, Number: next.Number, Doc: record.IDOf(next.text)}
	if next.Seq, next.leaf, err = c.sequenceDocument(g, r, doc, next.text, doc.SignedMessage(c.ledger.genesis.Vault, now.Seq, now.leaf)); err != nil {
		return err
	}
	c.ledger.tip.witnesses = &next
	return nil
}

// readWitnesses puts the document of a witness record into the tip. One that this program does
// not know makes the vault read-only.
func (docs *documents) readWitnesses(seq uint64, line []byte, d *record.Document) error {
	s := &Witnesses{Number: d.Number, Seq: seq, leaf: merkle.LeafHash(line)}
	docs.ledger.tip.witnesses = s
	text, err := docs.ledger.artifact(d.Doc)
	if err != nil {
		return fmt.Errorf("witnesses: %w", err)
	}
	if err := s.parse(text); errors.Is(err, record.ErrUnknownVersion) || errors.Is(err, proof.ErrUnknownVersion) {
		docs.ledger.lack("the vault's list of witnesses has a version that this program does not support")
	} else if err != nil {
		return fmt.Errorf("%w: record %d: witnesses %v: %w", ErrDamaged, seq, d.Doc, err)
	}
	return nil
}

// replayWitnesses applies a witness record.
func (docs *documents) replayWitnesses(seq uint64, line []byte, d *record.Document) error {
	now := docs.orGenesis(docs.ledger.tip.witnesses)
	if err := docs.readWitnesses(seq, line, d); err != nil {
		return err
	}
	return docs.authorized(seq, d, now.Number, d.SignedMessage(docs.ledger.genesis.Vault, now.Seq, now.leaf))
}

// recallEndorsed takes up, at an open, what witnesses have put under the published checkpoint.
// What is lost there, rotten or of an older size they are asked for again.
func (r *recovery) recallEndorsed(w *View) {
	if !w.witnessed() || !w.witnesses.Any() {
		return
	}
	note, _ := readNote(r.ledger.dir)
	if sigs := w.witnesses.Quorum.Cosignatures(w.head, note); len(sigs) > 0 {
		r.ledger.endorsed.Store(&endorsement{w.head, sigs})
	}
}

// witnessed reports whether it is witnesses whose signatures are, or were, brought to this vault.
func (w *View) witnessed() bool {
	return w.witnesses != nil && w.ledger.readOnly == "" && w.ledger.owner.Standalone()
}

// Under is the receipt with the checkpoint of a view of its vault that is not older than its own,
// such as one that witnesses have cosigned.
func (r *Receipt) Under(w *View) *Receipt {
	later := *r
	later.Size, later.Root, later.Commit, later.Checkpoint, later.view = w.head.Size, w.head.Root, w.commit, w.note, w
	return &later
}

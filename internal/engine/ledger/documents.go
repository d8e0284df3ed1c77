package ledger

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/rules"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/formatgate"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// firstAuthority is the authority that genesis names.
func (d *documents) firstAuthority() (*rules.Authority, error) {
	line, err := d.ledger.Journal.Line(0)
	if err != nil {
		return nil, d.ledger.Damaged(err)
	}
	a, err := d.readAuthority(d.ledger.Genesis.Authority, &rules.Authority{Line: bytes.Clone(line), Leaf: merkle.LeafHash(line)})
	if err == nil && a.Lacks != "" {
		a.Vkeys, err = vaultdir.LoadPublicKeys(d.ledger.Dir)
	}
	return a, err
}

// readAuthority reads the document of an authority. One that this program does not know
// makes the vault read-only.
func (d *documents) readAuthority(id record.ID, a *rules.Authority) (*rules.Authority, error) {
	text, err := d.ledger.Artifact(id)
	if err != nil {
		return nil, fmt.Errorf("authority: %w", err)
	}
	a.Text = text
	doc, err := record.ParseAuthority(text)
	if errors.Is(err, record.ErrUnknownVersion) {
		version := unknownVersion(record.KindAuthority, text)
		a.Lacks = "a newer release wrote the vault's authority as " + version
		d.ledger.Lack(version)
		if a.Before != nil {
			a.Vkeys = a.Before.Vkeys
		}
		return a, nil
	}
	if err != nil {
		return nil, fmt.Errorf("%w: authority %v: %w", base.ErrDamaged, id, err)
	}
	if len(proof.KeysOf(doc, record.RoleLog)) == 0 {
		return nil, fmt.Errorf("%w: authority %v lists no key for the log", base.ErrDamaged, id)
	}
	if a.Before == nil && doc.Predecessor != nil {
		return nil, fmt.Errorf("%w: the first authority, %v, names a predecessor", base.ErrDamaged, id)
	}
	a.Authority = *doc
	a.Vkeys = append(proof.KeysOf(doc, record.RoleLog), proof.KeysOf(doc, record.RoleCosigner)...)
	return a, nil
}

// replayAuthority applies the record of an authority.
func (docs *documents) replayAuthority(seq uint64, line []byte, d *record.Document, rootBefore func(uint64) merkle.Hash) error {
	now := docs.ledger.Tip.Authority
	next, err := docs.readAuthority(d.Doc, &rules.Authority{Number: d.Number, Seq: seq, Line: bytes.Clone(line), Leaf: merkle.LeafHash(line), Before: now})
	if err != nil {
		return err
	}
	docs.ledger.Tip.Authority = next
	if d.Number != now.Number+1 {
		return fmt.Errorf("%w: record %d: authority %d follows authority %d", base.ErrDamaged, seq, d.Number, now.Number)
	}
	if now.Lacks != "" || next.Lacks != "" {
		return nil // the vault is read-only, and nobody can say
	}
	message := d.SignedMessage(docs.ledger.Genesis.Vault, now.Seq, now.Leaf)
	origin, err := proof.OriginAfter(docs.ledger.OriginUnder(now), now.Predecessors(), &next.Authority, seq)
	if err == nil && rootBefore != nil {
		err = proof.CheckRecovered(&next.Authority, rootBefore(seq))
	}
	if err == nil {
		err = proof.Succeeds(origin, &next.Authority, &now.Authority, message, d.Sigs)
	}
	if err != nil {
		return fmt.Errorf("%w: record %d: authority %d: %w", base.ErrDamaged, seq, d.Number, err)
	}
	return nil
}

// authorityBefore puts the authority in force at the start into the tip, with all that
// came before it.
func (d *documents) authorityBefore() error {
	seqs, err := d.ledger.recordsOf(record.KindAuthority, int(^uint(0)>>1))
	if err != nil {
		return err
	}
	for _, seq := range slices.Backward(seqs) {
		rec, line, err := d.ledger.RecordAt(seq)
		if err != nil {
			return err
		}
		doc, ok := rec.Body.(*record.Document)
		if !ok {
			return notDocument(seq, rec.Kind, record.KindAuthority)
		}
		d.ledger.Tip.Authority, err = d.readAuthority(doc.Doc, &rules.Authority{Number: doc.Number, Seq: seq, Line: bytes.Clone(line), Leaf: merkle.LeafHash(line), Before: d.ledger.Tip.Authority})
		if err != nil {
			return err
		}
	}
	return nil
}

// documents reads the policies, authorities and lists of witnesses that a log names, and puts them into force at
// the ledger's tip.
type documents struct {
	ledger  *Ledger
	First   *rules.Policy    // fixed: the policy of genesis
	Founder *rules.Authority // fixed: the authority of genesis
}

// LoadDocuments reads the authority and the policy that genesis names; a replay
// applies those that followed.
func (d *documents) LoadDocuments() (err error) {
	if d.Founder, err = d.firstAuthority(); err != nil {
		return err
	}
	d.First, err = d.firstPolicy()
	return err
}

// SplitNote parts a published checkpoint into what the log's key alone has signed
// and the whole, nil if nobody else has.
func (l *Ledger) SplitNote(note []byte) (own, both []byte, err error) {
	key, err := vaultdir.ParseVKey(l.Tip.Authority.Vkeys[0])
	if err != nil {
		return nil, nil, err
	}
	if own, err = proof.SignedBy(note, key); err != nil {
		return nil, nil, err
	}
	if !bytes.Equal(own, note) {
		both = note
	}
	return own, both, nil
}

// Succeeds holds a policy against the one before it and against genesis.
func (d *documents) Succeeds(next, now *rules.Policy) error {
	for _, f := range now.Features {
		if !slices.Contains(next.Features, f) {
			return fmt.Errorf("feature %q is in force and cannot be removed", f)
		}
	}
	if now.Closed() && next.Successor != now.Successor {
		return fmt.Errorf("the vault was closed with the successor %q, and that cannot be changed", now.Successor)
	}
	if !slices.Contains(next.Classes, d.ledger.Genesis.Class) {
		return fmt.Errorf("the classes %q must include the default class %q", next.Classes, d.ledger.Genesis.Class)
	}
	return nil
}

// firstPolicy is the policy of genesis.
func (d *documents) firstPolicy() (*rules.Policy, error) {
	line, err := d.ledger.Journal.Line(0)
	if err != nil {
		return nil, d.ledger.Damaged(err)
	}
	return d.readPolicy(d.ledger.Genesis.Policy, &rules.Policy{Leaf: merkle.LeafHash(line)})
}

// readPolicy reads the document of a policy. One that this program does not know
// makes the vault read-only.
func (d *documents) readPolicy(id record.ID, p *rules.Policy) (*rules.Policy, error) {
	text, err := d.ledger.Artifact(id)
	if err != nil {
		return nil, fmt.Errorf("policy: %w", err)
	}
	p.Text = text
	doc, err := record.ParsePolicy(text)
	if errors.Is(err, record.ErrUnknownVersion) {
		p.Lacks = "the vault policy has a version that this program does not support"
		p.Newer = true
		d.ledger.Lack(unknownVersion(record.KindPolicy, text))
		return p, nil
	}
	if err != nil {
		return nil, fmt.Errorf("%w: policy %v: %w", base.ErrDamaged, id, err)
	}
	p.Policy = *doc
	_ = p.ParseKeys() // who has a key that is none cannot sign with it
	unknown := formatgate.Unknown(doc.Features)
	p.Newer = len(unknown) > 0
	d.ledger.Lack(unknown...)
	return p, nil
}

// replayPolicy applies the record of a policy.
func (docs *documents) replayPolicy(seq uint64, line []byte, d *record.Document) error {
	now := docs.ledger.Tip.Policy
	next, err := docs.readPolicy(d.Doc, &rules.Policy{Number: d.Number, Seq: seq, Leaf: merkle.LeafHash(line)})
	if err != nil {
		return err
	}
	docs.ledger.Tip.Policy = next
	if err := docs.authorized(seq, d, now.Number, d.SignedMessage(docs.ledger.Genesis.Vault, now.Seq, now.Leaf)); err != nil {
		return err
	}
	if now.Lacks != "" || next.Lacks != "" || docs.ledger.Tip.Authority.Lacks != "" {
		return nil
	}
	if err := docs.Succeeds(next, now); err != nil {
		return fmt.Errorf("%w: record %d: policy %d: %w", base.ErrDamaged, seq, d.Number, err)
	}
	if docs.ledger.Audit == nil {
		return nil
	}
	if end, err := docs.ledger.EndBefore(seq); err != nil {
		return err
	} else if end.Removed != 0 {
		return fmt.Errorf("%w: record %d: policy %d follows the removal in record %d", base.ErrDamaged, seq, d.Number, end.Removed)
	}
	return docs.BeginsRetention(seq, next, now, base.ErrDamaged)
}

// authorized says, in a replay, whether the record of a document follows the one with number
// after, and the authority in force has signed its message.
func (docs *documents) authorized(seq uint64, d *record.Document, after uint64, message []byte) error {
	switch {
	case d.Number != after+1:
		return fmt.Errorf("%w: record %d: %s %d follows %s %d", base.ErrDamaged, seq, d.Kind, d.Number, d.Kind, after)
	case docs.ledger.Tip.Authority.Lacks != "":
		return nil // no authority that this program knows: the vault is read-only, and nobody can say
	}
	if err := proof.VerifyDocument(&docs.ledger.Tip.Authority.Authority, message, d.Sigs); err != nil {
		return fmt.Errorf("%w: record %d: %s %d: %w", base.ErrDamaged, seq, d.Kind, d.Number, err)
	}
	return nil
}

// Witnesses are those of the view's checkpoint; nil: the vault never had any.
func (w *View) Witnesses() *rules.Witnesses { return w.witnesses }

// OrGenesis is what the next witness record follows.
func (d *documents) OrGenesis(s *rules.Witnesses) *rules.Witnesses {
	if s == nil {
		return rules.Witnesses{}.PlacedAt(0, d.Founder.Leaf)
	}
	return s
}

// readWitnesses puts the document of a witness record into the tip. One that this program does
// not know makes the vault read-only.
func (docs *documents) readWitnesses(seq uint64, line []byte, d *record.Document) error {
	s := rules.Witnesses{Number: d.Number}.PlacedAt(seq, merkle.LeafHash(line))
	docs.ledger.Tip.Witnesses = s
	text, err := docs.ledger.Artifact(d.Doc)
	if err != nil {
		return fmt.Errorf("witnesses: %w", err)
	}
	if err := s.Parse(text); errors.Is(err, record.ErrUnknownVersion) || errors.Is(err, proof.ErrUnknownVersion) {
		docs.ledger.Lack(unknownVersion(record.KindWitness, text))
	} else if err != nil {
		return fmt.Errorf("%w: record %d: witnesses %v: %w", base.ErrDamaged, seq, d.Doc, err)
	}
	return nil
}

// replayWitnesses applies a witness record.
func (docs *documents) replayWitnesses(seq uint64, line []byte, d *record.Document) error {
	now := docs.OrGenesis(docs.ledger.Tip.Witnesses)
	if err := docs.readWitnesses(seq, line, d); err != nil {
		return err
	}
	return docs.authorized(seq, d, now.Number, d.SignedMessage(docs.ledger.Genesis.Vault, now.Seq, now.Leaf()))
}

// Witnessed reports whether it is witnesses whose signatures are, or were, brought to this vault.
func (w *View) Witnessed() bool {
	return w.witnesses != nil && w.ledger.ReadOnly.Text == "" && (w.ledger.owner.Standalone() || w.ledger.owner.Replica() && w.witnesses.Any())
}

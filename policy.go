package graven

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"graven/internal/block"
	"graven/merkle"
	"graven/proof"
	"graven/record"
)

// policy is a policy document from where it is in force. It never changes.
type policy struct {
	record.Policy
	keys   map[string]proof.VKey // those of all actors, by their text
	text   []byte                // the document
	number uint64                // 0: that of genesis
	seq    uint64                // its record; it is in force for the records behind it
	leaf   merkle.Hash           // leaf hash of that record
	lacks  string                // why this program cannot apply it; empty if it can
}

// maxPolicy bounds a document in bytes: some two thousand actors with a key of each
// type.
const maxPolicy = 4 << 20

// Policy returns the document that is in force in the vault's newest state, and its
// number: 0 for that of genesis. The caller owns it.
func (v *Vault) Policy() (doc record.Policy, number uint64) {
	p := v.View().policy
	doc = p.Policy
	doc.Features, doc.Classes = slices.Clone(p.Features), slices.Clone(p.Classes)
	doc.Actors, doc.Once = slices.Clone(p.Actors), slices.Clone(p.Once)
	for i := range doc.Actors {
		doc.Actors[i].Keys = slices.Clone(doc.Actors[i].Keys)
	}
	return doc, p.number
}

// Reads is how reads are recorded by the policy that is in force: see [record.Policy.Reads]. purpose: who reads must say
// what for.
func (v *Vault) Reads() (how string, purpose bool) {
	p := v.View().policy
	return p.Reads, p.Purpose
}

// SetPolicy puts a policy into force behind its record, which the log's key signs
// as the vault's authority. It replaces the one with number after: if another one
// is in force, the error is a [*ConflictError]. Features can be added and never
// taken away. Where more keys must sign, or others, see [Vault.ProposePolicy].
func (v *Vault) SetPolicy(ctx context.Context, doc record.Policy, after uint64) (*Receipt, error) {
	if err := v.writable(); err != nil {
		return nil, err
	}
	r, err := v.encodePolicy(doc, after)
	if err != nil {
		return nil, err
	}
	return v.committer.submit(ctx, r)
}

// encodePolicy makes the request for a new policy.
func (v *Vault) encodePolicy(doc record.Policy, after uint64) (*request, error) {
	text, err := doc.Append(nil)
	if err != nil {
		return nil, fmt.Errorf("%w: policy: %w", ErrInvalid, err)
	}
	own, err := record.ParsePolicy(text) // a copy that nobody else can change
	if err != nil {
		return nil, fmt.Errorf("%w: policy: %w", ErrInvalid, err)
	}
	if len(text) > maxPolicy {
		return nil, &LimitError{Field: "policy", Value: uint64(len(text)), Limit: maxPolicy}
	}
	for _, f := range own.Features {
		if !knowsFeature(f) {
			return nil, fmt.Errorf("%w: policy: this program does not support feature %q, and a feature cannot be removed once it is enabled", ErrInvalid, f)
		}
	}
	next := &policy{Policy: *own, text: text, number: after + 1}
	if err := next.parseKeys(); err != nil {
		return nil, fmt.Errorf("%w: policy: %w", ErrInvalid, err)
	}
	return &request{policy: next, bytes: len(text), done: make(chan requestDone, 1)}, nil
}

// parseKeys reads the actors' keys. Its error is of the first that the record format
// lets pass and nobody can verify with; the others are there all the same.
func (p *policy) parseKeys() (err error) {
	p.keys = map[string]proof.VKey{}
	for i := range p.Actors {
		for _, text := range p.Actors[i].Keys {
			key, bad := proof.ParseVKey(text)
			if bad != nil && err == nil {
				err = fmt.Errorf("actor %q: %w", p.Actors[i].Actor, bad)
			}
			if bad == nil {
				p.keys[text] = key
			}
		}
	}
	return err
}

// sequencePolicy gives a new policy its place. Nothing of one that is refused is
// left behind.
func (c *committer) sequencePolicy(g *group, r *request) error {
	now, next := c.ledger.tip.policy, *r.policy
	if next.number != now.number+1 {
		return &ConflictError{Wanted: fmt.Sprintf("policy %d in force", next.number-1), Found: fmt.Sprintf("policy %d, set by record %d", now.number, now.seq)}
	}
	if err := c.ledger.docs.succeeds(&next, now); err != nil {
		return fmt.Errorf("%w: policy: %w", ErrInvalid, err)
	}
	doc := &record.Document{Kind: record.KindPolicy, Number: next.number, Doc: record.IDOf(next.text)}
	var err error
	if next.seq, next.leaf, err = c.sequenceDocument(g, r, doc, next.text, doc.SignedMessage(c.ledger.genesis.Vault, now.seq, now.leaf)); err != nil {
		return err
	}
	c.ledger.tip.policy = &next
	return nil
}

// sequenceDocument writes the record of a document whose message the authority in force signs,
// and returns its place and leaf hash. Nothing of one that is refused is left behind.
func (c *committer) sequenceDocument(g *group, r *request, doc *record.Document, text, message []byte) (seq uint64, leaf merkle.Hash, err error) {
	by := c.ledger.tip.authority
	if doc.Sigs, err = signatures(message, r.sigs, []*authority{by}); err != nil {
		return 0, leaf, err
	}
	if err := proof.VerifyDocument(&by.Authority, message, doc.Sigs); err != nil {
		return 0, leaf, tooFew(err)
	}
	mark, seq := c.markOf(g), c.ledger.tip.next
	if err := c.add(g, doc); err != nil {
		c.backTo(g, mark)
		return 0, leaf, err
	}
	leaf = g.leaves[len(g.leaves)-1]
	c.mention(g, classLog, block.Artifact{ID: doc.Doc, Bytes: text}, 0)
	g.waiting = append(g.waiting, waiter{r: r, seq: seq, time: c.ledger.tip.time})
	g.ops++
	g.bytes += r.bytes
	return seq, leaf, nil
}

// succeeds holds a policy against the one before it and against genesis.
func (d *documents) succeeds(next, now *policy) error {
	for _, f := range now.Features {
		if !slices.Contains(next.Features, f) {
			return fmt.Errorf("feature %q is in force and cannot be removed", f)
		}
	}
	if !slices.Contains(next.Classes, d.ledger.genesis.Class) {
		return fmt.Errorf("the classes %q must include the default class %q", next.Classes, d.ledger.genesis.Class)
	}
	return nil
}

// firstPolicy is the policy of genesis.
func (d *documents) firstPolicy() (*policy, error) {
	line, err := d.ledger.journal.Line(0)
	if err != nil {
		return nil, d.ledger.damaged(err)
	}
	return d.readPolicy(d.ledger.genesis.Policy, &policy{leaf: merkle.LeafHash(line)})
}

// readPolicy reads the document of a policy. One that this program does not know
// makes the vault read-only.
func (d *documents) readPolicy(id record.ID, p *policy) (*policy, error) {
	text, err := d.ledger.artifact(id)
	if err != nil {
		return nil, fmt.Errorf("policy: %w", err)
	}
	p.text = text
	doc, err := record.ParsePolicy(text)
	if errors.Is(err, record.ErrUnknownVersion) {
		p.lacks = "the vault policy has a version that this program does not support"
		d.ledger.lack(p.lacks)
		return p, nil
	}
	if err != nil {
		return nil, fmt.Errorf("%w: policy %v: %w", ErrDamaged, id, err)
	}
	p.Policy = *doc
	_ = p.parseKeys() // who has a key that is none cannot sign with it
	for _, f := range doc.Features {
		if !knowsFeature(f) {
			d.ledger.lack(fmt.Sprintf("the vault's ledger uses %s, which this program does not support", f))
		}
	}
	return p, nil
}

// lack makes the vault read-only, unless it is so for another reason already.
func (l *Ledger) lack(why string) {
	if l.readOnly == "" {
		l.readOnly = why + "; open the vault with a newer version"
	}
}

// replayPolicy applies the record of a policy.
func (docs *documents) replayPolicy(seq uint64, line []byte, d *record.Document) error {
	now := docs.ledger.tip.policy
	next, err := docs.readPolicy(d.Doc, &policy{number: d.Number, seq: seq, leaf: merkle.LeafHash(line)})
	if err != nil {
		return err
	}
	docs.ledger.tip.policy = next
	if err := docs.authorized(seq, d, now.number, d.SignedMessage(docs.ledger.genesis.Vault, now.seq, now.leaf)); err != nil {
		return err
	}
	if now.lacks != "" || next.lacks != "" || docs.ledger.tip.authority.lacks != "" {
		return nil
	}
	if err := docs.succeeds(next, now); err != nil {
		return fmt.Errorf("%w: record %d: policy %d: %w", ErrDamaged, seq, d.Number, err)
	}
	return nil
}

// authorized says, in a replay, whether the record of a document follows the one with number
// after, and the authority in force has signed its message.
func (docs *documents) authorized(seq uint64, d *record.Document, after uint64, message []byte) error {
	switch {
	case d.Number != after+1:
		return fmt.Errorf("%w: record %d: %s %d follows %s %d", ErrDamaged, seq, d.Kind, d.Number, d.Kind, after)
	case docs.ledger.tip.authority.lacks != "":
		return nil // no authority that this program knows: the vault is read-only, and nobody can say
	}
	if err := proof.VerifyDocument(&docs.ledger.tip.authority.Authority, message, d.Sigs); err != nil {
		return fmt.Errorf("%w: record %d: %s %d: %w", ErrDamaged, seq, d.Kind, d.Number, err)
	}
	return nil
}

// allows says whether a transaction with this actor, class (empty: the default),
// request, signature and ops may be written under the policy. It is asked by the caller
// of Commit, by the committer if the policy changed meanwhile, and by every check.
func (p *policy) allows(vault record.VaultID, actor, class string, req record.ID, sig *record.Sig, ops []record.Op) error {
	if class != "" && !slices.Contains(p.Classes, class) {
		return fmt.Errorf("%w: class %q: the vault policy allows only %q", ErrInvalid, class, p.Classes)
	}
	keys, known := p.Keys(actor)
	switch {
	case p.Reads != "" && actor == "" && sig == nil && isNotice(ops):
		return nil
	case !known && p.Refuse:
		return fmt.Errorf("%w: the vault policy does not allow actor %q to write; allowed actors: %s", ErrDenied, actor, p.names())
	case !known && sig != nil:
		return fmt.Errorf("%w: the vault policy has no key for actor %q, so the signature by %s cannot be verified", ErrDenied, actor, sig.Key)
	case !known:
		return nil
	case len(keys) == 0:
		return fmt.Errorf("%w: actor %q is retired and can no longer write", ErrDenied, actor)
	case sig == nil:
		return fmt.Errorf("%w: the vault policy requires actor %q to sign with %s", ErrDenied, actor, keyNames(keys))
	}
	for _, text := range keys {
		if record.KeyIDOf(text) != sig.Key {
			continue
		}
		key, usable := p.keys[text]
		if !usable {
			return fmt.Errorf("%w: actor %q: the key %s in the vault policy is not a usable verifier key", ErrDenied, actor, sig.Key)
		}
		if err := key.VerifyMessage(record.SigMessage(vault, req), *sig); err != nil {
			return fmt.Errorf("%w: actor %q: %w", ErrDenied, actor, err)
		}
		return nil
	}
	return fmt.Errorf("%w: actor %q has no key %s in the vault policy, which lists %s", ErrDenied, actor, sig.Key, keyNames(keys))
}

// notices are the keys of space 00 under which a server says of itself how it keeps a vault:
// what it knows of the read ledger, and how its process is kept apart. Whoever may write or
// not, a vault whose reads are recorded takes them: without them the loss of the read ledger
// would not show.
var notices = []string{"reads", "apart"}

func isNotice(ops []record.Op) bool {
	return len(ops) == 1 && ops[0].Kind == record.OpPut && ops[0].Space == record.SpaceSystem && slices.Contains(notices, string(ops[0].Key))
}

// allowsOnce says whether the policy lets ops write their keys: what begins with one of
// its write-once prefixes gets one version and no other. Without chain, which says what
// version each op makes, only what would be wrong of any is found: a caller asks so, the
// committer and every check know more.
func (p *policy) allowsOnce(ops []record.Op, chain []link) error {
	for i := range ops {
		op := &ops[i]
		if len(p.Once) == 0 || !op.Kind.WritesKey() {
			continue
		}
		prefix, once := p.WritesOnce(op.StoredKey())
		if once && op.Kind == record.OpDelete {
			return &OpError{i, fmt.Errorf("%w: key %s cannot be deleted: the vault policy makes keys with the prefix %q write-once", ErrDenied, keyText(op.Key), prefix)}
		}
		if once && chain != nil && chain[i].n > 1 {
			return &OpError{i, fmt.Errorf("%w: key %s was already written by record %d: the vault policy makes keys with the prefix %q write-once", ErrDenied, keyText(op.Key), chain[i].prev, prefix)}
		}
	}
	return nil
}

// names lists the known actors, for a message.
func (p *policy) names() string {
	const most = 8
	var names []string
	for i := range p.Actors {
		if i == most {
			names = append(names, "…")
			break
		}
		names = append(names, fmt.Sprintf("%q", p.Actors[i].Actor))
	}
	if len(names) == 0 {
		return "nobody"
	}
	return strings.Join(names, ", ")
}

func keyNames(keys []string) string {
	var names []string
	for _, k := range keys {
		names = append(names, record.KeyIDOf(k))
	}
	return strings.Join(names, " or ")
}

// lookAtPolicy says, at an open, what is wrong with the copy of the policy that the next
// settle writes anew. A crash may honestly leave an older one.
func (pub *publisher) lookAtPolicy(p *policy) {
	old, err := pub.ledger.dir.ReadFile(policyFile, maxSetAside)
	old, ended := bytes.CutSuffix(old, []byte("\n"))
	if p.number == pub.cached || err == nil && ended && bytes.Equal(old, p.text) {
		return
	}
	if _, clean := readClean(pub.ledger.dir); err == nil && ended && !clean {
		_, parses := record.ParsePolicy(old)
		_, known := pub.ledger.artifact(record.IDOf(old))
		if parses == nil && known == nil {
			return
		}
	}
	pub.ledger.made(policyFile, "the file did not match the policy in force")
}

// cachePolicy writes the copy of the document in force, which settle owns.
func (pub *publisher) cachePolicy(p *policy) error {
	if p.number == pub.cached {
		return nil
	}
	if err := pub.ledger.dir.Replace(policyFile, append(slices.Clone(p.text), '\n')); err != nil {
		return err
	}
	pub.cached = p.number
	return nil
}

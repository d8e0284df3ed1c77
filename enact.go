package graven

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"graven/internal/block"
	"graven/proof"
	"graven/record"
)

// AuthorityChange says how an authority is to differ from the one in force. The zero value
// changes nothing.
type AuthorityChange struct {
	// NewKeys: the log and its cosigner get new keys, which take the places of the old ones
	// in all their roles.
	NewKeys bool
	// LogKey and CosignerKey are verifier keys that take these places instead, if they are not
	// empty. Their signing keys are elsewhere: this is for a vault that has lost its own, see
	// AdoptOptions.Successor.
	LogKey, CosignerKey string
	// Add are verifier keys that sign the next documents, too.
	Add []string
	// Remove are those that do not any more: NAME+HHHHHHHH, or as a whole. The log's key goes
	// on signing checkpoints.
	Remove []string
	// Threshold is how many of them must sign; 0: as many as now.
	Threshold uint64
}

// Authority returns the document in force in the vault's newest state, which says whose
// signatures count, and its number: 0 for that of genesis. The caller owns it.
func (v *Vault) Authority() (doc record.Authority, number uint64) {
	a := v.View().authority
	return cloneAuthority(&a.Authority), a.number
}

func cloneAuthority(a *record.Authority) record.Authority {
	doc := *a
	doc.Keys = slices.Clone(a.Keys)
	for i := range doc.Keys {
		doc.Keys[i].Roles = slices.Clone(doc.Keys[i].Roles)
	}
	return doc
}

// Rotate gives the log and its cosigner new keys, in every place where the old ones stand.
// The checkpoint over the record that says so, and all later ones, are signed by the new
// key; the old signing keys are removed. Writers and readers go on meanwhile. Whoever knows
// the log by an older key is led on by [View.ProveHandover].
//
// A crash before that record is durable leaves the old keys in force, one after it the new
// ones. Where others must sign too, the error is [ErrDenied]: see [Vault.ProposeAuthority].
func (v *Vault) Rotate(ctx context.Context) (*Receipt, error) {
	v.keyring.changing.Lock()
	defer v.keyring.changing.Unlock()
	p, err := v.propose(AuthorityChange{NewKeys: true})
	if err != nil {
		return nil, err
	}
	return v.enact(ctx, p)
}

// ProposeAuthority prepares a change of the authority, for [Vault.Enact], when enough keys
// have signed it; those that are here do so then by themselves. New keys that it makes are
// durable when it returns, and take the place of those of an earlier proposal, which cannot
// be enacted any more.
func (v *Vault) ProposeAuthority(c AuthorityChange) (*proof.Proposal, error) {
	v.keyring.changing.Lock()
	defer v.keyring.changing.Unlock()
	return v.propose(c)
}

// ProposePolicy prepares a policy as SetPolicy takes it for [Vault.Enact].
func (v *Vault) ProposePolicy(doc record.Policy, after uint64) (*proof.Proposal, error) {
	if err := v.writable(); err != nil {
		return nil, err
	}
	r, err := v.encodePolicy(doc, after)
	if err != nil {
		return nil, err
	}
	now := v.View().policy
	if now.number != after {
		return nil, conflicting(record.KindPolicy, after+1, now.number, now.seq)
	}
	return &proof.Proposal{Vault: v.ledger.genesis.Vault, Origin: v.ledger.genesis.Origin, Kind: record.KindPolicy, Number: after + 1, After: now.seq, Leaf: now.leaf, Text: r.policy.text}, nil
}

func conflicting(kind string, number, now, seq uint64) error {
	return &ConflictError{Wanted: fmt.Sprintf("%s %d in force", kind, number-1), Found: fmt.Sprintf("%s %d, set by record %d", kind, now, seq)}
}

func (v *Vault) propose(c AuthorityChange) (*proof.Proposal, error) {
	if v.replica.shared != nil {
		return nil, errReplicated(v.ledger.name)
	}
	if _, is := v.View().authority.hands.signer.(*borrowed); is && (c.NewKeys || c.LogKey != "") {
		return nil, fmt.Errorf("vault %q: %w: a signer holds the signing keys and cannot rotate them; move the keys back into the store, rotate them there, and give the new keys to the signer", v.ledger.name, ErrInvalid)
	}
	if c.NewKeys {
		// Keys that came into force just now leave the files of new ones.
		if err := errors.Join(v.writable(), v.publisher.settle()); err != nil {
			return nil, err
		}
	}
	now := v.View().authority
	doc := cloneAuthority(&now.Authority)
	if err := amend(&doc, now, c); err != nil {
		return nil, fmt.Errorf("%w: %v", ErrInvalid, err)
	}
	if c.NewKeys {
		keys, err := proof.GenerateKeys(v.ledger.genesis.Origin, v.ledger.host.Rand)
		if err != nil {
			return nil, err
		}
		c.LogKey, c.CosignerKey = keys.Log.VKey, keys.Cosigner.VKey
		for name, text := range map[string]string{nextLogKey: keys.Log.SKey, nextCosignerKey: keys.Cosigner.SKey} {
			err := v.keyring.writeSigner(name, text)
			if errors.Is(err, fs.ErrPermission) {
				err = fmt.Errorf("%w: this process is not allowed to write key files; stop the server and run: graven --store … key rotate", err)
			}
			if err != nil {
				return nil, markFull(fmt.Errorf("vault %q: saving new signing keys: %w", v.ledger.name, err))
			}
		}
	}
	replaceKeys(&doc, c.LogKey, c.CosignerKey)
	slices.SortFunc(doc.Keys, func(x, y record.AuthorityKey) int { return strings.Compare(x.VKey, y.VKey) })
	if err := proof.CheckAuthority(v.ledger.genesis.Origin, &doc); err != nil {
		return nil, fmt.Errorf("%w: %v", ErrInvalid, err)
	}
	text, err := doc.Append(nil)
	if err != nil {
		return nil, fmt.Errorf("%w: authority: %w", ErrInvalid, err)
	}
	if bytes.Equal(text, now.text) {
		return nil, fmt.Errorf("%w: the change is identical to authority %d, which is already in force", ErrInvalid, now.number)
	}
	return &proof.Proposal{Vault: v.ledger.genesis.Vault, Origin: v.ledger.genesis.Origin, Kind: record.KindAuthority, Number: now.number + 1, After: now.seq, Leaf: now.leaf, Text: text}, nil
}

// writeSigner writes the file of a new signing key, for readSigner. It is durable then. It is
// encrypted if the log's key is.
func (k *keyring) writeSigner(name, text string) error {
	if old, err := k.ledger.dir.ReadFile(logKey, 8192); k.ledger.opts.SealKey == nil && (err != nil || isSealed(old)) {
		return errors.Join(err, fmt.Errorf("%w: %s is encrypted, and no passphrase was given to encrypt the new keys", ErrPassphrase, logKey))
	}
	file, err := k.ledger.opts.KeyFile(text)
	if err != nil {
		return err
	}
	return k.ledger.dir.Replace(name, file)
}

// errReplicated is the error of a change of keys in a cluster: the new signing keys would
// have to reach all replicas before the record that names them.
func errReplicated(name string) error {
	return fmt.Errorf("vault %q: %w: the keys of a replicated vault cannot be rotated, because the new signing keys would not reach the other replicas", name, ErrInvalid)
}

// amend adds and removes keys of authority.
func amend(doc *record.Authority, now *authority, c AuthorityChange) error {
	for _, vkey := range c.Add {
		i := slices.IndexFunc(doc.Keys, func(k record.AuthorityKey) bool { return k.VKey == vkey })
		if i < 0 {
			i, doc.Keys = len(doc.Keys), append(doc.Keys, record.AuthorityKey{VKey: vkey})
		}
		if k := &doc.Keys[i]; !k.Has(record.RoleAuthority) {
			k.Roles = append(k.Roles, record.RoleAuthority)
			slices.Sort(k.Roles)
		}
	}
	for _, key := range c.Remove {
		i := slices.IndexFunc(doc.Keys, func(k record.AuthorityKey) bool {
			return k.Has(record.RoleAuthority) && (k.VKey == key || record.KeyIDOf(k.VKey) == key)
		})
		if i < 0 {
			return fmt.Errorf("key %q is not among the authority keys of authority %d; expected a name and hash, NAME+HHHHHHHH, as listed by graven authority", key, now.number)
		}
		k := &doc.Keys[i]
		if k.Roles = slices.DeleteFunc(k.Roles, func(r string) bool { return r == record.RoleAuthority }); len(k.Roles) == 0 {
			doc.Keys = slices.Delete(doc.Keys, i, i+1)
		}
	}
	if c.Threshold > 0 {
		doc.Threshold = c.Threshold
	}
	return nil
}

// replaceKeys puts new keys, unless they are empty, in the places of the log's and the cosigner's.
func replaceKeys(doc *record.Authority, log, cosigner string) {
	for i := range doc.Keys {
		switch k := &doc.Keys[i]; {
		case k.Has(record.RoleLog) && log != "":
			k.VKey = log
		case k.Has(record.RoleCosigner) && cosigner != "":
			k.VKey, cosigner = cosigner, ""
		}
	}
	if cosigner != "" { // there was none
		doc.Keys = append(doc.Keys, record.AuthorityKey{Roles: []string{record.RoleCosigner}, VKey: cosigner})
	}
}

// Enact puts a proposed document into force. The vault's own keys, old and new, sign it
// here; if that and the signatures in the proposal are not enough, the error is [ErrDenied].
// If another document has come into force since it was proposed, it is a [*ConflictError].
// [ErrInvalid]: it is of another vault, or nobody here could sign checkpoints under it.
func (v *Vault) Enact(ctx context.Context, p *proof.Proposal) (*Receipt, error) {
	v.keyring.changing.Lock()
	defer v.keyring.changing.Unlock()
	return v.enact(ctx, p)
}

func (v *Vault) enact(ctx context.Context, p *proof.Proposal) (*Receipt, error) {
	if err := v.writable(); err != nil {
		return nil, err
	}
	r, err := v.encodeProposal(p)
	if err != nil {
		return nil, err
	}
	if r.authority == nil {
		return v.committer.submit(ctx, r)
	}
	// To the end: until then the new keys are not in their place, and nobody may make others.
	receipt, err := v.committer.submit(context.WithoutCancel(ctx), r)
	if err != nil {
		return nil, err
	}
	if err := v.publisher.settle(); err != nil {
		v.ledger.opts.Logger.Error("new keys are in force but not yet moved to their key files; will retry", "vault", v.ledger.name, "err", err)
	}
	return receipt, nil
}

// encodeProposal makes the request for a proposed document.
func (v *Vault) encodeProposal(p *proof.Proposal) (*request, error) {
	if p.Vault != v.ledger.genesis.Vault {
		return nil, fmt.Errorf("%w: the proposal is for vault %v, %s; this is vault %v, %s", ErrInvalid, p.Vault, p.Origin, v.ledger.genesis.Vault, v.ledger.genesis.Origin)
	}
	if p.Kind == record.KindWitness {
		return v.encodeWitnesses(p)
	}
	if p.Kind == record.KindPolicy {
		doc, err := record.ParsePolicy(p.Text)
		if err != nil {
			return nil, fmt.Errorf("%w: policy: %w", ErrInvalid, err)
		}
		r, err := v.encodePolicy(*doc, p.Number-1)
		if err == nil {
			r.sigs = p.Sigs
		}
		return r, err
	}
	if v.replica.shared != nil {
		return nil, errReplicated(v.ledger.name)
	}
	doc, err := record.ParseAuthority(p.Text)
	if err != nil {
		return nil, fmt.Errorf("%w: authority: %w", ErrInvalid, err)
	}
	if err := proof.CheckAuthority(v.ledger.genesis.Origin, doc); err != nil {
		return nil, fmt.Errorf("%w: %v", ErrInvalid, err)
	}
	next := &authority{Authority: *doc, text: bytes.Clone(p.Text), number: p.Number, vkeys: append(proof.KeysOf(doc, record.RoleLog), proof.KeysOf(doc, record.RoleCosigner)...)}
	if next.hands, err = v.keyring.handsFor(next, v.View().authority.hands); err != nil {
		return nil, err
	}
	if err := next.hands.fit(next); err != nil {
		return nil, fmt.Errorf("%w: this machine could not sign checkpoints under authority %d, because its signing keys %q are not in %s and %s; create the proposal again on this machine, which generates the keys", ErrInvalid, next.number, keyNames(next.vkeys), nextLogKey, nextCosignerKey)
	}
	return &request{authority: next, sigs: p.Sigs, bytes: len(next.text), done: make(chan requestDone, 1)}, nil
}

// sequenceAuthority gives a new authority its place. From the checkpoint over its record on
// the new keys sign. Nothing of one that is refused is left behind.
func (c *committer) sequenceAuthority(g *group, r *request) error {
	now, next := c.ledger.tip.authority, *r.authority
	if next.number != now.number+1 {
		return conflicting(record.KindAuthority, next.number, now.number, now.seq)
	}
	doc := &record.Document{Kind: record.KindAuthority, Number: next.number, Doc: record.IDOf(next.text)}
	message := doc.SignedMessage(c.ledger.genesis.Vault, now.seq, now.leaf)
	var err error
	if doc.Sigs, err = signatures(message, r.sigs, []*authority{now, &next}); err != nil {
		return err
	}
	if err := proof.Succeeds(c.ledger.genesis.Origin, &next.Authority, &now.Authority, message, doc.Sigs); err != nil {
		return tooFew(err)
	}
	start, mark, seq := len(g.lines), c.markOf(g), c.ledger.tip.next
	if err := c.add(g, doc); err != nil {
		c.backTo(g, mark)
		return err
	}
	old := *now
	old.hands = hands{} // which sign nothing more
	next.seq, next.line, next.leaf, next.before = seq, bytes.Clone(g.lines[start:len(g.lines)-1]), g.leaves[len(g.leaves)-1], &old
	c.mention(g, classLog, block.Artifact{ID: doc.Doc, Bytes: next.text}, 0)
	c.ledger.tip.authority = &next
	g.waiting = append(g.waiting, waiter{r: r, seq: seq, time: c.ledger.tip.time})
	g.ops++
	g.bytes += r.bytes
	return nil
}

// succeed puts a document into force for an adoption, unless one that was cut off has done so.
// Nothing was published since the vault was opened: the key that signs now is not that of the
// authority before.
func (c *committer) succeed(p *proof.Proposal) error {
	if now := c.ledger.tip.authority; now.number == p.Number && bytes.Equal(now.text, p.Text) {
		return nil
	}
	r, err := c.vault.encodeProposal(p)
	if err != nil {
		return err
	}
	if r.authority == nil {
		return fmt.Errorf("%w: the proposal changes the %s, expected one that changes the authority", ErrInvalid, p.Kind)
	}
	g := c.newGroup()
	if err := c.sequenceAuthority(g, r); err != nil {
		return err
	}
	if err := c.seal(g); err != nil {
		return err
	}
	return c.persist(g)
}

// signatures are those that were brought, each of which must be one of an authority key, and
// those of the log's keys that are here. The log's old key signs what takes its place
// whatever its roles are: those who know the log by it go by that.
func signatures(message []byte, brought []record.Sig, by []*authority) ([]record.Sig, error) {
	p := &proof.Proposal{}
	for _, sig := range brought {
		good := slices.ContainsFunc(by, func(a *authority) bool {
			return slices.ContainsFunc(a.Keys, func(k record.AuthorityKey) bool {
				key, err := proof.ParseVKey(k.VKey)
				return err == nil && key.VerifyMessage(message, sig) == nil
			})
		})
		if !good {
			return nil, fmt.Errorf("%w: the signature by %s is not from an authorized key, or was made for another document, another vault or another point in the vault's history", ErrDenied, sig.Key)
		}
		p.Add(sig)
	}
	for _, a := range by {
		if key, err := proof.ParseVKey(a.vkeys[0]); err == nil && slices.ContainsFunc(p.Sigs, func(s record.Sig) bool { return key.VerifyMessage(message, s) == nil }) {
			continue // a person has signed where the key is
		}
		sig, err := a.hands.author.Sign(message)
		if err != nil {
			return nil, err
		}
		p.Add(sig)
	}
	return p.Sigs, nil
}

// tooFew is the error of a document that too few keys have signed.
func tooFew(err error) error {
	if !errors.Is(err, proof.ErrSignature) {
		return fmt.Errorf("%w: %v", ErrInvalid, err)
	}
	return fmt.Errorf("%w: the vault's own keys are not enough: %v; write a proposal, have the other key holders sign it, and apply it", ErrDenied, err)
}

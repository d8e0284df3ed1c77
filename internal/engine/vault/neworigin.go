package vault

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/rules"
	"graven/internal/engine/signingkeys"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// NewOriginOptions describe the loss after which a vault continues under a new origin.
type NewOriginOptions struct {
	// Reason is published with the statement. It has 1 to [record.MaxLossReason] bytes.
	Reason string
	// Origin must never have been used, also not by another restore of the same backup. If it is empty, the vault's
	// first origin gets a random suffix.
	Origin string
	// Newest are signed checkpoints of the vault that others hold. The statement names the largest one as lost.
	Newest [][]byte
	// Keys are old signing keys that the vault lacks. They are not stored. Keys of other logs are ignored.
	Keys []string
	// LogKey and CosignerKey are the verifier keys of new keys that a signer holds. Their name is the new origin. If
	// LogKey is empty, keys are generated in the vault.
	LogKey, CosignerKey string
	// Propose returns the statement for other authority keys to sign, and leaves the vault read-only.
	Propose bool
	// Proposal is such a statement, signed. With it, all other fields but Keys are ignored.
	Proposal *proof.Proposal
}

// NewOriginReport describes a vault that continues under a new origin.
type NewOriginReport struct {
	Vault     string
	Proposal  *proof.Proposal  // the answer to Propose; then only Vault and Notes are also set
	Head      proof.Checkpoint // the first checkpoint of the new origin
	Epoch     uint64
	VKeys     []string // the new verifier keys, the log's first
	Loss      record.Predecessor
	Witnessed bool // the vault has witnesses, which need the new key
	Notes     []notice.Notice
}

// NewOrigin adopts a vault under a new origin. It signs no checkpoint of the old one.
//
// The steps are durable in this order: the new keys in the "next" key files; one group with the authority record and
// the commit of a new epoch; the keys in their places and the published checkpoint; the removal of the mark. After a
// crash before the group, the next call starts over. After a later one, it finds the group and finishes.
func NewOrigin(c Config, o NewOriginOptions) (*NewOriginReport, error) {
	a, err := originAdoption(&c, o)
	if err != nil {
		return nil, err
	}
	c.Options.Scripted = true
	v := newVault(c)
	v.recovery.adopting = a
	if err := v.open(true); err != nil {
		return nil, errors.Join(v.ledger.Damaged(err), v.closeRooms())
	}
	report := &NewOriginReport{Vault: c.Name}
	if err = v.Writable(); err == nil && v.recovery.leavingOrigin() {
		report.Proposal, err = v.recovery.leaveOrigin(o)
	}
	report.Notes = slices.DeleteFunc(v.ledger.Notes.All(), notice.NoCosigner.Is) // the old one is no longer needed
	if err != nil || report.Proposal != nil {
		return report, errors.Join(err, v.closeRooms())
	}
	v.start()
	w := v.View()
	report.Head, report.Epoch, report.Witnessed = w.Head(), w.Epoch(), w.Witnesses() != nil && w.Witnesses().Any()
	report.VKeys, report.Loss = slices.Clone(w.Authority().Vkeys), *w.Authority().Predecessor
	if err := errors.Join(v.publisher.Settle(), v.Close()); err != nil {
		return nil, err
	}
	return report, unmark(c.Dir)
}

// originAdoption reads the mark and the old signing keys. Those stay in memory, because they sign only once.
func originAdoption(c *Config, o NewOriginOptions) (a *adoption, err error) {
	if err := refuseMirror(c.Dir); err != nil {
		return nil, err
	}
	a = &adoption{newOrigin: true}
	if a.from, a.marked, err = vaultdir.ReadRestored(c.Dir); err != nil {
		return nil, err
	}
	var own []string
	for _, text := range o.Keys {
		if text, err = c.Options.ReadKey("the old signing key", []byte(text+"\n")); err != nil {
			return nil, err
		}
		rest, isKey := strings.CutPrefix(text, "PRIVATE+KEY+")
		if name, _, _ := strings.Cut(rest, "+"); !isKey || slices.Contains(vaultdir.Origins(c.Dir), name) {
			own = append(own, text)
		}
	}
	a.keys, err = OwnSigningKeys(c.Dir, AdoptOptions{Keys: own}, vaultdir.KeysSoFar(c.Dir)...)
	return a, err
}

// leavingOrigin reports whether the vault was opened to take a new origin, and its log does not have that record yet.
// No checkpoint is signed meanwhile. A signer that has seen the lost records would refuse to.
func (r *recovery) leavingOrigin() bool {
	a, tip := r.adopting, &r.ledger.Tip
	if a == nil || !a.newOrigin {
		return false
	}
	if a.marked {
		return tip.Authority.Predecessor == nil || tip.Authority.Seq < a.from
	}
	return tip.Authority.Predecessor == nil || tip.Next != tip.Authority.Seq+2
}

// absentKey takes the place of a log key that is lost, while other authority keys replace it.
type absentKey string

func (k absentKey) VKey() string { return string(k) }

func (absentKey) SignCheckpoint(proof.Checkpoint) ([]byte, error) {
	return nil, fmt.Errorf("%w: %w", base.ErrReadOnly, vaultdir.NoSigner)
}

// loadKeys finds the signing keys. Only a vault that takes a new origin opens without them.
func (r *recovery) loadKeys() error {
	err := r.vault.keyring.loadSigner()
	if r.adopting == nil || !r.adopting.newOrigin || !errors.Is(err, base.ErrReadOnly) {
		return err
	}
	if errors.Is(err, base.ErrPassphrase) && r.vault.keyring.author == nil { // a locked key is not a lost one
		return err
	}
	vkey, err := vaultdir.PublicKey(r.ledger.Dir, vaultdir.LogPub)
	r.vault.keyring.signer = absentKey(vkey)
	return err
}

// leaveOrigin commits the group that begins the new origin, or only returns its proposal.
func (r *recovery) leaveOrigin(o NewOriginOptions) (p *proof.Proposal, err error) {
	a, c, now := r.adopting, &r.vault.committer, r.ledger.Tip.Authority
	if now.Hands.Moves != nil { // an interrupted rotation has left the keys in force in the "next" files
		if err := r.vault.publisher.announce(now, nil); err != nil {
			return nil, err
		}
	}
	if p = o.Proposal; p == nil {
		if p, err = r.proposeOrigin(o); err != nil || o.Propose {
			return p, err
		}
	}
	if !a.marked {
		return nil, ErrNoAdoption
	}
	request, err := r.vault.EncodeProposal(p)
	if err != nil {
		return nil, err
	}
	if request.authority == nil || request.authority.Predecessor == nil {
		return nil, fmt.Errorf("%w: the proposal names no new origin; create one with %w", base.ErrInvalid, notice.Run("graven adopt --new-origin --propose FILE"))
	}
	g := c.NewGroup()
	if err := c.sequenceAuthority(g, request); err != nil {
		return nil, err
	}
	r.ledger.Tip.Epoch++
	if err := c.seal(g); err != nil {
		return nil, err
	}
	return nil, c.persist(g)
}

// proposeOrigin writes the statement, and makes new signing keys durable.
func (r *recovery) proposeOrigin(o NewOriginOptions) (*proof.Proposal, error) {
	a, l, now := r.adopting, r.ledger, r.ledger.Tip.Authority
	loss, err := r.lossOf(o)
	if err != nil {
		return nil, err
	}
	if !a.marked && loss.LostSize == 0 {
		return nil, ErrNoAdoption
	}
	if err := canSignOrigin(now, o); err != nil {
		return nil, err
	}
	keys, err := r.originKeys(o)
	if err != nil {
		return nil, err
	}
	doc := rules.CloneAuthority(&now.Authority)
	doc.Predecessor = loss
	if keys.Cosigner.VKey == "" { // the old one has the old name
		if len(now.Vkeys) > 1 {
			l.Note("the new origin will have no cosigner; to keep one, propose again with a second --new-key of type ml-dsa-44")
		}
		doc.Keys = slices.DeleteFunc(doc.Keys, func(k record.AuthorityKey) bool { return k.Has(record.RoleCosigner) })
	}
	rules.ReplaceKeys(&doc, keys.Log.VKey, keys.Cosigner.VKey)
	slices.SortFunc(doc.Keys, func(x, y record.AuthorityKey) int { return strings.Compare(x.VKey, y.VKey) })
	if err := r.vault.checkAuthority(&doc); err != nil {
		return nil, err
	}
	p := &proof.Proposal{Vault: l.Genesis.Vault, Origin: loss.Origin, Kind: record.KindAuthority, Number: now.Number + 1, After: now.Seq, Leaf: now.Leaf}
	if p.Text, err = doc.Append(nil); err != nil {
		return nil, err
	}
	if !a.marked { // the store is an older copy, which must not be written from now on
		if err := l.Dir.PublishBytes(vaultdir.RestoredFile, vaultdir.RestoredMark(loss.Size)); err != nil {
			return nil, err
		}
		a.from, a.marked = loss.Size, true
	}
	if keys.Log.SKey != "" {
		err = r.vault.keyring.keepNew(l.Context(), p.Number, keys)
	}
	return p, err
}

// canSignOrigin refuses a continuation that would lack signatures, before it replaces the keys of an earlier proposal.
func canSignOrigin(now *rules.Authority, o NewOriginOptions) error {
	propose := notice.Of("add --propose FILE, have the file signed with graven authority sign FILE --sign KEYFILE, and run ", notice.Run("graven adopt --new-origin --authority FILE"))
	signers := proof.KeysOf(&now.Authority, record.RoleAuthority)
	switch {
	case signingkeys.IsBorrowed(now.Hands.Signer) && (o.LogKey == "" || !o.Propose):
		return fmt.Errorf("%w: a signer holds the log's key; give the signer a key that is named after the new origin, and pass its verifier key with --new-key; also %w", base.ErrInvalid, propose)
	case o.Propose:
	case now.Hands.Author == nil:
		return fmt.Errorf("%w: the log's signing key, %s, is missing; pass it with --key FILE, or repeat the restore with --recovery-key, and with --key-backup if the keys are in another place; if it is elsewhere, or lost and the vault has other authority keys, %w", base.ErrReadOnly, vaultdir.LogKey, propose)
	case now.Threshold > 1 || !slices.Contains(signers, now.Vkeys[0]):
		return fmt.Errorf("%w: a new origin requires %d of the authority keys %s; %w", base.ErrDenied, now.Threshold, rules.IDsOf(signers), propose)
	}
	return nil
}

// originKeys returns the keys that the caller has named, or generates some. The default origin is random, because the
// same backup may be restored more than once.
func (r *recovery) originKeys(o NewOriginOptions) (keys proof.Keys, err error) {
	if o.LogKey != "" || o.CosignerKey != "" {
		if o.LogKey == "" || o.Origin != "" && !strings.HasPrefix(o.LogKey, o.Origin+"+") {
			return keys, fmt.Errorf("%w: the new keys must include an Ed25519 key whose name is the new origin", base.ErrInvalid)
		}
		keys.Log.VKey, keys.Cosigner.VKey = o.LogKey, o.CosignerKey
		return keys, nil
	}
	var suffix [8]byte
	if _, err := io.ReadFull(r.ledger.Host.Rand, suffix[:]); err != nil {
		return keys, err
	}
	first := r.ledger.Genesis.Origin
	origin := cmp.Or(o.Origin, fmt.Sprintf("%s/%x", strings.ToValidUTF8(first[:min(len(first), 200)], ""), suffix))
	if err := proof.ValidOrigin(origin); err != nil {
		return keys, fmt.Errorf("%w: %v", base.ErrInvalid, err)
	}
	return proof.GenerateKeys(origin, r.ledger.Host.Rand)
}

// lossOf compares the log with the checkpoints that the caller and the restore have found.
func (r *recovery) lossOf(o NewOriginOptions) (*record.Predecessor, error) {
	head := r.vault.View().Head()
	loss := &record.Predecessor{Origin: head.Origin, Size: head.Size, Root: head.Root, Reason: o.Reason}
	notes := slices.Clone(o.Newest)
	if note, err := vaultdir.ReadNewest(r.ledger.Dir); err != nil {
		return nil, err
	} else if note != nil {
		notes = append(notes, note)
	}
	for i, note := range notes {
		c, err := vaultdir.ClaimedHead(note)
		switch {
		case err != nil:
		case c.Origin == head.Origin:
			if err = r.checkNewest(c, note); c.Size > max(loss.Size, loss.LostSize) {
				loss.LostSize, loss.LostRoot = c.Size, c.Root
			}
		case proof.LossOf(r.ledger.Tip.Authority.Predecessors(), c.Origin) != nil:
		case i < len(o.Newest):
			err = fmt.Errorf("%w: it is for %q, but the vault has the origin %q", proof.ErrOrigin, c.Origin, head.Origin)
		case c.Origin == o.Origin || strings.HasPrefix(o.LogKey, c.Origin+"+"):
			err = fmt.Errorf("%w: an earlier recovery has used the origin %q already; choose another one", base.ErrInvalid, c.Origin)
		default:
			r.ledger.Note("an earlier recovery continued this vault as %q, up to size %d; those records are lost too", c.Origin, c.Size)
		}
		if err != nil {
			return nil, fmt.Errorf("the newest checkpoint: %w", err)
		}
	}
	return loss, nil
}

// checkNewest verifies a checkpoint of the vault's origin. One beyond the log may bear an unknown key.
func (r *recovery) checkNewest(c proof.Checkpoint, note []byte) error {
	n, _ := proof.ParseNote(note) // c was parsed from it
	known := false
	for a := r.ledger.Tip.Authority; a != nil; a = a.Before {
		key, err := vaultdir.ParseVKey(a.Vkeys[0])
		known = known || err == nil && slices.ContainsFunc(n.Sigs, func(s proof.NoteSignature) bool { return s.Name == key.Name() && s.ID == key.ID() })
	}
	beyond := c.Size > r.ledger.Tip.Next
	if beyond && !known {
		r.ledger.Note("the checkpoint of size %d could not be verified; its key may come from a rotation that was lost", c.Size)
		return nil
	}
	if _, err := r.vault.OpenCheckpoint(note); err != nil || beyond {
		return err
	}
	return r.hasRoot(c)
}

// hasRoot refuses a checkpoint within the log that is of another history.
func (r *recovery) hasRoot(newest proof.Checkpoint) error {
	root, err := merkle.RootFrom(newest.Size, r.ledger.NewestHashes())
	if err != nil {
		return r.ledger.Damaged(err)
	}
	if root != newest.Root {
		return fmt.Errorf("%w: at size %d the vault has root %v, but the newest checkpoint says %v; the log has forked into two signed histories; keep both", base.ErrDamaged, newest.Size, root, newest.Root)
	}
	return nil
}

// checkAuthority says whether a document can follow the one in force. Only [NewOrigin] may change the origin.
func (v *Vault) checkAuthority(doc *record.Authority) error {
	if a := v.recovery.adopting; doc.Predecessor != nil && (a == nil || !a.newOrigin) {
		return fmt.Errorf("%w: the proposal names a new origin; apply it to the restored vault with %w", base.ErrInvalid, notice.Run("graven adopt --new-origin --authority FILE"))
	}
	w := v.View()
	origin, err := proof.OriginAfter(v.Origin(), w.Authority().Predecessors(), doc, w.Size())
	if err == nil {
		err = cmp.Or(proof.CheckRecovered(doc, w.Head().Root), proof.CheckAuthority(origin, doc))
	}
	if err != nil {
		return fmt.Errorf("%w: %v", base.ErrInvalid, err)
	}
	return nil
}

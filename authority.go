package graven

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"graven/internal/fsx"
	"graven/merkle"
	"graven/proof"
	"graven/record"
)

// authority is an authority document from where it is in force, with what this machine
// has of its signing keys. It never changes. Who holds an older key of the log is led to
// the newest one by the records and documents themselves: docs/decisions/0024.
type authority struct {
	record.Authority
	text   []byte      // the document
	number uint64      // 0: that of genesis
	seq    uint64      // its record; it is in force for the records behind it, and for the checkpoint over them
	line   []byte      // that record
	leaf   merkle.Hash // leaf hash of it
	before *authority  // nil: this is that of genesis
	vkeys  []string    // the log's verifier key first, then the cosigner's
	lacks  string      // why this program cannot apply it; empty if it can
	hands  hands
}

// hands are signing keys. All are nil where nothing is signed.
type hands struct {
	signer   signer        // of checkpoints: the log's key
	author   messageSigner // the same key, for documents
	cosigner cosigner      // nil too if its key is not here
	// moves says of files of signing keys which one takes their place when the authority is
	// announced; "": none, they go. nil: all is in its place.
	moves map[string]string
}

// succession is how the log came to this authority.
func (a *authority) succession() (s proof.Succession) {
	for ; a != nil; a = a.before {
		s.Records, s.Documents = append(s.Records, a.line), append(s.Documents, a.text)
	}
	slices.Reverse(s.Records)
	slices.Reverse(s.Documents)
	return s
}

// logKey is the log's key now, for who gives one. Of an older one the succession must
// show what took its place.
func (a *authority) logKey(known string) (string, error) {
	if known == a.vkeys[0] {
		return known, nil
	}
	s, err := a.succession().Verify()
	if err != nil {
		return "", err
	}
	return s.LogKey(known)
}

// isKnownBy says whether this is the authority of the log that somebody knows by a key;
// empty: he takes any.
func (a *authority) isKnownBy(vkey string) error {
	if vkey = strings.TrimSpace(vkey); vkey == "" {
		return nil
	}
	_, err := a.logKey(vkey)
	if err != nil && a.number > 0 {
		return fmt.Errorf("%w: the log has the verifier key %s, expected %s or a successor of that key: %w", ErrOtherKey, a.vkeys[0], vkey, err)
	}
	if err != nil {
		return fmt.Errorf("%w: the log has the verifier key %s, expected %s", ErrOtherKey, a.vkeys[0], vkey)
	}
	return nil
}

// OpenCheckpoint opens a checkpoint that the log's key has signed, the one of now or one that
// it had before. What an old key has signed proves nothing by itself, since somebody may have
// stolen it: hold it against the log.
func (v *Vault) OpenCheckpoint(note []byte) (proof.Checkpoint, error) {
	var keys []proof.VKey
	for a := v.View().authority; a != nil; a = a.before {
		key, err := parseVKey(a.vkeys[0])
		if err != nil {
			return proof.Checkpoint{}, err
		}
		keys = append(keys, key)
	}
	return proof.OpenCheckpoint(note, keys...)
}

// firstAuthority is the authority that genesis names.
func (d *documents) firstAuthority() (*authority, error) {
	line, err := d.ledger.journal.Line(0)
	if err != nil {
		return nil, d.ledger.damaged(err)
	}
	a, err := d.readAuthority(d.ledger.genesis.Authority, &authority{line: bytes.Clone(line), leaf: merkle.LeafHash(line)})
	if err == nil && a.lacks != "" {
		a.vkeys, err = loadPublicKeys(d.ledger.dir)
	}
	return a, err
}

// readAuthority reads the document of an authority. One that this program does not know
// makes the vault read-only.
func (d *documents) readAuthority(id record.ID, a *authority) (*authority, error) {
	text, err := d.ledger.artifact(id)
	if err != nil {
		return nil, fmt.Errorf("authority: %w", err)
	}
	a.text = text
	doc, err := record.ParseAuthority(text)
	if errors.Is(err, record.ErrUnknownVersion) {
		a.lacks = "the vault's authority has a version that this program does not support"
		d.ledger.lack(a.lacks)
		if a.before != nil {
			a.vkeys = a.before.vkeys
		}
		return a, nil
	}
	if err != nil {
		return nil, fmt.Errorf("%w: authority %v: %w", ErrDamaged, id, err)
	}
	if len(proof.KeysOf(doc, record.RoleLog)) == 0 {
		return nil, fmt.Errorf("%w: authority %v lists no key for the log", ErrDamaged, id)
	}
	a.Authority = *doc
	a.vkeys = append(proof.KeysOf(doc, record.RoleLog), proof.KeysOf(doc, record.RoleCosigner)...)
	return a, nil
}

// replayAuthority applies the record of an authority.
func (docs *documents) replayAuthority(seq uint64, line []byte, d *record.Document) error {
	now := docs.ledger.tip.authority
	next, err := docs.readAuthority(d.Doc, &authority{number: d.Number, seq: seq, line: bytes.Clone(line), leaf: merkle.LeafHash(line), before: now})
	if err != nil {
		return err
	}
	docs.ledger.tip.authority = next
	if d.Number != now.number+1 {
		return fmt.Errorf("%w: record %d: authority %d follows authority %d", ErrDamaged, seq, d.Number, now.number)
	}
	if now.lacks != "" || next.lacks != "" {
		return nil // the vault is read-only, and nobody can say
	}
	message := d.SignedMessage(docs.ledger.genesis.Vault, now.seq, now.leaf)
	if err := proof.Succeeds(docs.ledger.genesis.Origin, &next.Authority, &now.Authority, message, d.Sigs); err != nil {
		return fmt.Errorf("%w: record %d: authority %d: %w", ErrDamaged, seq, d.Number, err)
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
		rec, line, err := d.ledger.recordAt(seq)
		if err != nil {
			return err
		}
		doc, ok := rec.Body.(*record.Document)
		if !ok {
			return notDocument(seq, rec.Kind, record.KindAuthority)
		}
		d.ledger.tip.authority, err = d.readAuthority(doc.Doc, &authority{number: doc.Number, seq: seq, line: bytes.Clone(line), leaf: merkle.LeafHash(line), before: d.ledger.tip.authority})
		if err != nil {
			return err
		}
	}
	return nil
}

// TakeKeys gives the authority in force, once the log is replayed, the signing keys that
// are here.
func (r *recovery) TakeKeys() (err error) {
	if r.vault.keyring.signer == nil {
		return nil
	}
	a := *r.ledger.tip.authority
	a.hands = hands{signer: r.vault.keyring.signer, author: r.vault.keyring.author, cosigner: r.vault.keyring.cosigner}
	r.ledger.tip.authority = &a
	if a.lacks != "" || r.adopting != nil && r.adopting.next != nil { // whose keys these are: see succeed
		return nil
	}
	if a.number > 0 { // a crash may have left new keys beside the old ones
		if a.hands, err = r.vault.keyring.handsFor(&a, a.hands); err != nil {
			return err
		}
	}
	return a.hands.fit(&a)
}

// handsFor finds the signing keys of an authority: those that are in use already, and new
// ones that wait for it.
func (k *keyring) handsFor(a *authority, used hands) (hands, error) {
	h, moves := used, map[string]string{}
	h.moves = nil
	if used.signer.VKey() != a.vkeys[0] {
		skey, err := k.readSigner(nextLogKey)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return h, err
		}
		if s, err := proof.NewSigner(skey); err == nil && s.VKey() == a.vkeys[0] {
			h.signer = s
			if h.author, err = proof.NewMessageSigner(skey); err != nil {
				return h, err
			}
			moves[logKey] = nextLogKey
		}
	}
	switch {
	case len(a.vkeys) == 1:
		if used.cosigner != nil {
			h.cosigner = nil
			moves[cosignerKey] = ""
		}
	case used.cosigner == nil || used.cosigner.VKey() != a.vkeys[1]:
		skey, err := k.readSigner(nextCosignerKey)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return h, err
		}
		if c, err := newCosigner(skey); err == nil && c.VKey() == a.vkeys[1] {
			h.cosigner = c
			moves[cosignerKey] = nextCosignerKey
		}
	}
	if len(moves) > 0 {
		h.moves = moves
	}
	return h, nil
}

// idsOf are the short names of verifier keys, one of which alone may have two thousand bytes.
func idsOf(vkeys []string) string {
	ids := make([]string, len(vkeys))
	for i, k := range vkeys {
		ids[i] = record.KeyIDOf(k)
	}
	return strings.Join(ids, ", ")
}

// fit says whether the keys are those of an authority.
func (h *hands) fit(a *authority) error {
	if len(a.vkeys) == 0 || h.signer.VKey() != a.vkeys[0] {
		return fmt.Errorf("%w: %s holds the key %s, but the authority lists %s; restore the correct key file", ErrInvalid, logKey, record.KeyIDOf(h.signer.VKey()), idsOf(a.vkeys))
	}
	if h.cosigner != nil && !slices.Contains(a.vkeys[1:], h.cosigner.VKey()) {
		return fmt.Errorf("%w: %s holds a key that the authority does not list; restore the correct key file", ErrInvalid, cosignerKey)
	}
	return nil
}

// copies are what meta has of an authority: the document, and how the log came to it, which
// a vault that still has its first one goes without.
func (a *authority) copies() map[string][]byte {
	files := map[string][]byte{authorityFile: append(slices.Clone(a.text), '\n')}
	if a.number > 0 {
		files[successionFile] = a.succession().Append(nil)
	}
	return files
}

// succeeded reads how a vault's log came to its authority, from the copy in its folder, and
// holds that against its first record. It is nil where there is none, or none that counts.
func succeeded(dir fsx.Dir, g *record.Genesis) *proof.Succeeded {
	text, err := dir.ReadFile(successionFile, maxSetAside)
	if err != nil {
		return nil
	}
	s, err := proof.ParseSuccession(text)
	if err != nil {
		return nil
	}
	known, err := s.Verify()
	if err != nil || known.Genesis.Vault != g.Vault || known.Genesis.Authority != g.Authority {
		return nil
	}
	return known
}

// announce replaces the published checkpoint, if there is another one, and brings the files
// of keys and authority in step with it. A crash between any two lines, and a reader in
// another process, finds a key that fits to the checkpoint: first it is said which one
// comes, then it signs, then the old one goes.
func (p *publisher) announce(a *authority, note []byte) error {
	changed := a.number != p.handed
	if changed {
		for name, text := range a.copies() {
			if err := replaceIfOther(p.ledger.dir, name, text); err != nil {
				return err
			}
		}
		for name, from := range a.hands.moves {
			var text []byte // as it is: who reads it may have to open it first
			if from != "" {
				var err error
				if text, err = p.ledger.dir.ReadFile(from, 64<<10); err != nil {
					return err
				}
			}
			if err := replaceIfOther(p.ledger.dir, name, text); err != nil {
				return err
			}
		}
	}
	if note != nil {
		if err := p.ledger.dir.Replace("checkpoint", note); err != nil {
			return err
		}
	}
	if !changed {
		return nil
	}
	if a.hands.moves != nil || !p.vault.following && !a.isAnnounced(p.ledger.dir) { // or a crash came before this line
		if err := dropNextKeys(p.ledger.dir); err != nil {
			return err
		}
	}
	for i, name := range []string{logPub, cosignerPub} {
		var text []byte
		if i < len(a.vkeys) {
			text = []byte(a.vkeys[i] + "\n")
		}
		if err := replaceIfOther(p.ledger.dir, name, text); err != nil {
			return err
		}
	}
	p.handed = a.number
	return nil
}

// dropNextKeys removes the files of new signing keys that are in their place. Before that the disk
// must have them there, also where a process that was killed has put them; and behind it no power
// cut may bring the files back: who moves the keys elsewhere would leave a copy.
func dropNextKeys(dir fsx.Dir) error {
	syncFolder := func() error {
		if err := dir.Sync(logKey); !errors.Is(err, fs.ErrNotExist) { // or a signer has it
			return err
		}
		return nil
	}
	if err := syncFolder(); err != nil {
		return err
	}
	if err := errors.Join(dir.Discard(nextLogKey), dir.Discard(nextCosignerKey)); err != nil {
		return err
	}
	return syncFolder()
}

// isAnnounced reports whether a vault's folder has the verifier keys of this authority, the last
// files that announce changes: then the signing keys there are not those before it.
func (a *authority) isAnnounced(dir fsx.Dir) bool {
	for i, name := range []string{logPub, cosignerPub}[:min(2, len(a.vkeys))] {
		if key, err := publicKey(dir, name); err != nil || key != a.vkeys[i] {
			return false
		}
	}
	return true
}

// replaceIfOther replaces a file, unless it is as it should be; nil: it goes.
func replaceIfOther(dir fsx.Dir, name string, text []byte) error {
	if text == nil {
		return dir.Discard(name)
	}
	if old, err := dir.ReadFile(name, maxSetAside); err == nil && bytes.Equal(old, text) {
		return nil
	}
	return dir.Replace(name, text)
}

// ProveHandover makes the proof of the key that the log has now, for those who know it by
// an older one: see [proof.Verifier.Follow].
func (w *View) ProveHandover() ([]byte, error) {
	if w.authority.lacks != "" {
		return nil, fmt.Errorf("%w: %s", ErrUnsupported, w.authority.lacks)
	}
	p := proof.HandoverProof{Succession: w.authority.succession(), Checkpoint: w.note}
	var seqs []uint64
	for a := w.authority; a != nil; a = a.before {
		seqs = append(seqs, a.seq)
	}
	var err error
	if p.Path, err = w.withoutTime().together(seqs...); err != nil {
		return nil, err
	}
	return p.Encode(), nil
}

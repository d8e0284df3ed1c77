package vault

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/retain"
)

// secret is how a [Content] is to be encrypted, or was encrypted while it was staged.
type secret struct {
	class, subject string // as the caller asked; empty: those of the transaction
	asked          bool   // the caller has asked for encryption

	// pseudonym and source are those of the version that the value repeats. source is nil if that is in clear text.
	pseudonym string
	source    *retain.DataKey

	key       *encryption.KeyID // of a staged value, whose Content describes the ciphertext
	valueKey  *encryption.ValueKey
	plainID   record.ID
	plainSize uint64
	// plainChunks is set while the encryption is provisional. The value then looks as it would in clear text.
	plainChunks *record.ID
}

// Encrypted returns the value with a class and a data subject of its own. Empty ones are those of the transaction.
func (c Content) Encrypted(class, subject string) Content {
	s := *cmp.Or(c.secret, &secret{})
	s.class, s.subject, s.asked = class, subject, true
	c.secret = &s
	return c
}

// Key returns the key with which the value was encrypted while it was staged, or nil.
func (c Content) Key() *encryption.ValueKey {
	if !c.mustEncrypt() || c.provisional() {
		return nil
	}
	return c.secret.valueKey
}

func (c *Content) provisional() bool { return c.secret != nil && c.secret.plainChunks != nil }

// mustEncrypt reports whether the caller has asked for encryption, or has staged the value for an encrypted class.
func (c *Content) mustEncrypt() bool { return c.secret != nil && (c.secret.asked || !c.provisional()) }

func (c *Content) stagedKey() *encryption.KeyID {
	if c.secret == nil {
		return nil
	}
	return c.secret.key
}

// commitEncrypted is Commit for a vault with retention.
func (v *Vault) commitEncrypted(ctx context.Context, tx *Tx) (receipt *Receipt, err error) {
	for range 3 { // the data key may be shredded, or a class, a binding or a previous version change, while the transaction waits
		e := &encrypter{vault: v, plain: tx, tx: tx}
		receipt, err = e.commit(ctx)
		if b, is := errors.AsType[*retain.Breach](err); !is || !b.Stale || tx.retention || v.catchUpWithLeader(ctx) != nil {
			break
		}
	}
	return receipt, err
}

// encrypter makes the transaction that is stored from the one that the caller gave, which it leaves unchanged.
type encrypter struct {
	vault      *Vault
	classes    retain.Classes
	plain, tx  *Tx // the same until something is changed
	filings    []filing
	pseudonyms map[string]string
	used       map[encryption.KeyID]retain.DataKey // the data keys of tx; nil if it has a single op
	staged     []Content                           // values that became too large for the transaction, or were staged again
	replaced   []Content                           // the originals of the latter
}

func (e *encrypter) commit(ctx context.Context) (receipt *Receipt, err error) {
	w := e.vault.View()
	facts, err := w.Retention()
	if err != nil {
		return nil, err
	}
	e.classes = facts.Classes
	refusal := e.run(ctx)
	if err = refusal; err == nil {
		receipt, err = e.vault.commit(ctx, e.tx, e.inheritance(w.Size()))
	}
	for _, c := range e.staged {
		c.Discard() // a transaction that is durable, or on its way, keeps it
	}
	if rewritten := e.tx != e.plain || !e.classes.IsZero(); rewritten && e.plain.ID != "" && (refusal != nil || errors.Is(err, base.ErrConflict)) {
		receipt, err = e.answerRetry(ctx, err)
	}
	if err != nil {
		return nil, err
	}
	for _, c := range e.replaced {
		c.Discard()
	}
	if facts, err := e.vault.View().Retention(); err == nil {
		e.classes = facts.Classes // they now know the tables that the transaction has created
	}
	receipt.Warnings = e.warnings()
	return receipt, nil
}

func (e *encrypter) run(ctx context.Context) (err error) {
	if e.filings, err = e.vault.currentFilings(ctx, e.classes, e.plain); err != nil {
		return err
	}
	implied, err := impliedClass(e.classes, e.plain, e.filings, e.vault.ledger.ClassName(e.plain.Class))
	if err != nil {
		return err
	}
	if class := cmp.Or(implied, boundClass(e.classes, e.plain, e.filings)); class != "" && (implied != "" || e.vault.knowsClass(class) == nil) {
		e.edit().Class = class
	}
	for i, f := range e.filings {
		c := e.plain.contents[i]
		switch encrypts := e.classes.Encrypts(f.class); {
		case c.bytes == nil && c.upload == nil:
		case retain.IsShared(&e.plain.ops[i]) && encrypts:
			err = e.encryptShared(ctx, i, f)
		case retain.IsShared(&e.plain.ops[i]):
			err = errNotEncrypted(f.class)
		case encrypts && c.upload != nil && c.stagedKey() == nil:
			err = fmt.Errorf("%w: the value was staged in clear text, but class %q is encrypted; stage it again for that class", base.ErrInvalid, f.class)
		case encrypts:
			if err = e.place(ctx, i, false); err == nil {
				err = e.encrypt(ctx, i, f)
			}
		case f.bound && c.Key() != nil:
			err = fmt.Errorf("%w: the value was staged encrypted, but is bound to class %q, which is not; name that class", base.ErrInvalid, f.class)
		case c.mustEncrypt() || f.subject != "":
			if err := e.vault.knowsClass(f.class); err != nil && e.classes.Get(f.class) == nil {
				return err
			}
			err = errNotEncrypted(f.class)
		default:
			err = e.place(ctx, i, c.provisional())
		}
		if err != nil {
			return &base.OpError{Op: i, Err: err}
		}
	}
	for _, c := range e.plain.contents { // the committer refuses a shredded data key, so no copy escapes a shred that overtakes it
		if c.secret != nil && c.secret.source != nil && !slices.Contains(e.tx.dataKeys, *c.secret.source) {
			e.edit().dataKeys = append(e.tx.dataKeys, *c.secret.source)
		}
	}
	return nil
}

// edit returns the transaction that is stored, as a copy that can be changed.
func (e *encrypter) edit() *Tx {
	if e.tx == e.plain {
		tx := *e.plain
		tx.ops, tx.contents = slices.Clone(tx.ops), slices.Clone(tx.contents)
		if e.tx = &tx; len(tx.ops) > 1 {
			e.used = map[encryption.KeyID]retain.DataKey{}
		}
	}
	return e.tx
}

// place stages a large value again if it must be decrypted, has a temporary key, or is bound and in a block of another class
// than the record has.
func (e *encrypter) place(ctx context.Context, i int, decrypt bool) error {
	c, class := e.plain.contents[i], e.vault.ledger.ClassName(e.tx.Class)
	if !decrypt && !c.hasTemporaryKey() && (c.upload == nil || c.upload.Class == class || !e.filings[i].bound) {
		return nil
	}
	again, err := e.vault.restage(ctx, c, class, decrypt)
	if err == nil {
		e.edit().contents[i] = again // the op describes it already
		e.staged, e.replaced = append(e.staged, again), append(e.replaced, c)
	}
	return err
}

// encrypt replaces the value of an op with its ciphertext. lines are the data keys of a shared batch's events.
func (e *encrypter) encrypt(ctx context.Context, i int, f filing, lines ...*encryption.DataKey) (err error) {
	b := retain.DataKey{Class: f.class}
	if b.Pseudonym, err = e.pseudonym(f); err != nil {
		return err
	}
	c, l := e.edit().contents[i], e.vault.ledger
	if id := c.stagedKey(); id != nil {
		b.ID, c.secret = *id, nil // from here on it describes the ciphertext
	} else {
		data, err := l.DataKeys.For(ctx, e.classes.Get(f.class), b.Pseudonym, &e.tx.ops[i])
		if err != nil {
			return err
		}
		key, err := data.NewValueKey(l.Host.Rand)
		if err != nil {
			return err
		}
		key = key.WithLines(lines)
		stored := key.Encrypt(c.bytes)
		if b.ID = data.ID; uint64(len(stored)) <= l.Genesis.ValueLimit {
			c = Bytes(stored)
		} else if c, err = e.vault.stage(ctx, bytes.NewReader(stored), l.ClassName(e.tx.Class)); err != nil {
			return err
		} else {
			e.staged = append(e.staged, c)
		}
	}
	op := &e.tx.ops[i]
	*op, e.tx.contents[i] = ValueOp(*op, c), c
	op.Enc = b.ID.Name()
	other, used := e.used[b.ID]
	if used && other != b {
		return fmt.Errorf("%w: one staged value cannot belong to two data subjects; stage it once for each", base.ErrInvalid)
	}
	if !used {
		e.tx.dataKeys = append(e.tx.dataKeys, b)
	}
	if e.used != nil {
		e.used[b.ID] = b
	}
	return nil
}

func (e *encrypter) pseudonym(f filing) (p string, err error) {
	subject := f.subject
	if subject == "" {
		return cmp.Or(f.pseudonym, retain.NoSubject), nil
	}
	if p, known := e.pseudonyms[subject]; known {
		return p, nil
	}
	if p, err = e.vault.ledger.DataKeys.Pseudonym(subject); err != nil {
		return "", err
	}
	if e.pseudonyms == nil {
		e.pseudonyms = map[string]string{}
	}
	e.pseudonyms[subject] = p
	return p, nil
}

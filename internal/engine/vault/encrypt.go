package vault

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/format/retain"
	"graven/internal/storage/block"
	"graven/record"
	"graven/record/encryption"
)

// secret is how a [Content] is to be encrypted, or was encrypted while it was staged.
type secret struct {
	class, subject string // as the caller asked; empty: those of the transaction

	key       *encryption.KeyID // of a staged value, whose Content describes the ciphertext
	valueKey  *encryption.ValueKey
	plainID   record.ID
	plainSize uint64
}

// Encrypted returns the value with a class and a data subject of its own. Empty ones are those of the transaction.
func (c Content) Encrypted(class, subject string) Content {
	s := *cmp.Or(c.secret, &secret{})
	s.class, s.subject = class, subject
	c.secret = &s
	return c
}

// Key returns the key with which the value was encrypted while it was staged, or nil.
func (c Content) Key() *encryption.ValueKey { return cmp.Or(c.secret, &secret{}).valueKey }

func (c *Content) stagedKey() *encryption.KeyID {
	if c.secret == nil {
		return nil
	}
	return c.secret.key
}

// CheckFiling refuses the class or the data subject of a transaction if its commit would, and reports whether the
// class is encrypted. It ignores the ops, so it can be called before a value is staged.
func (v *Vault) CheckFiling(tx *Tx) (encrypted bool, err error) {
	facts, err := v.View().Retention()
	if err != nil {
		return false, err
	}
	name := v.ledger.ClassName(tx.Class)
	class := facts.Get(name)
	encrypted = class != nil && class.Encrypt
	switch err = v.knowsClass(name); {
	case err != nil:
	case tx.DataSubject != "" && !encrypted:
		return false, errNotEncrypted(name)
	case class != nil && class.Closed:
		err = fmt.Errorf("%w: class %q is closed, and takes no more values", base.ErrDenied, name)
	}
	if err != nil && tx.ID != "" {
		if _, retry, err := v.Used(tx.Actor, tx.ID); retry || err != nil { // the class may have been open at the first attempt
			return encrypted, err
		}
	}
	return encrypted, err
}

func (v *Vault) knowsClass(name string) error {
	if allowed := v.View().Policy().Classes; name != v.ledger.Genesis.Class && !slices.Contains(allowed, name) {
		return fmt.Errorf("%w: class %.70q: the vault policy allows only %q", base.ErrInvalid, name, allowed)
	}
	return nil
}

func errNotEncrypted(class string) error {
	return fmt.Errorf("%w: class %q is not encrypted, so its values cannot have a data subject; name a class that encrypts", base.ErrInvalid, class)
}

// stageLarge writes a value that begins with head to a chunk block. For an encrypted class, no plaintext reaches the disk.
// The value gets a data key of its own, because its subject is not known yet.
func (v *Vault) stageLarge(ctx context.Context, head []byte, rest io.Reader, class string) (Content, error) {
	r := io.MultiReader(bytes.NewReader(head), rest)
	facts, err := v.View().Retention()
	if err != nil {
		return Content{}, err
	}
	if rules := facts.Get(class); rules == nil || !rules.Encrypt {
		if err := v.refuseCiphertext(head); err != nil {
			return Content{}, err
		}
		return v.stage(ctx, r, class)
	}
	data, err := v.ledger.DataKeys.Fresh(ctx)
	if err != nil {
		return Content{}, err
	}
	key, err := data.NewValueKey(v.ledger.Host.Rand)
	if err != nil {
		return Content{}, err
	}
	sum := sha256.New()
	c, err := v.stage(ctx, key.Encrypter(io.TeeReader(r, sum)), class)
	if err != nil {
		return Content{}, err
	}
	c.secret = &secret{key: &key.KeyID, valueKey: &key, plainID: record.ID(sum.Sum(nil)), plainSize: c.size - encryption.Overhead}
	return c, nil
}

func (v *Vault) stage(ctx context.Context, r io.Reader, class string) (Content, error) {
	up, err := v.upload(ctx, r, class)
	if err != nil {
		return Content{}, err
	}
	return Content{id: up.Whole, size: up.Size, upload: up, vault: v, use: &block.Use{}}, nil
}

// refuseCiphertext keeps the vault's own ciphertext from being stored as a plain value, which a read would decrypt.
func (v *Vault) refuseCiphertext(value []byte) error {
	id, is, err := v.View().IsEncrypted(value)
	if err == nil && is {
		err = fmt.Errorf("%w: the value is ciphertext under this vault's data key %v; store its plaintext, or put it into an encrypted class", base.ErrInvalid, id)
	}
	return err
}

// commitEncrypted is Commit for a vault with retention.
func (v *Vault) commitEncrypted(ctx context.Context, tx *Tx) (receipt *Receipt, err error) {
	for range 3 { // the key may be shredded, or the class become encrypted, while the transaction waits
		e := &encrypter{vault: v, plain: tx, tx: tx}
		if err = e.run(ctx); err == nil {
			receipt, err = v.commit(ctx, e.tx)
		}
		for _, c := range e.staged {
			c.Discard() // a transaction that is durable, or on its way, keeps it
		}
		if e.tx != tx && tx.ID != "" && errors.Is(err, base.ErrConflict) {
			return v.answerRetry(ctx, tx, err)
		}
		if b, is := errors.AsType[*retain.Breach](err); !is || !b.Stale || tx.retention {
			break
		}
	}
	return receipt, err
}

// encrypter makes the transaction that is stored from the one that the caller gave, which it leaves unchanged.
type encrypter struct {
	vault      *Vault
	plain, tx  *Tx // the same until a value is encrypted
	pseudonyms map[string]string
	bound      map[encryption.KeyID]retain.DataKey // the data keys of tx; nil if it has a single op
	staged     []Content                           // values that became too large for the transaction
}

func (e *encrypter) run(ctx context.Context) error {
	facts, err := e.vault.View().Retention()
	if err != nil {
		return err
	}
	own := e.vault.ledger.ClassName(e.plain.Class)
	for i := range e.plain.ops {
		op, c := &e.plain.ops[i], &e.plain.contents[i]
		if !op.HasValue() || c.secret == nil && !retain.IsUsers(op) || c.bytes == nil && c.upload == nil {
			continue
		}
		asked := cmp.Or(c.secret, &secret{})
		name, subject := cmp.Or(asked.class, own), cmp.Or(asked.subject, e.plain.DataSubject)
		switch class := facts.Get(name); {
		case class != nil && class.Encrypt && c.upload != nil && asked.key == nil:
			err = fmt.Errorf("%w: the value was staged in clear text, but class %q is encrypted; stage it again for that class", base.ErrInvalid, name)
		case class != nil && class.Encrypt:
			err = e.encrypt(ctx, i, facts.Classes, name, subject)
		case c.secret != nil || subject != "":
			if err := e.vault.knowsClass(name); err != nil && class == nil {
				return err
			}
			err = errNotEncrypted(name)
		}
		if err != nil {
			return &base.OpError{Op: i, Err: err}
		}
	}
	return nil
}

// encrypt replaces the value of an op with its ciphertext.
func (e *encrypter) encrypt(ctx context.Context, i int, classes retain.Classes, class, subject string) (err error) {
	if e.tx == e.plain {
		tx := *e.plain
		tx.ops, tx.contents = slices.Clone(tx.ops), slices.Clone(tx.contents)
		if e.tx = &tx; len(tx.ops) > 1 {
			e.bound = map[encryption.KeyID]retain.DataKey{}
		}
	}
	b := retain.DataKey{Class: class}
	if b.Pseudonym, err = e.pseudonym(subject); err != nil {
		return err
	}
	c, l := e.plain.contents[i], e.vault.ledger
	if id := c.stagedKey(); id != nil {
		b.ID = *id
	} else {
		data, err := l.DataKeys.For(ctx, classes.Get(class), b.Pseudonym)
		if err != nil {
			return err
		}
		key, err := data.NewValueKey(l.Host.Rand)
		if err != nil {
			return err
		}
		if b.ID = data.ID; c.size+encryption.Overhead <= l.Genesis.ValueLimit {
			c = Bytes(key.Encrypt(c.bytes))
		} else if c, err = e.vault.stage(ctx, key.Encrypter(bytes.NewReader(c.bytes)), l.ClassName(e.tx.Class)); err != nil {
			return err
		} else {
			e.staged = append(e.staged, c)
		}
	}
	op := &e.tx.ops[i]
	*op, e.tx.contents[i] = ValueOp(*op, c), c
	op.Enc = b.ID.Name()
	other, used := e.bound[b.ID]
	if used && other != b {
		return fmt.Errorf("%w: one staged value cannot belong to two data subjects; stage it once for each", base.ErrInvalid)
	}
	if !used {
		e.tx.dataKeys = append(e.tx.dataKeys, b)
	}
	if e.bound != nil {
		e.bound[b.ID] = b
	}
	return nil
}

func (e *encrypter) pseudonym(subject string) (p string, err error) {
	if subject == "" {
		return retain.NoSubject, nil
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

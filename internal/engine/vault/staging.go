package vault

// A large value reaches the disk before its transaction exists. If a binding or a key's previous version may yet demand its
// encryption, it is staged as provisional ciphertext. The commit then keeps that, or stages the value again in clear text.

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/storage/block"
)

// StageKey is [Vault.StageFor] for the value of a known key, or for an appended one if key is empty. That saves a second
// pass over a large value in a vault with bindings.
func (v *Vault) StageKey(ctx context.Context, r io.Reader, class string, key []byte) (Content, error) {
	return v.stageAny(ctx, r, class, key, true)
}

// stageAny keeps a small value in memory, and writes a large one to a chunk block. key counts only if it is known.
func (v *Vault) stageAny(ctx context.Context, r io.Reader, class string, key []byte, known bool) (Content, error) {
	return v.stageWith(ctx, r, class, key, known, nil)
}

// stageWith is stageAny with the data key for an encrypted value, or nil for a new one.
func (v *Vault) stageWith(ctx context.Context, r io.Reader, class string, key []byte, known bool, data *encryption.DataKey) (Content, error) {
	if err := v.Writable(); err != nil {
		return Content{}, err
	}
	head, err := io.ReadAll(io.LimitReader(r, int64(v.ledger.Genesis.ValueLimit)+1))
	if err != nil {
		return Content{}, err
	}
	if uint64(len(head)) <= v.ledger.Genesis.ValueLimit {
		return Bytes(head), nil
	}
	class, encrypts, provisional, err := v.stagingClass(class, key, known)
	if err != nil {
		return Content{}, err
	}
	if r = io.MultiReader(bytes.NewReader(head), r); !encrypts && !provisional {
		return v.stageClear(ctx, r, class)
	}
	if data == nil && !encrypts {
		if data, err = v.provisionalDataKey(ctx, known); err != nil {
			return Content{}, err
		}
	}
	return v.stageEncrypted(ctx, r, class, !encrypts, data)
}

// provisionalDataKey returns a key of the keyring if the vault has had a binding. A verified write can then be encrypted
// without naming its class, and its client needs the final key while it still has the value. Otherwise, and if the keyring
// gives none, the key is temporary: a value that ends up in clear text must not depend on the keyring.
func (v *Vault) provisionalDataKey(ctx context.Context, keyIsKnown bool) (*encryption.DataKey, error) {
	facts, err := v.View().Retention()
	if err != nil {
		return nil, err
	}
	if keyIsKnown || facts.EverBound() {
		if data, err := v.ledger.DataKeys.Fresh(ctx); err == nil {
			return data, nil
		}
	}
	temporary := &encryption.DataKey{}
	_, err = io.ReadFull(v.ledger.Host.Rand, temporary.Secret[:])
	return temporary, err
}

// stagingClass returns the class of a large value's block, whether that class is encrypted, and whether a binding or the
// key's previous version may demand encryption. named is empty if the writer names no class.
func (v *Vault) stagingClass(named string, key []byte, known bool) (class string, encrypts, provisional bool, err error) {
	class = v.ledger.ClassName(named)
	facts, err := v.View().Retention()
	if err != nil {
		return class, false, false, err
	}
	provisional = !known && (facts.BindsEncryption() || named == "" && facts.HasEncrypted())
	if known && !facts.IsZero() {
		f := v.filingOfKey(facts.Classes, key, "")
		if provisional = f.bound && facts.Encrypts(f.class); f.bound && !f.implied && !provisional && class == v.ledger.Genesis.Class {
			class = f.class
		}
	}
	return class, facts.Encrypts(class), provisional, nil
}

// StageStored returns the value of an entry as that of another key, without reading or writing its bytes. It reports false
// unless the value is large, in clear text and on this disk, in the class that the other key would give it, and the vault
// has no known damage.
func (v *Vault) StageStored(e ledger.Entry, key []byte) (c Content, ok bool, err error) {
	class, encrypts, provisional, err := v.stagingClass("", key, true)
	if err != nil || encrypts || provisional {
		return c, false, err
	}
	return v.storedIn(class, e)
}

// storedIn is [Vault.StageStored] for a class that is not encrypted.
func (v *Vault) storedIn(class string, e ledger.Entry) (c Content, ok bool, err error) {
	if e.Chunks == nil || len(v.damage.List()) > 0 {
		return c, false, nil
	}
	value, err := v.View().Value(e)
	if err != nil || value.Key() != nil {
		return c, false, err
	}
	up, ok, err := v.ledger.Blocks.Stored(class, *e.Chunks, e.Value, e.Size)
	if err != nil || !ok {
		return c, false, v.ledger.Damaged(err)
	}
	return Content{id: up.Whole, size: up.Size, upload: &up, vault: v, use: &block.Use{}}, true, nil
}

// stageEncrypted gives the value a data key of its own, because its subject is not known yet.
func (v *Vault) stageEncrypted(ctx context.Context, r io.Reader, class string, provisional bool, data *encryption.DataKey) (_ Content, err error) {
	if data == nil {
		if data, err = v.ledger.DataKeys.Fresh(ctx); err != nil {
			return Content{}, err
		}
	}
	key, err := data.NewValueKey(v.ledger.Host.Rand)
	if err != nil {
		return Content{}, err
	}
	sum, chunks := sha256.New(), block.NewLister(v.ledger.Genesis.ChunkSize)
	if provisional {
		r = io.TeeReader(r, chunks)
	}
	c, err := v.stage(ctx, key.Encrypter(io.TeeReader(r, sum)), class)
	if err != nil {
		return Content{}, err
	}
	c.secret = &secret{key: &key.KeyID, valueKey: &key, plainID: record.ID(sum.Sum(nil)), plainSize: c.size - encryption.Overhead}
	if provisional {
		c.secret.plainChunks = new(chunks.Finish(c.secret.plainID))
	}
	return c, nil
}

func (v *Vault) stageClear(ctx context.Context, r io.Reader, class string) (Content, error) {
	head, err := io.ReadAll(io.LimitReader(r, encryption.Overhead))
	if err == nil {
		err = v.refuseCiphertext(head)
	}
	if err != nil {
		return Content{}, err
	}
	return v.stage(ctx, io.MultiReader(bytes.NewReader(head), r), class)
}

func (v *Vault) stage(ctx context.Context, r io.Reader, class string) (Content, error) {
	up, err := v.upload(ctx, r, class)
	if err != nil {
		return Content{}, err
	}
	return Content{id: up.Whole, size: up.Size, upload: up, vault: v, use: &block.Use{}}, nil
}

// hasTemporaryKey reports whether a value was staged under a key that is not in the keyring. No record may use that key.
func (c *Content) hasTemporaryKey() bool {
	return c.provisional() && *c.secret.key == encryption.KeyID{}
}

// restage copies a staged value to a chunk block of a class. With decrypt, the copy is in clear text. Otherwise a data key
// replaces a temporary one.
func (v *Vault) restage(ctx context.Context, c Content, class string, decrypt bool) (again Content, err error) {
	err = v.readStaged(c, decrypt || c.hasTemporaryKey(), func(r io.Reader) (err error) {
		switch {
		case decrypt:
			again, err = v.stageClear(ctx, r, class)
		case c.hasTemporaryKey():
			again, err = v.stageEncrypted(ctx, r, class, false, nil)
		default:
			again, err = v.stage(ctx, r, class)
			again.secret = c.secret
		}
		return err
	})
	return again, err
}

// readStaged calls read with the bytes of a staged value, or with decrypt its plaintext.
func (v *Vault) readStaged(c Content, decrypt bool, read func(io.Reader) error) error {
	if c.vault != v || !c.use.Take() {
		return fmt.Errorf("%w: the value was discarded, or staged in another vault", base.ErrInvalid)
	}
	defer contents{c}.release(false)
	return v.ledger.Blocks.ReadUpload(*c.upload, func(r io.Reader) (err error) {
		if decrypt {
			if r, err = c.secret.valueKey.Decrypter(r); err != nil {
				return err
			}
		}
		return read(r)
	})
}

// refuseCiphertext keeps the vault's own ciphertext from being stored as a plain value, which a read would decrypt.
func (v *Vault) refuseCiphertext(value []byte) error {
	id, is, err := v.View().IsEncrypted(value)
	if err == nil && is {
		err = fmt.Errorf("%w: the value is ciphertext under this vault's data key %v; store its plaintext, or put it into an encrypted class", base.ErrInvalid, id)
	}
	return err
}

// ProvisionalKey returns the key that a staged value keeps if its commit encrypts it, while that is undecided. Otherwise
// it returns nil.
func (c Content) ProvisionalKey() *encryption.ValueKey {
	if !c.provisional() || c.hasTemporaryKey() {
		return nil
	}
	return c.secret.valueKey
}

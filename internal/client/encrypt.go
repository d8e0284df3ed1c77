package client

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"

	"connectrpc.com/connect"

	"graven/internal/format/errvalue"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/retain"
	"graven/internal/wire/ledgerpb"
)

// About returns the value with a data subject of its own, for a transaction about several people; see [Tx.DataSubject].
func (c Content) About(dataSubject string) Content {
	c.subject = dataSubject
	return c
}

// StageFor is [Client.Stage] for a transaction of a class. For an encrypted class, no plaintext reaches the server's
// disk. A long value is then read twice, and it is best to keep r readable until the commit: to verify a replayed
// receipt, the client must otherwise download the value, which requires the role read.
func (c *Client) StageFor(ctx context.Context, r io.ReaderAt, size int64, class string) (Content, error) {
	if size < 0 {
		return Content{}, fmt.Errorf("client: %w: a staged value needs its size, got %d", errvalue.ErrInvalid, size)
	}
	if size <= MaxInline {
		b := make([]byte, size)
		if n, err := r.ReadAt(b, 0); int64(n) < size {
			return Content{}, fmt.Errorf("client: reading a value of %d bytes: %w", size, err)
		}
		v := Bytes(b)
		v.stagedFor = class
		return v, nil
	}
	up := &upload{line: c.line, vault: c.vault, class: class, from: r, size: size, sum: sha256.New()}
	if err := c.send(ctx, up); err != nil {
		return Content{}, err
	}
	v := Content{id: record.ID(up.sum.Sum(nil)), size: uint64(size), upload: up.path, chunks: up.chunks, stagedFor: class, source: r}
	if up.key != nil {
		stored, err := v.encryptSource(ctx, up.key)
		if err != nil {
			return Content{}, errors.Join(err, c.Discard(context.WithoutCancel(ctx), v))
		}
		v.key, v.storedID, v.provisional = up.key, stored, up.provisional
	}
	return v, nil
}

// encryptSource reads an uploaded value again, and returns the id of its ciphertext.
func (c Content) encryptSource(ctx context.Context, key *encryption.ValueKey) (record.ID, error) {
	plain, stored := sha256.New(), encryptInto(sha256.New(), key)
	both, from := io.MultiWriter(plain, stored), io.NewSectionReader(c.source, 0, int64(c.size))
	var err error
	for err == nil {
		if err = ctx.Err(); err == nil {
			_, err = io.CopyN(both, from, 1<<20)
		}
	}
	if !errors.Is(err, io.EOF) {
		return record.ID{}, fmt.Errorf("client: reading a value again to verify its encryption: %w", err)
	}
	if record.ID(plain.Sum(nil)) != c.id {
		return record.ID{}, errors.New("client: a value has changed since it was uploaded, so its encryption cannot be verified")
	}
	return record.ID(stored.Sum(nil)), nil
}

// defaultClass is the default class of the vaults that Graven creates.
const defaultClass = "main"

// checkStaging refuses a value that was staged for another class than the transaction has. It might be stored in clear text.
func (t *Tx) checkStaging() error {
	for i, v := range t.contents {
		if v.stagedFor != "" && v.stagedFor != cmp.Or(t.Class, defaultClass) {
			return fmt.Errorf("client: op %d: the value was staged for class %q, but the transaction has class %q", i, v.stagedFor, t.Class)
		}
	}
	return nil
}

// className returns the class of a record. A record does not name the vault's default class.
func (c *Client) className(ctx context.Context, recorded string) (string, error) {
	if recorded != "" {
		return recorded, nil
	}
	first, err := c.Record(ctx, 0)
	if connect.CodeOf(err) == connect.CodePermissionDenied {
		return defaultClass, nil
	} else if err != nil {
		return "", err
	}
	genesis, ok := first.Record.Body.(*record.Genesis)
	if !ok {
		return "", lie(errors.New("record 0 does not create a vault"))
	}
	return genesis.Class, nil
}

// checkClass refuses a record of another class than was asked for.
func (c *Client) checkClass(ctx context.Context, seq uint64, asked, recorded string) (err error) {
	if asked != "" {
		if recorded, err = c.className(ctx, recorded); err != nil {
			return err
		}
	}
	if recorded != asked {
		return lie(fmt.Errorf("record %d has the class %q, but the request has %q", seq, recorded, asked))
	}
	return nil
}

// storedOps returns the ops that the record of a transaction must have, given how the server says it encrypted them.
func (c *Client) storedOps(ctx context.Context, t *Tx, seq uint64, encrypted []*ledgerpb.EncryptedOp) ([]record.Op, error) {
	ops := slices.Clone(t.ops)
	for _, m := range encrypted {
		i := int(m.Op)
		key, err := encryption.ParseValueKey(m.ValueKey)
		if err != nil || i >= len(ops) || !ops[i].HasValue() || ops[i].Enc != "" {
			return nil, lie(fmt.Errorf("the receipt of record %d has a key that fits no value", seq))
		}
		op := &ops[i]
		op.Size, op.Enc, op.Chunks = op.Size+encryption.Overhead, key.KeyID.Name(), nil
		if chunks, err := record.ParseID(m.Chunks); err == nil {
			op.Chunks = &chunks
		}
		if key.HasLines() {
			err = t.contents[i].describeShared(op, &key)
		} else if op.Value, err = t.contents[i].encryptedID(ctx, &key); err != nil {
			err = c.compareStored(ctx, seq, m, op, t.contents[i].id, err)
		}
		if err != nil {
			return nil, fmt.Errorf("the server reports the transaction as record %d, but op %d: %w", seq, i, err)
		}
	}
	for i, v := range t.contents {
		if secret := t.DataSubject != "" || retain.IsShared(&ops[i]) || v.subject != "" || v.key != nil && !v.provisional; secret && ops[i].HasValue() && ops[i].Enc == "" {
			return nil, lie(fmt.Errorf("op %d of record %d is not encrypted", i, seq))
		}
	}
	return ops, nil
}

// encryptedID returns the id of the value's ciphertext under a key.
func (c Content) encryptedID(ctx context.Context, key *encryption.ValueKey) (record.ID, error) {
	switch {
	case c.upload == "":
		return record.IDOf(key.Encrypt(c.bytes)), nil
	case c.key != nil && *c.key == *key:
		return c.storedID, nil
	}
	return c.encryptSource(ctx, key)
}

// compareStored downloads a value whose source cannot be read any more. If its plaintext has the expected id, it sets
// op.Value to the id of its ciphertext.
func (c *Client) compareStored(ctx context.Context, seq uint64, m *ledgerpb.EncryptedOp, op *record.Op, expected record.ID, unreadable error) (err error) {
	if op.Value, err = record.ParseID(m.Value); err != nil {
		return lie(err)
	}
	value, sum := c.ValueOf(ctx, seq, int(m.Op), op), sha256.New()
	defer value.Close()
	if _, err := io.Copy(sum, value); err != nil {
		return errors.Join(unreadable, err)
	}
	if id := record.ID(sum.Sum(nil)); id != expected {
		return lie(fmt.Errorf("its plaintext has the id %v, but the value sent has %v", id, expected))
	}
	return nil
}

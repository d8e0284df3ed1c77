package server

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/ending"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/wire/ledgerpb"
)

// Clients send and receive plaintext, but the ledger and its proofs are about ciphertext. So the server also hands out
// the key of each value, with which a client encrypts the plaintext again and compares the result with a proof.

// retains reports whether a vault can have encrypted or erased values.
func retains(v *vault.Vault) bool {
	policy, _ := v.Policy()
	return slices.Contains(policy.Features, retain.Feature)
}

// isFact reports whether a key, or every key with this prefix, is a fact of retention or of the vault's end. Unlike
// grants, facts are for all who may read the entire vault.
func isFact(space byte, key []byte) bool {
	return space == record.SpaceSystem && (bytes.HasPrefix(key, []byte(retain.Prefix)) || bytes.HasPrefix(key, []byte(ending.Prefix)))
}

// sealed leaves the lines of a shared batch encrypted, for an answer that has no room for their keys and their erasures.
func sealed(value *ledger.Value, err error) (*ledger.Value, error) { return value.Sealed(), err }

// readValue returns a plaintext, and the text of its key if it is encrypted.
func readValue(value *ledger.Value, failed error) (plain []byte, key string, err error) {
	if failed != nil {
		return nil, "", failed
	}
	if k := value.Key(); k != nil {
		key = k.Text()
	}
	plain, err = value.Bytes()
	return plain, key, err
}

// storedForm returns the ciphertext of a value. The read ledger hashes that, because a hash of the plaintext would
// confirm a guess after the value is erased.
func storedForm(v *ledgerpb.DecryptedValue) []byte {
	key, _ := encryption.ParseValueKey(v.ValueKey) // this server wrote it
	return key.Encrypt(v.Value)
}

// encryptedOps says how the values of a committed transaction were encrypted.
func (s *Server) encryptedOps(ctx context.Context, v *vault.Vault, seq uint64) (list []*ledgerpb.EncryptedOp, err error) {
	if !retains(v) {
		return nil, nil
	}
	w := v.View()
	ops, err := w.Ops(seq)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(ops, func(op record.Op) bool { return op.Enc != "" && op.Chunks != nil }) {
		s.charge(callerOf(ctx), maxChunk) // the salt is in the first chunk; the commit cannot be refused any more
		defer s.charge(callerOf(ctx), -maxChunk)
	}
	for i := range ops {
		op := &ops[i]
		if op.Enc == "" {
			continue
		}
		value, err := w.ValueAt(seq, op)
		if err == nil && slices.ContainsFunc(slices.Collect(value.Key().Lines()), func(l encryption.Line) bool { return l.Sealed }) {
			err = retention.ErrErased
		}
		if err != nil {
			return nil, fmt.Errorf("record %d is durable, but the key of op %d cannot be read: %w", seq, i, err)
		}
		m := &ledgerpb.EncryptedOp{Op: uint32(i), ValueKey: value.Key().Text(), Value: op.Value.String()}
		if op.Chunks != nil {
			m.Chunks = op.Chunks.String()
		}
		list = append(list, m)
	}
	return list, nil
}

// storedID returns the id that the ledger has for the value of a transaction with one put.
func storedID(v *vault.Vault, seq uint64, c vault.Content) (record.ID, error) {
	if !retains(v) {
		return c.ID(), nil
	}
	ops, err := v.View().Ops(seq)
	if err != nil {
		return record.ID{}, err
	}
	return ops[0].Value, nil
}

// wantsStored reports whether a request asks for the stored bytes of a value instead of its plaintext.
func wantsStored(r *http.Request) (bool, error) {
	switch form := r.URL.Query().Get("form"); form {
	case "", "plain":
		return false, nil
	case "stored":
		return true, nil
	default:
		return false, invalid("form %.40q: expected plain or stored", form)
	}
}

// plainDigest returns the SHA-256 of a decrypted value, or nil if it is longer than a chunk. A digest is optional
// (RFC 9530), and one of a long value would cost a second pass over all of it.
func plainDigest(value *valueReader, size int64) *record.ID {
	if size > maxChunk {
		return nil
	}
	sum := sha256.New()
	if _, err := io.Copy(sum, io.NewSectionReader(value, 0, size)); err != nil {
		return nil
	}
	return new(record.ID(sum.Sum(nil)))
}

package client

import (
	"bytes"
	"context"
	"crypto/cipher"
	"errors"
	"fmt"
	"hash"
	"io"
	"slices"

	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/events"
	"graven/internal/wire/ledgerpb"
)

// A proof is about the ciphertext of an encrypted value. The server sends the plaintext and the value's key, and the
// client encrypts the plaintext again. The ciphertext commits to its key, so no other pair gives the proven id.

const valueKeyHeader = "Graven-Value-Key"

// StoredValue is [Client.Value] for the bytes as they are stored. For an encrypted value that is its ciphertext, which
// needs no key, and stays readable after a shred.
func (c *Client) StoredValue(ctx context.Context, key []byte, v proof.Version) io.ReadCloser {
	return c.valueStream(ctx, key, v).asStored()
}

// StoredValueOf is [Client.StoredValue] for the value that an op of a record carries.
func (c *Client) StoredValueOf(ctx context.Context, seq uint64, number int, op *record.Op) io.ReadCloser {
	return c.opStream(ctx, seq, number, op).asStored()
}

// KeyOf returns the key of a value that [Client.Value] or [Client.ValueOf] has read to its end without an error. It is
// nil if the value is not encrypted, and for any other reader.
func KeyOf(value io.Reader) *encryption.ValueKey {
	if s, ok := value.(*stream); ok && errors.Is(s.err, io.EOF) {
		return s.key
	}
	if b, ok := value.(*openedBatch); ok {
		return b.key
	}
	return nil
}

// parseKey reads the key that a server gives for a value that is proven to be encrypted as enc says.
func parseKey(text, enc string) (*encryption.ValueKey, error) {
	if _, err := encryption.ParseName(enc); err != nil {
		return nil, fmt.Errorf("client: %w; a newer release may be able to read it", err)
	}
	key, err := encryption.ParseValueKey(text)
	if err != nil || key.KeyID.Name() != enc || key.HasLines() {
		return nil, lie(fmt.Errorf("%w: the value is encrypted with %s, but the server gave no such key", proof.ErrValue, enc))
	}
	return &key, nil
}

// encryptingHash takes plaintext, and hashes the stored form of it.
type encryptingHash struct {
	hash.Hash
	stream cipher.Stream
	buf    []byte
}

// encryptInto returns a hash that passes ciphertext on to sum, which must be empty.
func encryptInto(sum hash.Hash, key *encryption.ValueKey) hash.Hash {
	sum.Write(key.AppendHeader(nil))
	return &encryptingHash{Hash: sum, stream: key.Stream(0), buf: make([]byte, 16<<10)}
}

func (h *encryptingHash) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		part := h.buf[:min(len(h.buf), len(rest))]
		h.stream.XORKeyStream(part, rest[:len(part)])
		h.Hash.Write(part)
		rest = rest[len(part):]
	}
	return len(p), nil
}

// provenValues returns the plaintexts in an answer by the ids of their stored forms. Ciphertext cannot pass as the
// plaintext of an encrypted value, nor can a value in clear text be replaced by what it would decrypt to. It also returns the
// keys of the shared batches.
func (c *Client) provenValues(ctx context.Context, versions []proof.Version, a *ledgerpb.ProveResponse) (map[record.ID][]byte, map[record.ID]*encryption.ValueKey, error) {
	enc, isShared := map[record.ID]string{}, map[record.ID]bool{}
	for _, v := range versions {
		if v.Enc != "" {
			enc[v.Value], isShared[v.Value] = v.Enc, events.IsShared(v.Type)
		}
	}
	values := make(map[record.ID][]byte, len(a.Values)+len(a.Decrypted))
	for _, v := range a.Values {
		if id := record.IDOf(v); enc[id] == "" {
			values[id] = v
		}
	}
	shared := map[record.ID]*encryption.ValueKey{}
	for _, v := range a.Decrypted {
		key, err := encryption.ParseValueKey(v.ValueKey)
		if err != nil {
			return nil, nil, lie(err)
		}
		// A list between two commits may have values that its proof lacks.
		if id := record.IDOf(key.Encrypt(v.Value)); enc[id] != "" && isShared[id] == key.HasLines() {
			values[id] = append([]byte{}, v.Value...) // not nil, which would mean that it was left out
			if key.HasLines() {
				shared[id] = &key
			}
		}
	}
	return values, shared, c.checkErasedLines(ctx, shared, a.Erasures)
}

// versionsOf returns the versions that a proof shows.
func versionsOf(r *proof.Result) (versions []proof.Version) {
	switch claim := r.Claim().(type) {
	case proof.Listed:
		for _, e := range claim.Entries {
			versions = append(versions, VersionOf(e))
		}
		return versions
	case proof.History:
		return claim.Versions
	}
	return []proof.Version{versionOf(r)}
}

// findErased is Get after the server has said that the value is erased. Checking that takes the version's proof.
func (c *Client) findErased(ctx context.Context, key []byte, at record.Moment) (*Found, error) {
	f, err := c.Lookup(ctx, key, at)
	if err != nil {
		return nil, err
	}
	return c.withContent(ctx, key, f) // it succeeds if the key was written again meanwhile
}

// withContent reads the value of a version that came without it.
func (c *Client) withContent(ctx context.Context, key []byte, f *Found) (_ *Found, err error) {
	value := c.valueStream(ctx, key, f.Version)
	if f.Enc != "" && events.IsShared(f.Type) {
		opened := c.openShared(ctx, key, value)
		if f.Content, err = io.ReadAll(opened); err != nil {
			return nil, fmt.Errorf("key %q: %w", key, err)
		}
		f.Key = opened.key
		return f, nil
	}
	defer value.Close()
	if f.Content, err = value.readWhole(key); err != nil {
		return nil, err
	}
	f.Key = value.key
	return f, nil
}

// contentOf is withContent for a version in any key space.
func (c *Client) contentOf(ctx context.Context, space byte, key []byte, v proof.Version) ([]byte, error) {
	value := c.valueStream(ctx, key, v)
	if space != record.SpaceUser { // its values have no URL by key
		tx, _, err := c.transaction(ctx, v.Seq)
		if err != nil {
			return nil, err
		}
		ops, err := c.Ops(ctx, v.Seq, tx)
		if err != nil {
			return nil, err
		}
		i := slices.IndexFunc(ops, func(op record.Op) bool { return op.HasValue() && op.Space == space && bytes.Equal(op.Key, key) })
		if i < 0 {
			return nil, lie(fmt.Errorf("record %d does not write the key %q", v.Seq, key))
		}
		value = c.opStream(ctx, v.Seq, i, &ops[i])
	}
	defer value.Close()
	return value.readWhole(key)
}

// readWhole reads the value of a key into memory.
func (s *stream) readWhole(key []byte) (content []byte, err error) {
	if s.size <= maxWhole {
		content, err = io.ReadAll(s)
	} else if _, err = s.Read(make([]byte, 1)); err == nil { // an erasure is the better answer
		err = fmt.Errorf("its value has %d bytes, and at most %d are read into memory; use Lookup and Value", s.size, maxWhole)
	}
	if err != nil {
		return nil, fmt.Errorf("key %q: %w", key, err)
	}
	return content, nil
}

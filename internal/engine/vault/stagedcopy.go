package vault

// A value that was staged on one replica may be committed through another. It travels as one JSON object, followed by
// its stored bytes. Ciphertext keeps its key, because a client verifies its receipt with the key that it was told.

import (
	"context"
	"encoding/json"
	"fmt"
	"io"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/storage/block"
)

type stagedHeader struct {
	ID     record.ID
	Size   uint64
	Class  string
	Chunks *record.ID // nil for a value that travels with its transaction
	// Discarded means that no bytes follow. The description is enough to recognize a repeated commit.
	Discarded bool

	Key         *encryption.ValueKey
	PlainID     record.ID
	PlainChunks *record.ID
}

// Export writes a result of [Vault.StageFor] for [Vault.ImportStaged]. The output includes the value's key.
func (c Content) Export(w io.Writer) error {
	h := stagedHeader{ID: c.id, Size: c.size}
	if c.upload != nil {
		if h.Class, h.Chunks, h.Discarded = c.upload.Class, &c.upload.List, !c.use.Take(); !h.Discarded {
			defer contents{c}.release(false)
		}
	}
	if s := c.secret; s != nil {
		h.Key, h.PlainID, h.PlainChunks = s.valueKey, s.plainID, s.plainChunks
	}
	text, err := json.Marshal(h)
	if err == nil {
		_, err = w.Write(append(text, c.bytes...))
	}
	if err != nil || c.upload == nil || h.Discarded {
		return err
	}
	return c.vault.ledger.Blocks.ReadUpload(*c.upload, func(r io.Reader) error {
		_, err := io.Copy(w, r)
		return err
	})
}

// ImportStaged stages a value that another replica of this vault has exported.
func (v *Vault) ImportStaged(ctx context.Context, r io.Reader) (c Content, err error) {
	if err := v.Writable(); err != nil {
		return c, err
	}
	var h stagedHeader
	decoder := json.NewDecoder(io.LimitReader(r, 4096))
	if err := decoder.Decode(&h); err != nil {
		return c, err
	}
	switch r = io.MultiReader(decoder.Buffered(), r); {
	case h.Chunks == nil:
		var value []byte
		value, err = io.ReadAll(io.LimitReader(r, int64(v.ledger.Genesis.ValueLimit)))
		c = Bytes(value)
	case h.Discarded:
		c = Content{id: h.ID, size: h.Size, upload: &block.Uploaded{Class: h.Class, List: *h.Chunks}, vault: v, use: &block.Use{}}
		c.use.Drop()
	default:
		c, err = v.stage(ctx, r, h.Class)
	}
	if err != nil {
		return Content{}, err
	}
	if c.id != h.ID {
		c.Discard()
		return Content{}, fmt.Errorf("%w: the copy of the staged value %v has the id %v", base.ErrDamaged, h.ID, c.id)
	}
	if h.Key != nil {
		c.secret = &secret{key: &h.Key.KeyID, valueKey: h.Key, plainID: h.PlainID, plainSize: c.size - encryption.Overhead, plainChunks: h.PlainChunks}
	}
	return c, nil
}

package transfer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/storage/block"
)

// ListEvicted is [List] for a receiver that takes the stubs of evicted blocks. The version is [VersionEvicted] if there
// are any.
func ListEvicted(ctx context.Context, v *vault.Vault) (*Listing, error) {
	list, err := List(ctx, v)
	if err != nil {
		return nil, err
	}
	sizes, err := v.Ledger().Blocks.EvictedStubSizes()
	for _, id := range slices.SortedFunc(maps.Keys(sizes), func(a, b record.ID) int { return bytes.Compare(a[:], b[:]) }) {
		list.Version, list.Evicted = VersionEvicted, append(list.Evicted, File{block.EvictedFile(id), sizes[id]})
	}
	return list, err
}

// copyEvicted verifies the stub of an evicted block, and that this host can read the block. Its table of contents is
// compared with the log once the vault is loaded.
func (c *copier) copyEvicted(ctx context.Context, f File, b record.Block) error {
	c.mu.Lock()
	earlier, known := c.evicted[b.ID]
	c.mu.Unlock()
	if uint64(f.Size) > b.Size {
		return fmt.Errorf("%w: the peer lists %d bytes of %s, whose block has %d", base.ErrDamaged, f.Size, f.Name, b.Size)
	}
	sum, err := c.stage.fetch(ctx, Part{File: f}, true)
	if err != nil || known && sum == earlier {
		return err
	}
	file, err := c.stage.dir.Open(f.Name)
	if err != nil {
		return err
	}
	err = block.VerifyPeerStub(file, c.o.Vault, b, c.store.Host().Archive)
	err = base.WrapDamage(errors.Join(err, file.Close()))
	switch {
	case errors.Is(err, base.ErrUnavailable):
		return fmt.Errorf("the peer has evicted block %v, which this node cannot read; check its access to the bucket: %w", b.ID, err)
	case errors.Is(err, base.ErrDamaged):
		return c.stage.reject(err, f)
	case err == nil:
		c.mu.Lock()
		defer c.mu.Unlock()
		c.evicted[b.ID] = sum
	}
	return err
}

// markEvicted writes the marker of evicted blocks, if the copy has stubs.
func (c *copier) markEvicted() error {
	if len(c.list.Evicted) == 0 {
		return nil
	}
	return c.stage.dir.PublishBytes(block.MarkFile, nil)
}

// verifyEvicted verifies what [copier.verifyIndexed] and the replay leave open of the stubs' tables of contents.
// It also fetches the values that must stay on the disk, but that the peer has outside its stubs.
func (c *copier) verifyEvicted(ctx context.Context, l *ledger.Ledger) error {
	if len(c.list.Evicted) == 0 {
		return nil
	}
	for _, b := range c.log.scan.Blocks {
		if b.Number != nil || l.Blocks.Where(b.ID) != block.Evicted {
			continue
		}
		if err := errors.Join(base.WrapDamage(l.Blocks.CheckListPlace(b)), ctx.Err()); err != nil {
			return err
		}
	}
	w := l.View()
	for u, err := range retain.Values(w.Facts(), l.Genesis.Class, nil, 1, w.Seq()) {
		if err = errors.Join(err, ctx.Err()); err == nil && u.Seq >= l.Startup.Entry.Size {
			err = isPlaced(l, u)
		}
		if err == nil {
			err = l.KeepLocal(u.Class, u.Op)
		}
		if err != nil {
			return base.WrapDamage(err)
		}
	}
	return nil
}

// isPlaced demands that a block has a replayed value. The replay itself compares neither sizes nor the lists of chunks.
func isPlaced(l *ledger.Ledger, u retain.Use) error {
	ref, ok, err := l.Blocks.Lookup(u.Class, u.Op.Value)
	if u.Op.Chunks != nil {
		_, ok, err = l.Blocks.LookupAny(*u.Op.Chunks)
	} else if ok {
		ok = uint64(ref.Size()) == u.Op.Size
	}
	if err == nil && !ok {
		err = fmt.Errorf("%w: no block or stub has the value %v of record %d with its size", base.ErrDamaged, u.Op.Value, u.Seq)
	}
	return err
}

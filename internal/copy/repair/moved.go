package repair

// A backup from before a move has a survivor only in its old block. The vault's stub of that block says where.

import (
	"slices"

	"graven/internal/copy/backup"
	"graven/internal/format/record"
	"graven/internal/storage/block"
)

// rebuildCopy returns the block into which a disposal has moved a value, or nil.
func (r *repairer) rebuildCopy(rec record.Block) []byte {
	if !block.IsSmallCopy(rec) {
		return nil
	}
	before := slices.IndexFunc(r.sealedBlocks, func(b record.Block) bool { return b.ID == rec.ID })
	for _, old := range slices.Backward(r.sealedBlocks[:before+1]) {
		if old.Number == nil || old.Class != rec.Class || r.ctx.Err() != nil {
			continue
		}
		st, err := r.stubIn(r.dir, old)
		if err != nil {
			continue
		}
		for _, name := range []string{backup.SealedBlock(old.ID), block.OpenFile(old.Class, *old.Number)} {
			if text := r.copyFrom(name, st, rec); text != nil {
				return text
			}
		}
	}
	return nil
}

// copyFrom tries each value of a fitting size in a file of the backup.
func (r *repairer) copyFrom(name string, st *block.Stub, rec record.Block) []byte {
	f, err := r.copy.Open(name)
	if err != nil {
		return nil
	}
	defer f.Close()
	for _, e := range st.Entries {
		l := block.SmallCopyLayout(r.genesis.Vault, rec.Class, e.ID, e.Size, record.ID{})
		if l.Size() != rec.Size {
			continue
		}
		head := block.AppendFrameHeader(block.AppendHeader(nil, l.Header), e.ID, e.Size)
		if text := slices.Concat(head, block.ReadEntry(f, e), []byte{'\n'}, l.Tail()); record.IDOf(text) == rec.ID {
			return text
		}
	}
	return nil
}

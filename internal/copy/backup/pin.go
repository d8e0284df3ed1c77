package backup

import (
	"io"
	"slices"

	"graven/internal/format/record"
	"graven/internal/storage/block"
)

// maxPinned bounds the sealed blocks that a backup keeps open.
const maxPinned = 4096

// pin opens the blocks of retention classes that the target lacks, so that a disposal cannot take them from the backup.
// The blocks that are copied last are exposed longest, so they come first. An archive is left out, because it would lock
// what the vault has just destroyed.
func (p *backupPlan) pin() error {
	if p.held.archive != nil {
		return nil
	}
	l := p.v.Ledger()
	for _, f := range slices.Backward(p.files) {
		if len(p.pinned) == maxPinned {
			break
		}
		b := f.block
		if b == nil || b.Class == record.ClassLog || b.Class == l.Genesis.Class || f.Name != SealedBlock(b.ID) || p.held.has(f.Name, f.Size, f.Hash) == f.Size {
			continue
		}
		switch in, err := l.Blocks.OpenSealed(b.ID); { // the copy reports any other error
		case err == nil:
			p.pinned[b.ID], p.open = in, append(p.open, in)
		case block.IsDisposed(err):
			return disposedMeanwhile(err)
		}
	}
	return nil
}

func (p *backupPlan) copySealed(rec record.Block, to io.Writer) (mended int, err error) {
	if in := p.pinned[rec.ID]; in != nil {
		return p.v.Ledger().Blocks.CopyOpened(rec, in, to)
	}
	return p.v.Ledger().Blocks.CopySealed(rec, to)
}

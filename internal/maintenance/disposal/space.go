package disposal

// A disposal removes the file of a block, but writes a stub, and a file and a record for each survivor. The report has the
// difference. It is computed when the plan is made, because other writes change the disk while the plan is carried out.

import (
	"slices"

	"graven/internal/format/record"
	"graven/internal/storage/block"
)

const (
	// pageSize is the unit in which common file systems give space to files, in bytes.
	pageSize = 4096
	// copyRecordSize is about what the log takes for the record of a copy, in bytes.
	copyRecordSize = 200
)

// footprint is the disk space that the disposal of a block returns and takes, in bytes.
type footprint struct{ removed, stub, copies int64 }

func inPages(size int64) int64 { return (size + pageSize - 1) / pageSize * pageSize }

// dropRounding makes the gain equal the size of the block's values, if only the rounding to pages separates the two.
// Programs compare the report with the values that they stored. Copies are too many and too small for that.
func (f *footprint) dropRounding(values int64) {
	if difference := f.removed - f.stub - values; max(difference, -difference) < 2*pageSize {
		f.removed, f.stub = values, 0
	}
}

// extend adds a value to the extent of a numbered block that is still open.
func (s *survey) extend(b *surveyed, size uint64) {
	if b.Record != 0 {
		return
	}
	if b.extent == nil {
		b.extent = block.NewExtent(block.Header{Class: b.report.Class, Number: *b.report.Number})
	}
	b.extent.Add(int64(size))
}

// copySpace returns what the copy of a survivor takes.
func copySpace(class string, size uint64) int64 {
	layout := block.SmallCopyLayout(record.VaultID{}, class, record.ID{}, int64(size), record.ID{})
	return inPages(int64(layout.Size())) + copyRecordSize
}

// measureSpace completes the footprints of the blocks that a plan frees.
func (p *plan) measureSpace() (err error) {
	l := p.view.Ledger()
	for _, b := range p.free {
		size := b.extent.OpenSize()
		if b.Record != 0 {
			size, err = l.Blocks.LocalSize(b.Block)
		}
		if err != nil {
			return err
		}
		b.footprint.removed, b.footprint.stub = inPages(size), inPages(b.extent.StubSize(p.view.Size()))
		if isWhole := !b.moving && !b.OfCopy() && size >= int64(b.report.Bytes); isWhole {
			b.footprint.dropRounding(int64(b.report.Bytes))
		}
	}
	p.addFolders()
	return nil
}

// addFolders charges the first moving block with the folders that all copies will need. That is at most 1 MiB in a vault's life.
func (p *plan) addFolders() {
	var copies uint64
	for _, b := range p.free {
		copies += b.report.Moved
	}
	if i := slices.IndexFunc(p.free, func(b *surveyed) bool { return b.report.Moved > 0 }); i >= 0 {
		p.free[i].footprint.copies += p.view.Ledger().Blocks.NewFolders(copies) * pageSize
	}
}

// freedBy returns the disk space that came back from some blocks. pending are the files that could not be removed.
func freedBy(blocks []*surveyed, pending map[string]error) uint64 {
	var net int64
	for _, b := range blocks {
		net -= b.footprint.stub + b.footprint.copies
		if pending[block.SealedFile(b.Block.ID)] == nil {
			net += b.footprint.removed
		}
	}
	return uint64(max(0, net))
}

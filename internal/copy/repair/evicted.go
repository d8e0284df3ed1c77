package repair

import (
	"errors"
	"io"

	"graven/internal/format/record"
	"graven/internal/storage/block"
)

// maxOutages is how many evicted blocks may be unavailable before a repair stops asking the archive.
const maxOutages = 3

// sealedOrEvicted repairs a sealed block. One that was evicted stays so, unless its stub or the archive's copy is
// damaged. Then the block from the repair's copy takes its place. An outage is not damage.
func (r *repairer) sealedOrEvicted(rec record.Block) error {
	if there, _ := r.dir.Exists(block.EvictedFile(rec.ID)); !there {
		return r.sealed(rec)
	}
	own, err := block.Open(r.dir.Sub("blocks"), r.genesis.Vault)
	if err != nil {
		return r.sealed(rec)
	}
	defer own.Close()
	if own.Where(rec.ID) != block.Evicted || own.LoadSealed(rec) != nil {
		return r.sealed(rec)
	}
	if r.outages < maxOutages {
		own.SetArchive(r.archive)
	}
	switch err := own.CheckEvicted(rec.ID, io.Discard); {
	case errors.Is(err, block.ErrUnavailable):
		r.outages++
	case err != nil:
		return r.sealed(rec)
	}
	r.report.Checked++
	return nil
}

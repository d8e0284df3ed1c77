package scrub

import (
	"context"
	"encoding/binary"
	"errors"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/maintenance/check"
	"graven/internal/storage/block"
)

// evicted verifies the stub of an evicted block, and one of its artifacts in the archive, which differs from pass to
// pass. An outage is no finding.
func (s *Scrubber) evicted(ctx context.Context, id record.ID) []base.Finding {
	l := s.v.Ledger()
	read, err := l.Blocks.SampleEvicted(id, binary.BigEndian.Uint64(id[:])+uint64(l.Host.Now().Unix()))
	_ = s.spend(ctx, int(read)) // the caller looks at ctx
	switch {
	case errors.Is(err, block.ErrUnavailable):
		l.Options.Logger.Warn("an evicted block could not be sampled", "vault", l.Name, "err", err)
	case err != nil:
		return []base.Finding{check.EvictedFinding(id, err)}
	}
	return nil
}

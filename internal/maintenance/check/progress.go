package check

import (
	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/fsx"
	"graven/record"
)

// checkMeter divides a vault's bytes among the passes of a check. The log is read to verify it, to
// replay it and, in a rebuild, to make index and state again. Blocks of chunks are read to verify them
// and to assemble their values.
type checkMeter struct {
	base.Meter
	now      *base.MeterPass
	log      int64 // bytes on disk
	logShare int64 // of one pass
	chunks   int64 // the share that is left for assembling values
}

// begin measures the vault, unless nobody listens.
func (m *checkMeter) begin(dir fsx.Dir, o Options) {
	if o.Progress == nil {
		return
	}
	m.log = vaultdir.SizeBelow(dir, "log")
	m.Tell, m.Total, m.logShare = o.Progress, m.log, m.log/2
	if o.Rebuild {
		m.logShare = m.log / 3
	}
	if !o.Quick {
		m.Total += vaultdir.SizeBelow(dir, "blocks")
	}
}

// next ends the present pass and begins another.
func (m *checkMeter) next(share, work int64) *base.MeterPass {
	m.now.End()
	m.now = m.Pass(share, work)
	return m.now
}

func (m *checkMeter) logPass() { m.next(m.logShare, m.log) }

// sealedPass begins the verification of a sealed block, which reads the file twice.
func (m *checkMeter) sealedPass(rec record.Block) *base.MeterPass {
	size := int64(rec.Size)
	share := size
	if rec.Number == nil {
		m.chunks += size / 3
		share -= size / 3
	}
	return m.next(share, 2*size)
}

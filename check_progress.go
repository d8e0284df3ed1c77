package graven

import (
	"graven/internal/fsx"
	"graven/record"
)

// checkMeter divides a vault's bytes among the passes of a check. The log is read to verify it, to
// replay it and, in a rebuild, to make index and state again. Blocks of chunks are read to verify them
// and to assemble their values.
type checkMeter struct {
	meter
	now      *meterPass
	log      int64 // bytes on disk
	logShare int64 // of one pass
	chunks   int64 // the share that is left for assembling values
}

// begin measures the vault, unless nobody listens.
func (m *checkMeter) begin(dir fsx.Dir, o CheckOptions) {
	if o.Progress == nil {
		return
	}
	m.log = sizeBelow(dir, "log")
	m.tell, m.total, m.logShare = o.Progress, m.log, m.log/2
	if o.Rebuild {
		m.logShare = m.log / 3
	}
	if !o.Quick {
		m.total += sizeBelow(dir, "blocks")
	}
}

// next ends the present pass and begins another.
func (m *checkMeter) next(share, work int64) *meterPass {
	m.now.end()
	m.now = m.pass(share, work)
	return m.now
}

func (m *checkMeter) logPass() { m.next(m.logShare, m.log) }

// sealedPass begins the verification of a sealed block, which reads the file twice.
func (m *checkMeter) sealedPass(rec record.Block) *meterPass {
	size := int64(rec.Size)
	share := size
	if rec.Number == nil {
		m.chunks += size / 3
		share -= size / 3
	}
	return m.next(share, 2*size)
}

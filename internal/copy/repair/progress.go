package repair

import (
	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
)

// A ProgressReporter is told how many bytes of a total are finished. Progress must return quickly.
type ProgressReporter interface {
	Progress(done, total int64)
}

// repairMeter reports the progress of a repair. Its total is the log and the blocks as they are on
// disk. The number of passes over the log depends on the damage, so each pass gets half of the log's
// remaining share.
type repairMeter struct {
	base.Meter
	logLeft int64
	log     int64
}

// begin measures the vault, unless nobody listens.
func (m *repairMeter) begin(r *repairer, to ProgressReporter) {
	if to == nil {
		return
	}
	m.log = vaultdir.SizeBelow(r.dir, "log")
	m.logLeft = m.log
	m.Meter = base.Meter{Tell: to.Progress, Total: m.log + vaultdir.SizeBelow(r.dir, "blocks")}
}

// logPass returns the function that counts the bytes of one more pass over the log.
func (m *repairMeter) logPass() func(n int64) {
	m.logLeft /= 2
	return m.Pass(m.logLeft, m.log).Add
}

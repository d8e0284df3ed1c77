package check

import (
	"context"
	"io"
	"sync/atomic"

	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// The work of a check is estimated in bytes that could be hashed in the same time, so that progress is about even.
const (
	workPerLogByte = 3      // in each pass over the log
	workPerOp      = 12_000 // in the replay
)

// checkMeter reports progress in bytes of log and blocks. The first pass over the log has a fixed share of them. It
// finds out how much work is left, and that work shares the rest.
type checkMeter struct {
	base.Meter
	now *base.MeterPass
	log int64  // bytes on disk
	ops uint64 // that the first pass has counted

	replay     int64        // the work of the last pass
	unreported atomic.Int64 // work that workers have done
}

// begin measures the vault, unless nobody listens.
func (m *checkMeter) begin(dir fsx.Dir, o Options) {
	if o.Progress == nil {
		return
	}
	m.log = vaultdir.SizeBelow(dir, "log")
	m.Tell, m.Total = o.Progress, m.log
	if !o.Quick {
		m.Total += vaultdir.SizeBelow(dir, "blocks")
	}
	m.now = m.Pass(m.log/4, m.log)
}

// beginSealed follows the first pass. Sealed blocks are read twice, and chunks once more to assemble their values. The
// blocks have a pass of their own, so that the replay keeps its share if they take more reads.
func (m *checkMeter) beginSealed(o Options, sealed []record.Block) {
	m.replay = replayWork(m.log, m.ops)
	if o.Rebuild {
		m.replay *= 2
	}
	m.replay += m.Total - m.log
	var work int64
	for i := 0; i < len(sealed) && !o.Quick; i++ {
		work += 2 * int64(sealed[i].Size)
		if sealed[i].Number != nil {
			m.replay -= int64(sealed[i].Size)
		}
	}
	m.replay = max(m.replay, replayWork(m.log, m.ops)) // disposed and evicted blocks are not on the disk
	m.now.End()
	m.now = m.Pass(int64(float64(m.Total-m.Done)*float64(work)/float64(work+m.replay+1)), work)
}

// beginReplay begins the last pass, which has the open blocks and the chunked values too.
func (m *checkMeter) beginReplay() {
	m.now.End()
	m.now = m.Pass(m.Total-m.Done, m.replay)
}

func replayWork(logBytes int64, ops uint64) int64 {
	return workPerLogByte*logBytes + workPerOp*int64(ops)
}

// opsOf returns the number of ops in a record.
func opsOf(rec *record.Record) uint64 {
	tx, is := rec.Body.(*record.Tx)
	switch {
	case !is:
		return 0
	case tx.Wide != nil:
		return tx.Wide.Count
	}
	return uint64(len(tx.Ops))
}

// add reports work, together with what the workers have done. Only the check's goroutine calls it.
func (m *checkMeter) add(work int64) { m.now.Add(work + m.unreported.Swap(0)) }

// watch wraps the files that a worker reads. The reads count as work, and fail once ctx has ended.
func (m *checkMeter) watch(ctx context.Context) func(io.ReaderAt) io.ReaderAt {
	return func(f io.ReaderAt) io.ReaderAt { return watchedFile{ctx, f, m} }
}

type watchedFile struct {
	ctx   context.Context
	file  io.ReaderAt
	meter *checkMeter
}

func (f watchedFile) ReadAt(b []byte, offset int64) (int, error) {
	if err := f.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := f.file.ReadAt(b, offset)
	f.meter.unreported.Add(int64(n))
	return n, err
}

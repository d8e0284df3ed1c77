package check

import (
	"bytes"
	"context"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/storage/valueindex"
	"graven/internal/util/pipeline"
)

// valueIndexCheck compares the value and term indexes with the log during the replay. It leaves the hashing of op lines to the
// replay, so its result counts only if that has verified the same copies, and if it calls for no repair.
type valueIndexCheck struct {
	*pipeline.Task
	size   uint64
	faults []valueindex.Fault
	err    error

	runEnded chan struct{} // signalled by the replay, and closed after it
}

// startValueIndex takes no turn of [checker.startTask], because its task may wait for the replay.
func (c *checker) startValueIndex(v *ledger.Ledger, size uint64) *valueIndexCheck {
	x := &valueIndexCheck{size: size, runEnded: make(chan struct{}, 1)}
	x.Task = pipeline.Start(c.ctx, func(ctx context.Context) {
		firstCopy := func(id record.ID) ([]byte, error) { return x.awaitArtifact(ctx, v, id) }
		if c.keeps {
			x.err = c.keepValueIndex(ctx, checkedLog{c, size, firstCopy})
			return
		}
		x.faults, x.err = valueindex.NewSet(c.dir, c.genesis).Check(ctx, checkedLog{c, size, firstCopy})
	})
	return x
}

// awaitArtifact returns the first copy of an artifact unverified, or nil if there is none. The artifacts of a block
// whose table is set aside can be found only when the replay has reached it.
func (x *valueIndexCheck) awaitArtifact(ctx context.Context, v *ledger.Ledger, id record.ID) ([]byte, error) {
	for replaying := true; ; {
		if b := v.UnverifiedArtifact(id, record.MaxInt); b != nil || !replaying {
			return b, nil
		}
		select {
		case _, replaying = <-x.runEnded:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// checkValueIndex reports on the value and term indexes after the replay. A vault that this process can write gets its faulty
// files replaced.
func (c *checker) checkValueIndex(v *ledger.Ledger, ahead *valueIndexCheck) {
	faults, err := ahead.faults, ahead.err
	if err != nil || len(faults) > 0 || v.Audit.OtherCopies {
		faults, err = valueindex.NewSet(c.dir, c.genesis).Check(c.ctx, checkedLog{c, ahead.size, v.Artifact})
	}
	if err != nil && c.ctx.Err() == nil && !c.report.Damaged() { // else the cause was reported already
		c.find(valueindex.Folder, -1, "%v", err)
	}
	for _, f := range faults {
		c.noteCause(f.Facts) // a repair reports its own outcome
	}
	if c.live != nil {
		for _, f := range faults { // all of them first, so that no merge builds on one
			c.live.Ledger().Indexes.Condemn(f)
		}
	}
	for _, f := range faults {
		if c.live != nil {
			c.add(c.live.Ledger().RepairValueIndex(f))
		} else {
			c.add(base.Finding{File: f.File, Offset: f.Offset, What: f.What + ledger.ValueIndexAdvice, Facts: f.Facts})
		}
	}
}

// checkedLog is the records that the first pass has verified.
type checkedLog struct {
	checker  *checker
	size     uint64
	artifact func(record.ID) ([]byte, error)
}

func (l checkedLog) Size() uint64                          { return l.size }
func (l checkedLog) Artifact(id record.ID) ([]byte, error) { return l.artifact(id) }

func (l checkedLog) Record(seq uint64) ([]byte, error) {
	lines, err := l.lines(seq, seq+1)
	if err != nil {
		return nil, err
	}
	return lines[0], nil
}

// lines returns those of the records [from, to) that belong to the same tile as the first.
func (l checkedLog) lines(from, to uint64) (lines [][]byte, err error) {
	first := from - from%merkle.TileWidth
	_, err = l.checker.linesFrom(first, min(to-first, merkle.TileWidth), func(i uint64, line []byte) {
		if first+i >= from {
			lines = append(lines, bytes.Clone(line))
		}
	})
	return lines, err
}

func (l checkedLog) Groups(from, to uint64, each func(first uint64, lines [][]byte) error) error {
	var group [][]byte
	for seq := from; seq < to; {
		lines, err := l.lines(seq, to)
		if err != nil {
			return err
		}
		for _, line := range lines {
			if seq++; !bytes.HasPrefix(line, []byte(`{"v":1,"kind":"commit",`)) {
				group = append(group, line)
				continue
			}
			if err := each(from, group); err != nil {
				return err
			}
			from, group = seq, nil
		}
	}
	return nil
}

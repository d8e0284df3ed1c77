package check

import (
	"bytes"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/storage/valueindex"
	"graven/record"
)

// checkValueIndex compares the value index with the first size records, which v has replayed. A vault that this process
// can write gets its faulty files replaced.
func (c *checker) checkValueIndex(v *ledger.Ledger, size uint64) {
	faults, err := valueindex.New(c.dir, c.genesis).Check(c.ctx, replayedLog{v, size})
	if err != nil && c.ctx.Err() == nil && !c.report.Damaged() { // else the cause was reported already
		c.find(valueindex.Folder, -1, "%v", err)
	}
	if c.live != nil {
		for _, f := range faults { // all of them first, so that no merge builds on one
			c.live.Ledger().Values.Condemn(f)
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

// replayedLog is the records that a check has verified.
type replayedLog struct {
	ledger *ledger.Ledger
	size   uint64
}

func (l replayedLog) Size() uint64                          { return l.size }
func (l replayedLog) Record(seq uint64) ([]byte, error)     { return l.ledger.Journal.Line(seq) }
func (l replayedLog) Artifact(id record.ID) ([]byte, error) { return l.ledger.Artifact(id) }

func (l replayedLog) Groups(from, to uint64, each func(first uint64, lines [][]byte) error) error {
	const linesAtOnce = 256
	var group [][]byte
	for seq := from; seq < to; {
		lines, err := l.ledger.Journal.Lines(seq, min(to, seq+linesAtOnce))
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

package ledger

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/util/iox"
	"graven/internal/util/pipeline"
)

// A small value is hashed when it enters a mirror. Of a large one only chunk blocks come, and nothing
// says that they make the value which an op names. So it is read once before a checkpoint over it is shown.

// OpenPatience is how long an open may take for that. What takes longer is left to the next sync.
const OpenPatience = 5 * time.Second

// largeValuesMemory bounds what [View.HoldsLarge] reads at a time.
const largeValuesMemory = 32 << 20

// chunksField is in the op line of every chunked value. A line has one spelling, so others need not be parsed.
const chunksField = `,"chunks":`

// HoldsLarge hashes the chunked values of the records [from, to), which the ledger has applied.
func (w *View) HoldsLarge(ctx context.Context, from, to uint64) error {
	const stretch = 512 // lines that are read at once
	return pipeline.Run(ctx, largeValuesMemory, func(q *pipeline.Queue) error {
		for seq := from; seq < to; {
			lines, err := w.ledger.Journal.Lines(seq, min(to, seq+stretch))
			if err = cmp.Or(ctx.Err(), w.ledger.Damaged(err)); err != nil {
				return err
			}
			for _, line := range lines {
				if err := w.queueLarge(q, seq, line); err != nil {
					return err
				}
				seq++
			}
		}
		return nil
	})
}

// queueLarge adds a step for a record that may have chunked values.
func (w *View) queueLarge(q *pipeline.Queue, seq uint64, line []byte) error {
	if !bytes.Contains(line, []byte(chunksField)) && !bytes.Contains(line, []byte(`,"wide":`)) {
		return nil
	}
	rec, err := record.Parse(line)
	if err != nil {
		return fmt.Errorf("a large value of record %d: %w: %w", seq, base.ErrDamaged, err)
	}
	tx, isTx := rec.Body.(*record.Tx)
	if !isTx {
		return nil
	}
	size := w.ledger.Genesis.ChunkSize
	if tx.Wide != nil {
		size += tx.Wide.Size
	}
	return q.Add(int64(size), func(ctx context.Context) {
		if err = w.holdsLargeOf(ctx, line, rec.Seq, tx); err != nil {
			err = fmt.Errorf("a large value of record %d: %w", seq, err)
		}
	}, func() error { return err })
}

func (w *View) holdsLargeOf(ctx context.Context, line []byte, seq uint64, tx *record.Tx) error {
	if tx.Wide != nil {
		text, err := w.ledger.Artifact(tx.Wide.Lines) // OpsOf reports a failure
		if err == nil && !bytes.Contains(text, []byte(chunksField)) {
			return nil
		}
	}
	ops, _, err := w.ledger.OpsOf(line, seq, tx)
	for i := 0; i < len(ops) && err == nil; i++ {
		if ops[i].Chunks == nil {
			continue
		}
		var value *Value
		if value, err = w.StoredValueOf(&ops[i]); err == nil {
			_, err = value.WriteTo(iox.ContextWriter(ctx, io.Discard))
		} else if errors.Is(err, retention.ErrErased) {
			err = nil
		}
	}
	return err
}

package ledger

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"graven/internal/engine/base"
	"graven/record"
	"graven/record/retention"
)

// A small value is hashed when it enters a mirror. Of a large one only chunk blocks come, and nothing
// says that they make the value which an op names. So it is read once before a checkpoint over it is shown.

// OpenPatience is how long an open may take for that. What takes longer is left to the next sync.
const OpenPatience = 5 * time.Second

// HoldsLarge hashes the chunked values of the records [from, to).
func (w *View) HoldsLarge(ctx context.Context, from, to uint64) error {
	const stretch = 512 // lines that are read at once
	for seq := from; seq < to; {
		lines, err := w.ledger.Journal.Lines(seq, min(to, seq+stretch))
		if err = cmp.Or(ctx.Err(), w.ledger.Damaged(err)); err != nil {
			return err
		}
		for _, line := range lines {
			if err := w.holdsLargeOf(ctx, line); err != nil {
				return fmt.Errorf("a large value of record %d: %w", seq, err)
			}
			seq++
		}
	}
	return nil
}

func (w *View) holdsLargeOf(ctx context.Context, line []byte) error {
	if !bytes.Contains(line, []byte(`,"chunks":`)) && !bytes.Contains(line, []byte(`,"wide":`)) {
		return nil // most need not be parsed: a record has one spelling
	}
	rec, err := record.Parse(line)
	if err != nil {
		return fmt.Errorf("%w: %w", base.ErrDamaged, err)
	}
	var ops []record.Op
	if tx, is := rec.Body.(*record.Tx); is {
		ops, _, err = w.ledger.OpsOf(line, rec.Seq, tx)
	}
	for i := 0; i < len(ops) && err == nil; i++ {
		if ops[i].Chunks == nil {
			continue
		}
		var value *Value
		if value, err = w.StoredValueOf(&ops[i]); err == nil {
			_, err = value.WriteTo(discardUntil{ctx})
		} else if errors.Is(err, retention.ErrErased) {
			err = nil
		}
	}
	return err
}

// discardUntil is [io.Discard] until a context ends.
type discardUntil struct{ ctx context.Context }

func (d discardUntil) Write(p []byte) (int, error) { return len(p), d.ctx.Err() }

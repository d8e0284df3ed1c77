package audit

import (
	"context"
	"fmt"

	"connectrpc.com/connect"

	"graven/internal/format/ending"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// watchEnd applies the rule of package [ending] to a record. It needs no position of its own, because it may see a
// record twice. Whether anything kept a removed vault is for the retention watch to say.
func (r *round) watchEnd(ctx context.Context, seq uint64, g proof.GroupRecord) error {
	if seq <= r.end.Closed || seq == r.end.Removed {
		return nil
	}
	if r.end.Closed == 0 && !mayContain(g, `"space":"00","key":"`+ending.Prefix, `"space":"00","key64"`) {
		return nil
	}
	rec, ops, err := r.opsOf(ctx, seq, g)
	if connect.CodeOf(err) == connect.CodePermissionDenied && r.end.Closed == 0 {
		return nil // only an administrator gets the ops of a wide transaction with grants
	}
	if err != nil {
		return fmt.Errorf("the ops of record %d: %w", seq, err)
	}
	before := r.end
	if seq < before.Removed {
		before.Removed = 0
	}
	next := before
	if rec.Kind == record.KindTx {
		next, err = before.Next(seq, ops)
	} else if rec.Kind == record.KindPolicy && before.Removed != 0 {
		err = ending.ErrRemoved
	}
	if err != nil {
		return r.breached(seq, g.Line, err)
	}
	if next != before {
		r.end = next
	}
	return nil
}

package client

import (
	"context"
	"strconv"
	"strings"

	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// Inventory implements [retention.Administrator]. It requires the role audit or admin. The answer is unverified.
func (r *Retention) Inventory(ctx context.Context, values bool) (*retention.Inventory, error) {
	return readReport[retention.Inventory](ctx, r, "inventory?values="+strconv.FormatBool(values))
}

// ConfirmHolds implements [retention.Administrator]. It requires the role admin.
func (r *Retention) ConfirmHolds(ctx context.Context, by retention.Change) (uint64, error) {
	confirms := func(key string) bool { return strings.HasPrefix(key, retain.ConfirmedPrefix) }
	return r.put(ctx, "holds-confirmed", retention.Change{Reason: by.Reason}, putsNote(confirms, retain.Note{Reason: by.Reason}))
}

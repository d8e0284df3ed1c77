package client

import (
	"context"
	"net/http"
	"strconv"
	"strings"

	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

var _ retention.Recoverer = (*Retention)(nil)

// Inventory implements [retention.Recoverer]. It requires the role audit or admin. The answer is unverified.
func (r *Retention) Inventory(ctx context.Context, values bool) (*retention.Inventory, error) {
	inventory := &retention.Inventory{}
	if err := r.c.callJSON(ctx, http.MethodGet, "/retention/"+r.c.vault+"/inventory?values="+strconv.FormatBool(values), nil, inventory); err != nil {
		return nil, err
	}
	return inventory, nil
}

// ConfirmHolds implements [retention.Recoverer]. It requires the role admin.
func (r *Retention) ConfirmHolds(ctx context.Context, by retention.Change) (uint64, error) {
	confirms := func(key string) bool { return strings.HasPrefix(key, retain.ConfirmedPrefix) }
	return r.put(ctx, "holds-confirmed", retention.Change{Reason: by.Reason}, putsNote(confirms, retain.Note{Reason: by.Reason}))
}

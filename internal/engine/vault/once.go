package vault

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"unicode/utf8"

	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/format/record"
)

// Once is the idempotency id of a request for which the server builds the transaction, as in SQL. A repetition may build
// another transaction, and the first answer is not in the log. So it is refused instead of answered again.
//
// A Once that is nil or has no ID refuses nothing.
type Once struct {
	ID        string
	committed atomic.Bool
}

type onceKey struct{}

// In returns a context that takes o to the code that commits.
func (o *Once) In(ctx context.Context) context.Context { return context.WithValue(ctx, onceKey{}, o) }

// OnceIn returns what [Once.In] has put into a context, or nil.
func OnceIn(ctx context.Context) *Once {
	o, _ := ctx.Value(onceKey{}).(*Once)
	return o
}

// IsOpen reports whether the request has an id, and has not committed with it.
func (o *Once) IsOpen() bool { return o != nil && o.ID != "" && !o.committed.Load() }

// Commit calls commit, and gives the id to the first transaction that succeeds. The error for a repetition has the
// reason [errreason.Repeated].
func (o *Once) Commit(ctx context.Context, tx *Tx, commit func(context.Context, *Tx) (*Receipt, error)) (*Receipt, error) {
	if !o.IsOpen() {
		return commit(ctx, tx)
	}
	tx.ID = o.ID
	receipt, err := commit(ctx, tx)
	if conflict, is := errors.AsType[*base.ConflictError](err); is && conflict.ID != "" {
		return nil, o.repeated(conflict.Seq)
	}
	if err == nil && receipt.Replayed {
		return nil, o.repeated(receipt.Seq)
	}
	o.committed.Store(err == nil)
	return receipt, err
}

// Check refuses an invalid id, and one with which the actor has committed. The Once must be open.
func (o *Once) Check(v *Vault, actor string) error {
	if len(o.ID) > record.MaxName || !utf8.ValidString(o.ID) {
		return fmt.Errorf("%w: an idempotency id must be valid UTF-8 of at most %d bytes", base.ErrInvalid, record.MaxName)
	}
	seq, used, err := v.Used(actor, o.ID)
	if err != nil || !used {
		return err
	}
	return o.repeated(seq)
}

func (o *Once) repeated(seq uint64) error {
	return errreason.Repeated.Errorf("%w: the request with the id %q is already committed as record %d, and is not applied again", base.ErrConflict, o.ID, seq)
}

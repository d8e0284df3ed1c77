package server

// A client such as graven events add files its events itself, and commits the batches as a transaction. The operator gets the
// same warnings as for events that the server files.

import (
	"context"
	"errors"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/events/eventfiling"
	"graven/internal/events/eventlog"
	"graven/internal/format/record/events"
	"graven/internal/wire/ledgerpb"
)

// noteBatch remembers a put that may be a batch of events.
func (b *builder) noteBatch(key []byte, put *ledgerpb.Put) {
	name := events.StreamOf(key)
	if name == "" || events.IsPointer(key) {
		return
	}
	if b.batches == nil {
		b.batches = map[string][]eventfiling.Batch{}
	}
	b.batches[name] = append(b.batches[name], eventfiling.Batch{Key: key, Type: put.Type, Value: put.GetBytes()})
}

// reportBatches counts and logs the warnings about the batches of record seq. It is durable, so a failure is only logged.
func (b *builder) reportBatches(ctx context.Context, seq uint64) {
	for name := range b.batches {
		if err := b.reportStream(ctx, seq, name); err != nil {
			b.s.intake.warnings.uncounted(b.s.now(), b.vault.Name(), name, err)
		}
	}
}

func (b *builder) reportStream(ctx context.Context, seq uint64, name string) error {
	stream, err := eventlog.Find(b.vault, name)
	if errors.Is(err, base.ErrNotFound) || errors.Is(err, base.ErrInvalid) { // they are ordinary keys
		return nil
	}
	if err != nil {
		return err
	}
	var total eventfiling.Counts
	for _, batch := range b.batches[name] {
		if err := ctx.Err(); err != nil {
			return err
		}
		if batch.Value == nil { // it came as text or as an upload
			if batch.Value, err = committedValue(ctx, b.vault, seq, batch.Key); err != nil {
				return err
			}
		}
		counts, err := eventfiling.Recount(*stream, batch)
		if err != nil {
			return err
		}
		total.Add(counts)
	}
	b.s.intake.warnings.report(b.s.now(), b.vault.Name(), b.tx.Actor, stream, &total)
	return nil
}

// committedValue reads a write-once key that record seq has written.
func committedValue(ctx context.Context, v *vault.Vault, seq uint64, key []byte) ([]byte, error) {
	w, err := v.Await(ctx, seq) // a follower may apply the record after its leader has answered
	if err != nil {
		return nil, err
	}
	e, err := w.Get(key)
	if err != nil {
		return nil, err
	}
	value, err := w.Value(e)
	if err != nil {
		return nil, err
	}
	return value.Bytes()
}

package eventlog

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/events/eventcalls"
	"graven/internal/events/eventfiling"
	streams "graven/internal/events/eventlog"
	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
)

// eventVault implements [eventcalls.Vault].
type eventVault struct {
	Vault *vault.Vault
	Actor string
	Sign  func(record.VaultID, record.ID) (record.Sig, error)
}

func (l *Log) engine() eventVault { return eventVault{(*vault.Vault)(l.Vault), l.Actor, l.Sign} }

// Open leaves out the class unless the transaction is signed. The vault gives any other the class of its bindings.
func (v eventVault) Open(ctx context.Context, name string, _ bool) (*events.Stream, error) {
	s, err := streams.Open(ctx, v.Vault, name, streams.Create, retention.Change{Actor: v.Actor, Sign: v.Sign})
	if err != nil || v.Sign == nil {
		return s, err
	}
	described := []events.Stream{*s}
	return &described[0], streams.AddClasses(ctx, v.Vault, described)
}

func (v eventVault) Commit(ctx context.Context, id, class string, batches []eventfiling.Batch) (*events.Appended, error) {
	tx := &vault.Tx{Actor: v.Actor, Sign: v.Sign, ID: id, Class: class}
	for _, b := range batches {
		content := vault.Bytes(b.Value).Encrypted("", b.Subject)
		if b.Subject == "" {
			var err error
			if content, err = v.Vault.StageKey(ctx, bytes.NewReader(b.Value), class, b.Key); err != nil {
				return nil, err
			}
			defer content.Discard() // it does nothing once the transaction has taken the value
		}
		tx.Put(b.Key, content, vault.PutOptions{Type: b.Type})
	}
	r, err := v.Vault.Commit(ctx, tx)
	if err != nil {
		return nil, err
	}
	return &events.Appended{Seq: r.Seq, Replayed: r.Replayed, Warnings: r.Warnings}, nil
}

func (v eventVault) Transaction(ctx context.Context, seq uint64) (string, []record.Op, error) {
	w, err := v.Vault.Await(ctx, seq) // the record may still be on its way
	if err != nil {
		return "", nil, err
	}
	line, err := w.Record(seq)
	if err != nil {
		return "", nil, err
	}
	r, err := record.Parse(line)
	if err != nil {
		return "", nil, err
	}
	tx, is := r.Body.(*record.Tx)
	if !is {
		return "", nil, fmt.Errorf("%w: record %d is not a transaction", base.ErrDamaged, seq)
	}
	ops, err := w.Ops(seq)
	return tx.ID, ops, err
}

func (v eventVault) Value(_ context.Context, seq uint64, _ int, op *record.Op) ([]byte, error) {
	value, err := v.Vault.View().ValueAt(seq, op)
	if err != nil {
		return nil, err
	}
	return value.Bytes()
}

// Explain takes a poisoned, read-only or closed vault for lost, because only opening it again would help.
func (eventVault) Explain(err error) eventcalls.Failure {
	f := eventcalls.Failure{Err: err, Unknown: errors.Is(err, base.ErrUnknown) || errors.Is(err, base.ErrPoisoned)}
	conflict, _ := errors.AsType[*base.ConflictError](err)
	switch {
	case conflict != nil && conflict.ID != "":
		f.Cause, f.Seq = eventcalls.UsedID, conflict.Seq
	case errors.Is(err, base.ErrConflict):
		f.Cause = eventcalls.Stale
	case errors.Is(err, base.ErrFull), errors.Is(err, base.ErrBusy), errors.Is(err, base.ErrUnknown), errors.Is(err, base.ErrNotLeader), errors.Is(err, retention.ErrClock):
		f.Cause = eventcalls.Temporary
	case errors.Is(err, errreason.WriteOnce):
		f.Cause = eventcalls.UsedKey
	case errors.Is(err, errreason.VaultClosed):
	case errors.Is(err, base.ErrDenied):
		f.Cause = eventcalls.Denied
	case errors.Is(err, base.ErrInvalid), errors.Is(err, base.ErrLimit):
		f.Cause = eventcalls.Refused
	}
	return f
}

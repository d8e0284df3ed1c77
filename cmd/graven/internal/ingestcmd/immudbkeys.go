package ingestcmd

import (
	"bytes"
	"context"
	"errors"

	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/ingest/immudb"
)

// ledgerKeys is a ledger as [immudb.Keys].
type ledgerKeys struct {
	ledger target.Ledger
	reason string
}

func (k ledgerKeys) Refresh(ctx context.Context) error { return k.ledger.Refresh(ctx) }

func (k ledgerKeys) Any(prefix []byte) (bool, error) {
	for _, err := range k.ledger.View().List(ledger.Query{Prefix: prefix, Limit: 1}) {
		return err == nil, err
	}
	return false, nil
}

func (k ledgerKeys) Seq(key []byte, at uint64) (seq uint64, err error) {
	view := k.ledger.View()
	if at > 0 {
		if view, err = view.At(at); err != nil {
			return 0, err
		}
	}
	e, err := view.Get(key)
	if errors.Is(err, base.ErrNotFound) {
		return 0, nil
	}
	return e.Seq, err
}

func (k ledgerKeys) Read(key []byte) ([]byte, uint64, error) {
	view := k.ledger.View()
	e, err := view.Get(key)
	if errors.Is(err, base.ErrNotFound) {
		return nil, 0, nil
	}
	if err != nil {
		return nil, 0, err
	}
	value, err := view.Value(e)
	var b bytes.Buffer
	if err == nil {
		_, err = value.WriteTo(&b)
	}
	if errors.Is(err, retention.ErrErased) {
		err = &immudb.ErasedError{Type: e.Type, Err: err}
	}
	return b.Bytes(), e.Seq, err
}

func (k ledgerKeys) Commit(ctx context.Context, writes []immudb.Write) (uint64, error) {
	tx, err := k.ledger.Begin("", target.Filing{Reason: k.reason})
	if err != nil {
		return 0, err
	}
	var staged []target.Content
	defer func() {
		for _, c := range staged {
			c.Discard()
		}
	}()
	for _, w := range writes {
		if w.Delete {
			tx.Delete(w.Key, vault.DeleteOptions{AllowAbsent: true, If: &w.If})
			continue
		}
		c, err := k.ledger.StageKey(ctx, bytes.NewReader(w.Value), target.Filing{}, w.Key)
		if err != nil {
			return 0, err
		}
		staged = append(staged, c)
		tx.Put(w.Key, c, vault.PutOptions{Type: w.Type, If: &w.If})
	}
	receipt, err := k.ledger.Commit(ctx, tx)
	if err != nil {
		return 0, err
	}
	staged = nil
	return receipt.Seq, nil
}

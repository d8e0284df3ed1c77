package timestamps

import (
	"context"
	"encoding/json"

	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/stamping"
)

const jsonType = "application/json"

// write is a transaction in the system space under construction.
type write struct {
	vault  *vault.Vault
	tx     vault.Tx
	staged []vault.Content
	err    error // the first one
}

func (s *Stamper) write() *write {
	w := &write{vault: s.vault}
	w.tx.In(record.SpaceSystem)
	return w
}

var absent = &record.Cond{Kind: record.Absent}

// put adds a value of any size.
func (w *write) put(ctx context.Context, key string, value []byte, mediaType string, cond *record.Cond) {
	if w.err != nil {
		return
	}
	var c vault.Content
	if c, w.err = w.vault.StageBytes(ctx, value, ""); w.err == nil {
		w.staged = append(w.staged, c)
		w.tx.Put([]byte(key), c, vault.PutOptions{Type: mediaType, If: cond})
	}
}

func (w *write) discard() {
	for _, c := range w.staged {
		c.Discard()
	}
}

func (w *write) commit(ctx context.Context) (uint64, error) {
	if w.err != nil {
		return 0, w.err
	}
	receipt, err := w.vault.Commit(ctx, &w.tx)
	if err != nil {
		return 0, err
	}
	return receipt.Seq, nil
}

// commitSeal adds a token with its table, and commits. A crash before the commit loses only the token, and the next run
// asks for another.
func (w *write) commitSeal(ctx context.Context, s *seal, table *sections, report *stamping.Report) error {
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	w.put(ctx, s.key, text, jsonType, absent)
	w.put(ctx, s.tableKey(), table.encode(), "", absent)
	w.putCRLs(ctx, s)
	if s.Seq, err = w.commit(ctx); err == nil {
		report.Stamps = append(report.Stamps, s.Stamp)
	}
	return err
}

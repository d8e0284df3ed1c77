package sql

import (
	"bytes"
	"context"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/sql/scratch"
	"graven/internal/sql/tables"
)

// singleRecord is the setting of a client that proves its writes from the transaction's record, and so cannot use early writes.
const singleRecord = "graven.single_record"

// DryRunSetting, while it is on, makes transactions that run every check of their statements, at any size, and cannot commit.
const DryRunSetting = "graven.dry_run"

// applyDryRun makes the transaction of a reader that is about to write a dry run, if the setting says so.
func (s *Session) applyDryRun(r *tables.Reader) {
	if r != nil && s.settings[DryRunSetting] == "on" {
		r.DryRun()
	}
}

// outlet gives a transaction of a session what it needs to be larger than one record.
type outlet struct{ session *Session }

func (o outlet) Context() context.Context { return o.session.ctx }
func (o outlet) Limits() tables.Limits    { return o.session.db.limits }
func (o outlet) Newest() tables.View      { return o.session.db.view() }

func (o outlet) Stage(ctx context.Context, value []byte) (vault.Content, error) {
	return o.session.db.ledger.StageBytes(ctx, value, "")
}

func (o outlet) Commit(ctx context.Context, tx *vault.Tx) (uint64, error) {
	tx.Actor = o.session.actor
	receipt, err := o.session.db.ledger.Commit(ctx, tx)
	if err != nil {
		return 0, err
	}
	o.session.warnings.add(receipt)
	return receipt.Seq, nil
}

func (o outlet) TempFile() (scratch.File, error) { return o.session.db.tempFile() }

// skipReserved keeps a transaction from using a number again that it has reserved before ROLLBACK TO.
func (s *Session) skipReserved() error {
	r := s.txn.reader
	if !r.WritesEarly() {
		return nil
	}
	c, err := s.txn.catalog, error(nil)
	if c == nil {
		if c, err = s.catalogAt(r.View); err != nil {
			return err
		}
	}
	if c.Last < r.Reserved() {
		c = c.Clone()
		c.Last, s.txn.catalog = r.Reserved(), c
	}
	for number, last := range r.ReservedIndexes() {
		if t := c.TableNumbered(number); t != nil && t.Number == number && t.Last < last {
			c, t = c.Clone(), t.Clone()
			t.Last, s.txn.catalog = last, c
			c.Add(t)
		}
	}
	return nil
}

// makeSpace returns the definition under which to insert a row into t. When the transaction is about to outgrow one
// record and t is small, it gives t a new number, under which any number of rows can be written early.
func (w *writer) makeSpace(t *tables.Table) (*tables.Table, error) {
	r := w.reader
	if renewed := w.renewed[t]; renewed != nil {
		return renewed, nil
	}
	if !r.Crowded() || r.Held || r.Outlet == nil || r.Owns(t.RowPrefix(0)) || t.AppendOnly || t.Temporary() || r.Large == t.Number {
		return t, nil
	}
	if err := r.Relieve(); err != nil || r.Owns(t.RowPrefix(0)) {
		return t, err
	}
	if small, err := w.small(t); err != nil || !small {
		r.Large = t.Number
		return t, err
	}
	renewed, catalog, err := w.session.renew(w.ctx, r, t)
	if err != nil {
		return nil, err
	}
	w.catalog = catalog
	w.renewed = map[*tables.Table]*tables.Table{t: renewed}
	for _, list := range [][]touched{w.added, w.gone} {
		for i := range list {
			if a := &list[i]; a.table == t {
				a.table, a.key = renewed, append(renewed.RowPrefix(0), bytes.TrimPrefix(a.key, t.RowPrefix(0))...)
			}
		}
	}
	return renewed, w.session.refresh()
}

// renew copies a table to a new number, with what the transaction has written to it. It returns the new definition, and
// the catalogue that has it.
func (s *Session) renew(ctx context.Context, r *tables.Reader, t *tables.Table) (renewed *tables.Table, c *tables.Catalog, err error) {
	renewed = t.Clone()
	err = s.guarded(ctx, r, nil, func() error {
		d, end, err := s.definer(ctx, r)
		defer end()
		if err != nil {
			return err
		}
		c = d.catalog
		return d.moveRows(t, renewed)
	})
	return renewed, c, err
}

// moveRows gives renewed, a copy of the definition t, a new number and the rows of t. It drops the writes under the old number.
func (d *definer) moveRows(t, renewed *tables.Table) error {
	renewed.AppendOnly = false // only this transaction can have set it, and the protection begins after its record
	if err := d.renumber(renewed); err != nil {
		return err
	}
	renewed.AppendOnly = t.AppendOnly
	if err := d.save(tables.TablePrefix, t.Name, renewed); err != nil { // the reader may move while it waits for the table's lock
		return err
	}
	for _, err := range d.reader.View.List(ledger.Query{Prefix: t.RowPrefix(0), Limit: 1}) {
		if err != nil {
			return tables.LedgerError(err)
		}
		if err := d.streamRows(t, renewed, func(rows [][]any) ([][]any, error) { return rows, nil }); err != nil {
			return err
		}
		return d.reader.Abandon(t)
	}
	return d.reader.Transfer(t, renewed.Number)
}

// small reports whether copying the committed rows of a table costs no more than what the transaction has written so far.
func (w *writer) small(t *tables.Table) (bool, error) {
	limits, rows, size := w.session.db.limits, 0, uint64(0)
	for e, err := range w.reader.View.List(ledger.Query{Prefix: t.RowPrefix(0)}) {
		if rows, size = rows+1, size+e.Size; err != nil || rows > limits.Keys || size > uint64(limits.Bytes) {
			return false, tables.LedgerError(err)
		}
		if t.Encrypted() { // an erased row cannot be copied
			if _, err := w.reader.View.Bytes(e); tables.Erasure(err) != nil {
				return false, nil
			}
		}
	}
	return true, nil
}

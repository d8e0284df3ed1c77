package sql

import (
	"graven/internal/sql/tables"
)

// fill makes the entries of a new index within the transaction, which has saved t with that index. If they outgrow one
// record, they are written early, and the table's rows and other indexes stay as they are.
//
// The entries are written in sorted slices, because the ledger takes new keys several times faster in key order.
func (d *definer) fill(t *tables.Table, x *tables.Index) error {
	if err := checkEncryption(t); err != nil {
		return err
	}
	d.session.noteIndexed(t)
	entries, sliceBytes := t.NewIndexEntries(x), d.session.db.limits.SortBytes
	err := d.reader.Each(t, d.unindexed, func(key []byte, row []any) error {
		at, id, err := d.session.entry(d.catalog, t, x, row, key)
		if err != nil || at == nil {
			return err
		}
		if entries.Add(at, id); entries.Size() < sliceBytes {
			return d.interrupted(entries.Len())
		}
		full := entries
		entries = t.NewIndexEntries(x)
		return d.putEntries(t, x, full)
	})
	if err != nil {
		return err
	}
	return d.putEntries(t, x, entries)
}

// putEntries sorts entries of a new index and writes them. It refuses a key that the index already has.
func (d *definer) putEntries(t *tables.Table, x *tables.Index, entries *tables.IndexEntries) error {
	if i := entries.Sort(); i >= 0 {
		_, id := entries.At(i)
		return d.duplicateOf(t, x, id)
	}
	for i := range entries.Len() {
		key, id := entries.At(i)
		if len(id) > 0 { // any other key ends with its row's id
			if _, there, err := d.reader.Get(key); err != nil {
				return err
			} else if there {
				return d.duplicateOf(t, x, id)
			}
		}
		if err := d.reader.Put(key, id, false); err != nil {
			return err
		}
		if err := d.interrupted(i); err != nil {
			return err
		}
	}
	return nil
}

// duplicateOf returns the error for the row with an id, whose key another row has in a new unique index.
func (d *definer) duplicateOf(t *tables.Table, x *tables.Index, id []byte) error {
	row, err := d.row(t, append(t.RowPrefix(0), id...))
	if err != nil {
		return err
	}
	return d.session.duplicate(d.catalog, t, x, row, true)
}

// interrupted returns the error of a cancelled statement. It looks only once in a batch of steps.
func (d *definer) interrupted(step int) error {
	if step%batchRows == 0 && d.ctx.Err() != nil {
		return canceled(d.ctx)
	}
	return nil
}

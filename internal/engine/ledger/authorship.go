package ledger

import (
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/format/authorship"
	"graven/internal/format/record"
)

// Authorship returns who wrote the transaction in a record, when and why. Pass the Seq of an [Entry]. An encrypted reason is
// decrypted, and an erased one is no error. If the record is not a transaction, the error is [base.ErrNotFound].
func (w *View) Authorship(seq uint64) (record.Authorship, error) {
	line, err := w.Record(seq)
	if err != nil {
		return record.Authorship{}, err
	}
	r, err := record.Parse(line)
	if err != nil {
		return record.Authorship{}, fmt.Errorf("record %d: %w: %w", seq, base.ErrDamaged, err)
	}
	tx, is := r.Body.(*record.Tx)
	if !is {
		return record.Authorship{}, fmt.Errorf("transaction %d: %w: the record is of another kind", seq, base.ErrNotFound)
	}
	ops, err := w.Ops(seq)
	if err != nil {
		return record.Authorship{}, err
	}
	a := record.Authorship{Actor: tx.Actor, Time: r.Time}
	err = authorship.AddReason(&a, ops, func(number int) ([]byte, error) {
		value, err := w.ValueAt(seq, &ops[number])
		if err != nil {
			return nil, err
		}
		return value.Bytes()
	})
	return a, err
}

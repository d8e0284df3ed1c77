package target

// This file finds the words for what a write did. They are only for a person, and nothing here can fail a command whose
// write is durable.

import (
	"bytes"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/vault"
	"graven/internal/format/describe"
	"graven/internal/format/record"
)

// VersionWritten returns the number of the version of a key that a committed transaction wrote, or 0 if that is not
// known. It asks no server, so it also works for a caller who may only write. In a lane, home decides the number later.
func VersionWritten(v Ledger, tx Transaction, r *vault.Receipt, key []byte) uint64 {
	var ops []record.Op
	switch v := v.(type) {
	case Stored:
		ops, _ = v.View().Ops(r.Seq)
	case *Remote:
		ops = tx.(*remoteTx).committed
	}
	for i := range ops {
		if op := &ops[i]; op.Kind.WritesKey() && op.Space == record.SpaceUser && bytes.Equal(op.Key, key) {
			return op.N
		}
	}
	return 0
}

// describeChange says what a record did, in the words of graven log. It reads only that record.
func describeChange(w View, seq uint64) string {
	const unread = "made the change"
	line, err := w.Record(seq)
	if err != nil {
		return unread
	}
	rec, err := record.Parse(line)
	if err != nil {
		return unread
	}
	return cli.Sentence(describe.Record(rec, nil, describe.Source{}).What)
}

package server

import (
	"cmp"

	"graven"
	"graven/record"
	"graven/server/ledgerpb"
)

// writes reports whether an op is more than a condition.
func writes(op *ledgerpb.Op) bool {
	return op.GetPut() != nil || op.GetDelete() != nil || op.GetAppend() != nil
}

// mayAppend returns the vault if the caller may append a value. That requires the right to write all keys, except for a
// reason that concludes other writes.
func (b *builder) mayAppend(m *ledgerpb.Append, concludes bool) (*graven.Vault, error) {
	if m.GetType() != record.TypeReason {
		return b.desk.May(write, nil)
	}
	if m.GetUpload() != "" {
		return nil, invalid("a reason cannot be an upload; send it in the field text")
	}
	if err := record.CheckReason(cmp.Or(m.GetText(), string(m.GetBytes()))); err != nil {
		return nil, invalid("%v", err)
	}
	if !concludes {
		return b.desk.May(write, nil)
	}
	return b.vault, nil
}

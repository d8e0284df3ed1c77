package server

import (
	"bytes"
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/wire/ledgerpb"
)

// writes reports whether an op is more than a condition.
func writes(op *ledgerpb.Op) bool {
	return op.GetPut() != nil || op.GetDelete() != nil || op.GetAppend() != nil
}

// mayAppend returns the vault if the caller may append a value. That requires the right to write all keys, except for a
// reason that concludes other writes.
func (b *builder) mayAppend(m *ledgerpb.Append, concludes bool) (*vault.Vault, error) {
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

// getReason answers with the reason of a transaction. A reason may mention all that its transaction writes, so a grant
// for a prefix gets it only if nothing else is written. Such a grant learns nothing about other records.
func (s *Server) getReason(w http.ResponseWriter, r *http.Request) {
	v, seq, op, err := s.reasonOf(r)
	if err != nil {
		fail(w, err)
		return
	}
	s.serveOp(w, r, v, seq, op)
}

func (s *Server) reasonOf(r *http.Request) (v *vault.Vault, seq uint64, reason record.Op, err error) {
	d, err := s.desk(r.Context(), r.PathValue("vault"))
	if err != nil {
		return nil, 0, reason, err
	}
	if seq, err = strconv.ParseUint(r.PathValue("seq"), 10, 64); err != nil {
		return nil, 0, reason, invalid("path %q: expected /records/VAULT/SEQ/reason, where SEQ is a number", r.URL.Path)
	}
	scope := d.Scope(read)
	if v, err = d.vault(read, scope); err != nil {
		return nil, 0, reason, err
	}
	view := v.View()
	if err := reserve(r.Context(), opsMemory(view, seq)); err != nil {
		return nil, 0, reason, err
	}
	ops, err := view.Ops(seq)
	covers := func(prefix []byte) bool { return writesOnlyUnder(ops, prefix) }
	if len(scope) > 0 && !slices.ContainsFunc(d.Scopes(read), covers) {
		return nil, 0, reason, errreason.NeedsGrant.Errorf("%w: %q may read only the reasons of transactions that write nothing but keys with the prefix %q", base.ErrDenied, d.Actor, scope)
	}
	for _, op := range slices.Backward(ops) {
		if op.IsReason() {
			return v, seq, op, nil
		}
	}
	return nil, 0, reason, cmp.Or(err, fmt.Errorf("the reason of record %d: %w", seq, base.ErrNotFound))
}

// writesOnlyUnder reports whether ops write keys with a prefix, and no other data. Companions and locks do not count.
func writesOnlyUnder(ops []record.Op, prefix []byte) (some bool) {
	for i := range ops {
		switch op := &ops[i]; {
		case op.Kind == record.OpIf || retain.KindOf(op).IsCompanion() || retain.IsFact(op):
		case retain.KindOf(op) == retain.KeyVersion && bytes.HasPrefix(op.Key, prefix):
			some = true
		default:
			return false
		}
	}
	return some
}

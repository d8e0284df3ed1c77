package server

import (
	"bytes"
	"cmp"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"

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

// concludes reports whether an op follows a write, and is the last one or a claimed actor before the last one, the reason.
func concludes(ops []*ledgerpb.Op, i int) bool {
	beforeReason := i == len(ops)-2 && ops[i].GetAppend().GetType() == record.TypeClaimedActor && ops[i+1].GetAppend().GetType() == record.TypeReason
	return (i == len(ops)-1 || beforeReason) && slices.ContainsFunc(ops[:i], writes)
}

// mayAppend returns the vault if the caller may append a value. That requires the right to write all keys, except for a
// claimed actor and a reason that conclude other writes.
func (b *builder) mayAppend(m *ledgerpb.Append, concludes bool) (*vault.Vault, error) {
	what, check := "a reason", record.CheckReason
	switch m.GetType() {
	case record.TypeReason:
	case record.TypeClaimedActor:
		if what, check = "a claimed actor", record.CheckClaimedActor; !concludes {
			return nil, invalid("a transaction has one claimed actor; put it after the writes, and before the reason")
		}
	default:
		return b.desk.May(write, nil)
	}
	if m.GetUpload() != "" {
		return nil, invalid("%s cannot be an upload; send it in the field text", what)
	}
	if err := check(cmp.Or(m.GetText(), string(m.GetBytes()))); err != nil {
		return nil, invalid("%v", err)
	}
	if !concludes {
		return b.desk.May(write, nil)
	}
	return b.vault, nil
}

// getAuthorship answers with the reason or the claimed actor of a transaction, by its media type. Either may concern all that
// its transaction writes, so a grant for a prefix gets it only if nothing else is written. Such a grant learns nothing about
// other records.
func (s *Server) getAuthorship(mediaType string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		v, seq, op, err := s.authorshipOp(r, mediaType)
		if err != nil {
			fail(w, err)
			return
		}
		s.serveOp(w, r, v, seq, op)
	}
}

func (s *Server) authorshipOp(r *http.Request, mediaType string) (v *vault.Vault, seq uint64, reason record.Op, err error) {
	name := path.Base(r.URL.Path)
	d, err := s.desk(r.Context(), r.PathValue("vault"))
	if err != nil {
		return nil, 0, reason, err
	}
	if seq, err = strconv.ParseUint(r.PathValue("seq"), 10, 64); err != nil {
		return nil, 0, reason, invalid("path %q: expected /records/VAULT/SEQ/%s, where SEQ is a number", r.URL.Path, name)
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
		return nil, 0, reason, errreason.NeedsGrant.Errorf("%w: %q may read only the reasons and claimed actors of transactions that write nothing but keys with the prefix %q", base.ErrDenied, d.Actor, scope)
	}
	for _, op := range slices.Backward(ops) {
		if op.Kind == record.OpAppend && op.Type == mediaType {
			return v, seq, op, nil
		}
	}
	return nil, 0, reason, cmp.Or(err, fmt.Errorf("the %s of record %d: %w", strings.ReplaceAll(name, "-", " "), seq, base.ErrNotFound))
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

package audit

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"connectrpc.com/connect"

	"graven/internal/format/appendonly"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// maxDefinition bounds a table's definition in bytes; no transaction holds a larger value in one piece.
const maxDefinition = 64 << 20

// tableWatch applies the rule for append-only tables to the records of a vault. It does not read the vault's
// policy: a table is protected from its mark on, so no later policy can hide a breach.
type tableWatch struct {
	set  appendonly.Set
	size uint64 // the records that set stands for
	// withheld is set when the token may not read what the rule needs. The next round tries again.
	withheld bool
}

// unlessWithheld lets a round continue with a warning if the token may not read definitions. Once a protected
// table is known, a refusal ends the round instead: a server must not be able to hide a breach by refusing.
func (r *round) unlessWithheld(err error) error {
	code := connect.CodeOf(err)
	if r.tables.set.Len() > 0 || code != connect.CodePermissionDenied && code != connect.CodeUnauthenticated {
		return err
	}
	r.tables.withheld = true
	r.Withheld++
	r.o.Logger.Warn("append-only tables are not checked; use a token with the audit role", "url", r.URL, "from", r.tables.size, "why", err)
	return nil
}

// watchTables applies the rule to the next record.
func (r *round) watchTables(ctx context.Context, g proof.GroupRecord) error {
	w := &r.tables
	ops, err := r.tableOps(ctx, w.size, g)
	if err != nil {
		return err
	}
	next, err := w.set.Apply(ops, tableSource{r, ctx, w.size, ops})
	if errors.As(err, new(*appendonly.Breach)) {
		return r.breached(w.size, g.Line, err)
	}
	if err == nil {
		w.set, w.size = next, w.size+1
	}
	return err
}

// tableOps returns the ops of a record, or nil if none of them can concern the rule.
func (r *round) tableOps(ctx context.Context, seq uint64, g proof.GroupRecord) ([]record.Op, error) {
	marks := []string{`"space":"73","key":"` + appendonly.TablePrefix, `"space":"73","key64"`}
	if r.tables.set.Len() > 0 {
		marks = []string{`"space":"73"`}
	}
	if !mayContain(g, marks...) {
		return nil, nil
	}
	_, ops, err := r.opsOf(ctx, seq, g)
	return ops, err
}

// tableSource is a transaction of the audited log as [appendonly.Source]. It lives for one call of Apply.
type tableSource struct {
	round *round
	ctx   context.Context
	seq   uint64
	ops   []record.Op
}

func (s tableSource) Definition(i int) ([]byte, error) {
	if s.ops[i].Size > maxDefinition {
		return nil, nil
	}
	value := s.round.client.ValueOf(s.ctx, s.seq, i, &s.ops[i])
	doc, err := io.ReadAll(value)
	if err = errors.Join(err, value.Close()); err != nil {
		return nil, fmt.Errorf("the table definition in op %d of record %d: %w", i, s.seq, err)
	}
	return doc, nil
}

// Replaces reads the key's previous version from the log. The link to it was verified with the group.
func (s tableSource) Replaces(i int) (bool, error) {
	op := &s.ops[i]
	if op.N == 1 {
		return false, nil
	}
	line, err := s.round.tree.entry(op.Prev)
	if err != nil {
		return false, err
	}
	_, earlier, err := s.round.opsOf(s.ctx, op.Prev, proof.GroupRecord{Line: line})
	deleted := slices.ContainsFunc(earlier, func(o record.Op) bool {
		return o.Kind == record.OpDelete && o.Space == op.Space && bytes.Equal(o.Key, op.Key)
	})
	return !deleted, err
}

package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"time"

	"connectrpc.com/connect"

	"graven/internal/appendonly"
	"graven/proof"
	"graven/record"
)

const (
	tablesVersion = 1
	maxTables     = 256 << 20 // bytes of tables.json
	maxDefinition = 64 << 20  // bytes of a table's definition; no transaction holds a larger value in one piece
)

// savedTables is the content of tables.json: the append-only tables after the first Size records. It is derived
// from the log, and is rebuilt if it is missing or unreadable.
type savedTables struct {
	V      int                `json:"v"`
	Size   uint64             `json:"size"`
	Tables []appendonly.Entry `json:"tables"`
}

// tableWatch applies the rule for append-only tables to the records of a vault. It does not read the vault's
// policy: a table is protected from its mark on, so no later policy can hide a breach.
type tableWatch struct {
	set     appendonly.Set
	size    uint64 // the records that set stands for
	saved   uint64 // the size in tables.json
	savedAt time.Time
	// withheld is set when the token may not read what the rule needs. The next round tries again.
	withheld bool
}

// readTables loads what earlier rounds have found.
func (r *round) readTables() error {
	r.tables = tableWatch{savedAt: time.Now()}
	b, err := r.folder.ReadFile(tablesFile, maxTables)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var saved savedTables
	if json.Unmarshal(b, &saved) != nil || saved.V != tablesVersion || saved.Size > r.Size ||
		slices.ContainsFunc(saved.Tables, func(e appendonly.Entry) bool { return e.Table == nil }) {
		r.o.Logger.Warn("checking append-only tables from the first record", "url", r.URL, "why", r.path(tablesFile)+" cannot be used")
		return nil
	}
	r.tables.set, r.tables.size, r.tables.saved = appendonly.NewSet(saved.Tables), saved.Size, saved.Size
	return nil
}

// saveTables makes the watch's position durable, if it has moved.
func (r *round) saveTables() error {
	w := &r.tables
	if w.size == w.saved {
		return nil
	}
	b, err := json.Marshal(savedTables{tablesVersion, w.size, w.set.Entries()})
	if err == nil {
		err = r.folder.Replace(tablesFile, append(b, '\n'))
	}
	if err == nil {
		w.saved, w.savedAt = w.size, time.Now()
	}
	return err
}

// catchUpTables reads the records that an earlier round has checked but the watch has not seen. That happens after
// a crash, and in a folder that an older auditor has used.
func (r *round) catchUpTables(ctx context.Context, size uint64) error {
	for r.tables.size < size && !r.tables.withheld {
		r.tree.forget(r.tables.size)
		line, err := r.tree.entry(r.tables.size)
		if err == nil {
			err = r.watchRecord(ctx, proof.GroupRecord{Line: line})
		}
		if err = r.unlessWithheld(err); err != nil {
			return err
		}
	}
	return nil
}

// watchTables applies the rule to a verified group that follows the first size records.
func (r *round) watchTables(ctx context.Context, size uint64, group []proof.GroupRecord) error {
	for i, g := range group {
		if size+uint64(i) != r.tables.size || r.tables.withheld {
			continue
		}
		if err := r.unlessWithheld(r.watchRecord(ctx, g)); err != nil {
			return err
		}
	}
	return nil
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

// watchRecord applies the rule to the next record.
func (r *round) watchRecord(ctx context.Context, g proof.GroupRecord) error {
	w := &r.tables
	ops, err := r.tableOps(ctx, w.size, g)
	if err != nil {
		return err
	}
	next, err := w.set.Apply(ops, tableSource{r, ctx, w.size, ops})
	if errors.As(err, new(*appendonly.Breach)) {
		f := found(Unsound, "record %d: %v", w.size, err)
		f.proof, _ = r.proveRecord(w.size, g.Line) // the finding stands without it
		return f
	}
	if err != nil {
		return err
	}
	if w.set, w.size = next, w.size+1; time.Since(w.savedAt) >= keepEvery {
		return r.saveTables()
	}
	return nil
}

// tableOps returns the ops of a record, or nil if none of them can concern the rule.
func (r *round) tableOps(ctx context.Context, seq uint64, g proof.GroupRecord) ([]record.Op, error) {
	// Op lines have one spelling, so a search spares most records a second parse.
	marks := [][]byte{[]byte(`"space":"73","key":"` + appendonly.TablePrefix), []byte(`"space":"73","key64"`)}
	if r.tables.set.Len() > 0 {
		marks = [][]byte{[]byte(`"space":"73"`)}
	}
	concerns := func(line []byte) bool {
		return slices.ContainsFunc(marks, func(mark []byte) bool { return bytes.Contains(line, mark) })
	}
	unfetched := g.Ops == nil && bytes.Contains(g.Line, []byte(`"wide":`))
	if !unfetched && !concerns(g.Line) && !slices.ContainsFunc(g.Ops, concerns) {
		return nil, nil
	}
	return r.opsOf(ctx, seq, g)
}

// opsOf returns the ops of a record that is known to be in the log. It fetches the op lines of a wide
// transaction unless g has them.
func (r *round) opsOf(ctx context.Context, seq uint64, g proof.GroupRecord) ([]record.Op, error) {
	rec, err := record.Parse(g.Line)
	if err != nil {
		return nil, found(Unsound, "record %d: %v", seq, err)
	}
	tx, ok := rec.Body.(*record.Tx)
	switch {
	case !ok:
		return nil, nil
	case g.Ops == nil:
		return r.client.Ops(ctx, seq, tx)
	}
	ops, _, err := tx.Wide.Open(append(bytes.Join(g.Ops, []byte{'\n'}), '\n'))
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
	earlier, err := s.round.opsOf(s.ctx, op.Prev, proof.GroupRecord{Line: line})
	deleted := slices.ContainsFunc(earlier, func(o record.Op) bool {
		return o.Kind == record.OpDelete && o.Space == op.Space && bytes.Equal(o.Key, op.Key)
	})
	return !deleted, err
}

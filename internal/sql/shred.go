package sql

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/sql/tables"
)

// Shred is [disposal.Retention.Shred] for a vault that may have encrypted tables. The transaction that shreds also deletes
// the current rows under the shredded keys, with their index entries. Its cost depends on those rows, and on the rows
// that tables had before their subject columns or that look like copies.
// Rows that do not fit into that transaction are deleted just before it.
//
// A row stays if its table is append-only, if the vault is closed, or if a row that is not erased refers to it. No foreign key action runs. The
// report's warnings count such rows. They are unreadable all the same, and queries leave them out.
func Shred(ctx context.Context, v *vault.Vault, request retention.ShredRequest) (*retention.Report, error) {
	return shredWithin(ctx, v, request, record.MaxOps/4) // the facts and the conditions need the rest
}

// Retention returns the vault's [disposal.Retention], with [Shred], [Bind] and [SetClass] in place of its own methods.
func Retention(v *vault.Vault) retention.Administrator {
	return tableRetention{disposal.RetentionOf(v)}
}

type tableRetention struct{ *disposal.Retention }

func (r tableRetention) Shred(ctx context.Context, request retention.ShredRequest) (*retention.Report, error) {
	return Shred(ctx, r.Vault(), request)
}

// shredWithin is Shred with about so many deletes in a transaction.
func shredWithin(ctx context.Context, v *vault.Vault, request retention.ShredRequest, deletes int) (*retention.Report, error) {
	search := rowSearch{}
	kept := map[encryption.KeyID][]string{} // warnings, by the first key of a transaction, which may be planned again
	report, err := retentionadmin.New(v).ShredWith(ctx, request, func(w *ledger.View, tx *vault.Tx, keys []encryption.KeyID) (err error) {
		if len(kept) == 0 && request.DataSubject != "" && !request.Partial {
			if err := search.refuseRemainingRows(ctx, v, w, request, keys); err != nil {
				return err
			}
		}
		e := &eraser{vault: v, by: request.Change, deletes: deletes}
		kept[keys[0]], err = e.run(ctx, w, tx, keys)
		return err
	})
	if report != nil {
		for _, k := range report.Shredded {
			if id, err := encryption.ParseKeyID(k.DataKey); err == nil {
				report.Warnings = append(report.Warnings, notice.Retention.Each(kept[id])...)
			}
		}
	}
	if request.DataSubject != "" {
		err = search.addRemainingRows(ctx, v, request, report, err)
	}
	return report, err
}

// eraser deletes the rows that one transaction shreds.
type eraser struct {
	*writer
	vault   *vault.Vault
	by      retention.Change
	deletes int
	closed  bool // the vault is closed, so all rows stay

	needsReason bool // a table of the deletes so far requires one
}

const shredReason = "the rows are about to be shredded"

// doomedRow is a version of a row that is about to be erased.
type doomedRow struct {
	table *tables.Table
	key   []byte
	seq   uint64
}

// run adds the deletes to tx, and returns warnings about the rows that stay.
func (e *eraser) run(ctx context.Context, w *ledger.View, tx *vault.Tx, keys []encryption.KeyID) (warnings []string, err error) {
	defer caught(&err)
	reader := tables.NewReader(tables.Stored(w), true)
	catalog, err := tables.ReadCatalog(tables.NewReader(reader.View, false))
	if err != nil {
		return nil, err
	}
	rows, err := rowsUnder(ctx, w, catalog, keys)
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	policy, _ := e.vault.Policy()
	e.closed = policy.Closed()
	// It evaluates the expressions of indexes, which depend on neither time nor chance.
	db, err := Open(Vault{e.vault}, Options{Now: func() time.Time { return time.Time{} }})
	if err != nil {
		return nil, err
	}
	s, err := db.Session(e.by.Actor)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.programs.release(s.conn), s.Close()) }()
	if err := s.Configure(ReasonSetting, shredReason); err != nil {
		return nil, err
	}
	s.ctx, s.statement = ctx, reader
	e.writer = &writer{ctx: ctx, session: s, reader: reader, catalog: catalog}
	if _, _, err := reader.Get([]byte(tables.CatalogKey)); err != nil { // a new index or foreign key is a conflict
		return nil, err
	}
	for before := 0; len(rows) != before; { // deleting a row may free those that it refers to
		before = len(rows)
		if rows, err = e.pass(rows); err != nil {
			return nil, err
		}
	}
	return keptWarnings(rows, e.closed), e.reader.AddTo(ctx, tx, nil)
}

// pass deletes the rows that can go, and returns the others. It reads several rows before it deletes them, because a
// scan after a write must sort all writes.
func (e *eraser) pass(rows []doomedRow) (kept []doomedRow, err error) {
	const maxRanges = 2000 // conditions are costly to add to a long transaction
	for some := range slices.Chunk(rows, min(256, e.deletes)) {
		if r := e.reader; len(r.Writes) >= e.deletes || r.Size >= vault.MaxInline/4 || len(r.Ranges) > maxRanges {
			err = e.commitEarly()
		}
		if err = errors.Join(err, e.ctx.Err()); err != nil {
			return nil, err
		}
		var free []touched
		for _, d := range some {
			switch row, stays, err := e.examine(d); {
			case err != nil:
				return nil, err
			case stays:
				kept = append(kept, d)
			case row != nil:
				free = append(free, touched{table: d.table, key: d.key, before: row})
			}
		}
		for _, f := range free {
			e.needsReason = e.needsReason || f.table.RequireReason
			remove := e.remove
			if e.lostAt(f.table, f.key) != nil {
				remove = e.removeLost
			}
			if err := remove(f.table, f.key, f.before, nil); err != nil {
				return nil, err
			}
		}
		e.gone = nil
	}
	return kept, nil
}

// commitEarly commits the deletes so far. After a crash their rows are deleted but not erased, and the same request
// completes the work.
func (e *eraser) commitEarly() error {
	tx := &vault.Tx{Actor: e.by.Actor, Sign: e.by.Sign}
	if e.needsReason { // the transaction that shreds has a note instead
		tx.Reason, e.needsReason = shredReason, false
	}
	if err := e.reader.AddTo(e.ctx, tx, nil); err != nil {
		return err
	}
	if tx.Len() > 0 {
		if _, err := e.vault.Commit(e.ctx, tx); err != nil {
			return err
		}
	}
	defined := e.reader.Points[tables.CatalogKey]
	e.reader = tables.NewReader(tables.Stored(e.vault.View()), true)
	e.reader.Points[tables.CatalogKey], e.session.statement = defined, e.reader
	return nil
}

// examine reads a row, and reports whether it must stay. The row is nil if it was replaced or deleted meanwhile.
func (e *eraser) examine(d doomedRow) (row []any, stays bool, err error) {
	t := d.table
	if e.closed || t.AppendOnly || t.Known() != nil {
		return nil, true, nil
	}
	if it, there, err := e.reader.Peek(d.key); err != nil || !there || it.Entry.Seq != d.seq {
		return nil, false, err
	}
	row, err = e.row(t, d.key)
	if isLost(err) && e.referredOnlyByKey(t) { // once it is erased, no statement can delete it
		row = make([]any, len(t.Columns))
		err = readKey(t, t.Primary, d.key, row)
	}
	if err == nil {
		stays, err = e.isReferred(touched{table: t, key: d.key, before: row})
	}
	if errors.Is(err, retention.ErrNoKey) || errors.Is(err, retention.ErrErased) || errors.Is(err, base.ErrDamaged) {
		return nil, true, nil // a row that cannot be read must not prevent the shred
	}
	return row, stays, err
}

// referredOnlyByKey reports whether the primary key of a row suffices to find all that refer to it.
func (e *eraser) referredOnlyByKey(t *tables.Table) bool {
	for _, l := range e.linksTo(t.Name) {
		if slices.ContainsFunc(l.key.Refs, func(column int) bool { return !slices.Contains(t.Primary, column) }) {
			return false
		}
	}
	return true
}

// isReferred reports whether another row that is not erased refers to a row.
func (e *eraser) isReferred(g touched) (bool, error) {
	for _, l := range e.linksTo(g.table.Name) {
		if g.table.AnyNull(l.key.Refs, g.before) {
			continue
		}
		children, err := e.referring(g, l.table, l.key, true)
		if err != nil || slices.ContainsFunc(children, func(key []byte) bool { return !bytes.Equal(key, g.key) }) {
			return true, err
		}
	}
	return false, nil
}

func keptWarnings(rows []doomedRow, closed bool) (warnings []string) {
	counts := map[*tables.Table]int{}
	for _, row := range rows {
		counts[row.table]++
	}
	for t, n := range counts {
		why := "other rows refer to them, or they could not be read"
		if t.AppendOnly {
			why = "the table is append-only"
		} else if closed {
			why = "the vault is closed"
		}
		warnings = append(warnings, fmt.Sprintf("table %q keeps the keys of erased rows (%d), because %s; queries leave these rows out", t.Name, n, why))
	}
	slices.Sort(warnings)
	return warnings
}

// rowsUnder returns the current rows that are encrypted with some data keys, the newest first. Unlike a call of
// [retain.Uses] for each key, it reads a transaction with the rows of many subjects only once.
func rowsUnder(ctx context.Context, w *ledger.View, c *tables.Catalog, keys []encryption.KeyID) (rows []doomedRow, err error) {
	byPrefix := map[string]*tables.Table{}
	for _, t := range c.Tables.All() {
		if t.Encrypted() {
			byPrefix[string(t.RowPrefix(0))] = t
		}
	}
	if len(byPrefix) == 0 {
		return nil, nil
	}
	err = eachRowUnder(ctx, w, keys, func(seq uint64, op *record.Op) error {
		t := byPrefix[tables.IndexOf(string(op.Key))]
		if t == nil {
			return nil
		}
		now, err := w.In(record.SpaceSQL).Get(op.Key)
		if err == nil && now.Seq == seq {
			rows = append(rows, doomedRow{t, now.Key, seq})
		} else if err != nil && !errors.Is(err, base.ErrNotFound) {
			return err
		}
		return nil
	})
	return rows, err
}

// eachRowUnder calls do for all versions of rows that are encrypted with some data keys, the newest first.
func eachRowUnder(ctx context.Context, w *ledger.View, keys []encryption.KeyID, do func(seq uint64, op *record.Op) error) error {
	return eachOpUnder(ctx, w, keys, record.SpaceSQL, do)
}

// eachOpUnder is [eachRowUnder] for the ops of any space.
func eachOpUnder(ctx context.Context, w *ledger.View, keys []encryption.KeyID, space byte, do func(seq uint64, op *record.Op) error) error {
	names := map[string]bool{}
	for _, id := range keys {
		names[id.Name()] = true
	}
	records, err := recordsUsing(w, keys)
	if err != nil {
		return err
	}
	for _, seq := range slices.Backward(slices.Sorted(maps.Keys(records))) {
		line, err := w.Record(seq)
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		if !bytes.Contains(line, []byte(`"enc":"`)) && (!records[seq] || !bytes.Contains(line, []byte(`,"wide":{`))) {
			continue
		}
		ops, err := w.Ops(seq)
		if err != nil {
			return err
		}
		for _, op := range slices.Backward(ops) {
			if op.Space != space || !names[op.Enc] {
				continue
			}
			if err := do(seq, &op); err != nil {
				return err
			}
		}
	}
	return nil
}

// recordsUsing returns the records that may use some data keys, and for each whether it may be a wide transaction.
func recordsUsing(w *ledger.View, keys []encryption.KeyID) (map[uint64]bool, error) {
	facts, records := w.In(record.SpaceSystem), map[uint64]bool{}
	for _, id := range keys {
		for marker, err := range facts.List(ledger.Query{Prefix: []byte(retain.MarkerPrefix + id.String() + "/"), Deleted: true}) {
			if err != nil {
				return nil, err
			}
			for version, err := range facts.History(marker.Key) {
				if err != nil {
					return nil, err
				}
				for seq := version.Seq + 1; seq <= min(version.Seq+retain.Window, w.Seq()); seq++ {
					records[seq] = records[seq] || seq == version.Seq+1
				}
			}
		}
	}
	return records, nil
}

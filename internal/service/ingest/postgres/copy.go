package postgres

import (
	"context"
	"fmt"
	"slices"

	"graven"
	"graven/internal/service/ingest"
	"graven/record/retention"
)

// Rows from a snapshot are committed in batches of at most so many rows and bytes.
const (
	copyRows  = 5000
	copyBytes = 4 << 20
)

// maxKeylessDeletes is the most rows that a repair deletes singly from a table without a key. Each reads the whole table.
const maxKeylessDeletes = 100

// firstCopy brings the tables to the snapshot of a new slot.
func (in *ingester) firstCopy(ctx context.Context) error {
	if _, err := in.src.dropSlot(ctx, in.state.slot); err != nil { // the cursor does not depend on it
		return err
	}
	row, err := in.src.row(ctx, "SELECT current_setting('max_replication_slots')::int - count(*) >= 2 FROM pg_replication_slots WHERE slot_name !~ '^graven_snapshot_'")
	if err != nil {
		return err
	}
	if row[0] != "t" {
		return ingest.Errorf(nil, slotsHint, "the source has fewer than two free replication slots")
	}
	in.Note("taking a snapshot of the source; this waits for its open transactions")
	snap, err := in.src.snapshot(ctx)
	if err != nil {
		return err
	}
	defer snap.close()
	if len(snap.tables) == 0 {
		in.Note(fmt.Sprintf("publication %q has no tables yet", in.Publication))
	}
	last, err := in.copyTables(ctx, snap)
	if err != nil {
		return err
	}
	// A crash before the commit leaves a slot that the next run drops. After it, the slot has all that the copy lacks.
	if _, err := in.src.row(ctx, "SELECT pg_copy_logical_replication_slot($1, $2, false)", snap.slot, in.state.slot); err != nil {
		return err
	}
	return in.finishCopy(ctx, last)
}

// checkTables repairs from a snapshot what the stream has not brought: new definitions, new tables and stale rows.
func (in *ingester) checkTables(ctx context.Context) error {
	if err := in.src.checkPublication(ctx); err != nil {
		return err
	}
	published, err := in.src.published(ctx, in.src.conn, 0)
	if err != nil {
		return err
	}
	if len(in.state.departed(published)) == 0 && !slices.ContainsFunc(published, func(t *table) bool { return !in.state.tables[t.OID].current(t) }) {
		return nil
	}
	snap, err := in.src.snapshot(ctx)
	if err != nil {
		return err
	}
	defer snap.close()
	if err := in.followTo(ctx, snap.lsn); err != nil {
		return err
	}
	last, err := in.copyTables(ctx, snap)
	if err != nil {
		return err
	}
	return in.finishCopy(ctx, last)
}

// departed returns the tables that were published until now.
func (s state) departed(published []*table) []*table {
	return slices.DeleteFunc(s.sorted(), func(t *table) bool {
		return t.Left || slices.ContainsFunc(published, func(other *table) bool { return other.OID == t.OID })
	})
}

// copyTables makes all tables like those of a snapshot. It returns the last transaction, which gives new tables their
// names, so that no query sees one half copied.
func (in *ingester) copyTables(ctx context.Context, snap *snapshot) (*plan, error) {
	p := in.state.plan()
	if p.lsn != 0 {
		p.lsn = max(p.lsn, snap.lsn)
	}
	for _, t := range p.departed(snap.tables) {
		t = t.clone()
		t.Left, t.relation = true, nil
		p.save(t)
		p.notef("table %s was dropped or has left the publication; the ledger keeps its last rows", t)
	}
	bindings, err := in.db.Bindings(ctx)
	if err != nil {
		return nil, err
	}
	in.db.WarnOfExpiry(bindings, ownTables...)
	var work []*table
	for _, source := range snap.tables {
		if old := p.tables[source.OID]; old == nil {
			if err := in.stage(ctx, p, snap, source, bindings.TableBinding(source.Schema, source.Name)); err != nil {
				return nil, err
			}
		} else if !old.current(source) {
			p.alter(old, source, true)
		}
		if p.tables[source.OID].Stale {
			if err := snap.pin(ctx, source); err != nil {
				return nil, err
			}
			work = append(work, source)
		}
	}
	if err := in.commit(ctx, p); err != nil {
		return nil, advise(err)
	}
	if err := in.hideStaged(ctx, work); err != nil {
		return nil, advise(err)
	}
	fits := make([][]bool, len(work))
	for i, source := range work {
		c := copier{in: in, plan: in.state.plan(), source: source}
		if err := c.run(ctx, snap); err != nil {
			return nil, fmt.Errorf("copying table %s: %w", source, advise(err))
		}
		fits[i] = c.fits
	}
	p = in.state.plan()
	p.lsn = max(p.lsn, snap.lsn)
	for i, source := range work {
		t := p.rename(p.tables[source.OID], source).clone()
		for k := range t.Columns {
			if c := &t.Columns[k]; c.AsText && fits[i][k] && !t.needsText(*c) {
				c.AsText = false
				p.retype(t, *c)
			}
		}
		t.Stale, t.Staged = false, false
		p.save(t)
	}
	return p, nil
}

// stage plans an empty table under a provisional name. If its own name is bound, it has that until [ingester.hideStaged].
func (in *ingester) stage(ctx context.Context, p *plan, snap *snapshot, source *table, b graven.Bound) error {
	if err := snap.checkSubjects(ctx, source, b); err != nil {
		return err
	}
	if !slices.ContainsFunc(in.state.sorted(), source.sameName) {
		rows, err := in.db.Rows(ctx, "SELECT 1 WHERE to_regclass($1) IS NOT NULL", new(source.sqlName()))
		if err != nil {
			return err
		}
		if len(rows) > 0 {
			return ingest.Errorf(graven.ErrConflict, "Rename or drop that table in the vault, or use another vault.", "the vault already has a table %s, which this publication did not create", source)
		}
	}
	t := source.clone()
	if t.Stale, t.Staged = true, true; b.Scope.Kind != retention.OfTable {
		t.Name = provisionalName()
	}
	p.create(t, source.String())
	return nil
}

// finishCopy commits the last transaction of a copy.
func (in *ingester) finishCopy(ctx context.Context, last *plan) error {
	if last.empty() && last.lsn == in.state.lsn {
		return nil
	}
	if err := in.commit(ctx, last); err != nil {
		return advise(err)
	}
	seq, err := newestRecord(ctx, in.db)
	if err == nil {
		in.Note(fmt.Sprintf("the tables are consistent as of record %d, at LSN %s", seq, in.state.lsn))
	}
	return err
}

// copier writes the differences between a table and its snapshot.
type copier struct {
	in      *ingester
	source  *table
	plan    *plan
	rows    int // in plan
	size    int
	total   int
	sieve   sieve
	dropped bool   // the keys of erased rows are free
	fits    []bool // by column: its own type holds all values of the snapshot
}

func (c *copier) table() *table { return c.plan.tables[c.source.OID] }

func (c *copier) run(ctx context.Context, snap *snapshot) error {
	extra, err := c.addRows(ctx, snap)
	if err != nil {
		return err
	}
	if len(c.source.Key) == 0 && len(extra) > maxKeylessDeletes {
		c.plan.add("TRUNCATE " + c.table().sqlName())
		if err := c.flush(ctx); err != nil {
			return err
		}
		if extra, err = c.addRows(ctx, snap); err != nil {
			return err
		}
	}
	for _, row := range extra {
		c.plan.deleteRow(c.table(), row, true)
		if err := c.wrote(ctx, row); err != nil {
			return err
		}
	}
	if err := c.flush(ctx); err != nil {
		return err
	}
	c.in.Note(fmt.Sprintf("table %s: rows written from the snapshot: %d", c.source, c.total))
	return nil
}

// addRows writes the rows that the ledger lacks or has with other values. It returns those that only the ledger has.
func (c *copier) addRows(ctx context.Context, snap *snapshot) (extra [][]*string, err error) {
	held, err := readRowSet(ctx, c.in.db, c.table())
	if err != nil {
		return nil, err
	}
	if c.sieve = (sieve{}); !c.table().Staged {
		if c.sieve.erasures, err = readErasures(ctx, c.in.db, c.table()); err != nil {
			return nil, err
		}
	}
	c.fits = slices.Repeat([]bool{true}, len(c.source.Columns))
	err = snap.scan(ctx, c.source, func(row []*string) error {
		t := c.plan.accommodate(c.table(), row, c.source)
		for i, column := range t.Columns {
			c.fits[i] = c.fits[i] && (!column.AsText || holds(column.Type.sql(), row[i]))
		}
		switch found, same := held.take(row); {
		case same:
			return nil
		case found:
			c.plan.updateRow(t, row, row, nil, true)
		case t.Staged:
			c.plan.insertRow(t, row, mustBeNew)
		default:
			return c.addMissing(ctx, row)
		}
		return c.wrote(ctx, row)
	})
	if n := c.sieve.erased(); n > 0 {
		c.in.Note(fmt.Sprintf("table %s: erased rows that were not copied again: %d", c.source, n))
	}
	if c.sieve.mixed > 0 {
		c.sieve.settle(c.plan, c.sieve.mixed)
	}
	if err == nil {
		err = c.flush(ctx)
	}
	if err != nil {
		return nil, err
	}
	err = held.rest(ctx, c.in.db, func(row []*string) error { extra = append(extra, row); return nil })
	return extra, err
}

// addMissing writes a row that the ledger lacks, unless it is erased.
func (c *copier) addMissing(ctx context.Context, row []*string) error {
	rows, err := c.sieve.pass(ctx, row)
	if c.sieve.mixed > 0 {
		c.in.db.Warnf("table %s: the repair copies erased rows again (%d), because no key tells them from other missing rows; repeat those erasures with graven shred", c.source, c.sieve.mixed)
	}
	if c.sieve.taken && len(rows) > 0 && !c.dropped {
		c.plan.statements, c.dropped = append(c.plan.statements, ingest.DropErased(c.table().sqlName())...), true
	}
	for i := 0; i < len(rows) && err == nil; i++ {
		c.plan.insertRow(c.table(), rows[i], replaceOld) // the key may be there with another text, as 1.0 is for 1.00
		err = c.wrote(ctx, rows[i])
	}
	return err
}

func (c *copier) wrote(ctx context.Context, row []*string) error {
	for _, v := range row {
		if c.size += 16; v != nil {
			c.size += len(*v)
		}
	}
	if c.rows++; c.rows < copyRows && c.size < copyBytes {
		return nil
	}
	return c.flush(ctx)
}

func (c *copier) flush(ctx context.Context) error {
	if c.plan.empty() {
		return nil
	}
	if err := c.in.commit(ctx, c.plan); err != nil {
		return err
	}
	c.in.report.Copied += int64(c.rows)
	c.in.Metrics.copied.Add(float64(c.rows))
	c.plan, c.total, c.rows, c.size = c.in.state.plan(), c.total+c.rows, 0, 0
	return ctx.Err()
}

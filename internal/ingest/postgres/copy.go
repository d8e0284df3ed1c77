package postgres

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record/retention"
	"graven/internal/ingest"
)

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
	if err := in.adoptLocale(ctx); err != nil {
		return err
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
	last, err := in.copyTables(ctx, snap, false)
	if err != nil {
		return err
	}
	last.last = commitID{point: snap.point}
	// A crash before the commit leaves a slot that the next run drops. After it, the slot has all that the copy lacks.
	if _, err := in.src.row(ctx, "SELECT pg_copy_logical_replication_slot($1, $2, false)", snap.slot, in.state.slot); err != nil {
		return err
	}
	return in.finishCopy(ctx, last)
}

// copyTables makes all tables like those of a snapshot. It returns the last transaction, which closes the gaps, and gives
// new tables their names, so that no query sees one half copied.
func (in *ingester) copyTables(ctx context.Context, snap *snapshot, compares bool) (*plan, error) {
	unpublished, err := in.defineTables(ctx, snap)
	if err == nil && compares {
		err = in.compareTables(ctx, snap)
	}
	if err != nil {
		return nil, advise(err)
	}
	var work []*copier
	for _, source := range snap.tables {
		if in.state.tables[source.OID].Stale {
			if err := snap.pin(ctx, source); err != nil {
				return nil, err
			}
			work = append(work, &copier{in: in, source: source})
		}
	}
	for _, c := range work {
		if err := in.copyTable(ctx, snap, c); err != nil {
			return nil, fmt.Errorf("copying table %s: %w", c.source, advise(err))
		}
	}
	p := in.state.plan(stepState)
	if compares || p.lsn == 0 || p.doubtsAll() {
		p.compared, p.timeline = snap.point, in.src.timeline
		p.saveSource()
	}
	for _, c := range work {
		t := p.rename(p.tables[c.source.OID], c.source).clone()
		remaining := c.remaining(t)
		for cause := range remedies {
			if detail := remaining[cause]; detail != "" {
				p.openGap(t, cause, "%s", detail)
			} else if p.hasGap(t.OID, cause) {
				p.closeGap(gap{t.OID, cause}, snap.point)
			}
		}
		for i := 0; i < len(t.Columns) && c.withheld == 0; i++ {
			t.Columns[i].Unsure, t.Columns[i].WasKey = false, false
		}
		t.Stale, t.Staged, t.Incomplete, t.repaired = false, false, len(remaining) > 0, true
		p.save(t)
	}
	for g := range p.gaps {
		if !in.lasts(p.state, g, unpublished) {
			p.closeGap(g, snap.point)
		}
	}
	if p.lsn = max(p.lsn, snap.lsn); !in.state.consistent() {
		p.reach(snap.time)
		p.complete = snap.point
	}
	return p, nil
}

// defineTables gives the ledger the definitions of a snapshot. It returns what [ingester.survey] does.
func (in *ingester) defineTables(ctx context.Context, snap *snapshot) (unpublished map[uint32]bool, err error) {
	if err := in.checkPartitions(ctx, snap.tables...); err != nil {
		return nil, err
	}
	for _, source := range snap.tables {
		if err := in.inheritErasures(ctx, source); err != nil {
			return nil, err
		}
	}
	p := in.state.plan(stepDefinition)
	if p.lsn != 0 {
		p.lsn = max(p.lsn, snap.lsn)
	}
	if unpublished, err = in.survey(ctx, p, snap.conn, snap.tables); err != nil {
		return nil, err
	}
	for _, t := range p.departed(snap.tables) {
		t = t.clone()
		t.Left, t.relation = true, nil
		p.save(t)
	}
	changed := slices.DeleteFunc(slices.Clone(snap.tables), func(source *table) bool { return p.tables[source.OID].current(source) })
	for _, source := range changed {
		if old := p.tables[source.OID]; old != nil && old.losesKey(source, true) {
			p.dropKey(old)
		}
	}
	if err := in.commit(ctx, p); err != nil {
		return nil, err
	}
	for _, source := range changed {
		if err := in.chooseEnums(ctx, snap.conn, source); err != nil {
			return nil, err
		}
	}
	bindings, err := in.db.Bindings(ctx)
	if err != nil {
		return nil, err
	}
	p = in.state.plan(stepDefinition)
	for _, source := range changed {
		if old := p.tables[source.OID]; old != nil {
			p.alter(old, source, source)
		} else if err := in.stage(ctx, p, snap, source, bindings.TableBinding(source.Schema, source.Name)); err != nil {
			return nil, err
		}
	}
	if err := in.commitChanges(ctx, p); err != nil {
		return nil, err
	}
	for _, source := range changed {
		if in.state.tables[source.OID].canGetKey(source.Key) {
			if err := in.addKey(ctx, source); err != nil {
				return nil, err
			}
		}
	}
	return unpublished, in.hideStaged(ctx, changed)
}

// copyTable writes the rows of a table, and then gives it the types and the key that had to wait for them.
func (in *ingester) copyTable(ctx context.Context, snap *snapshot, c *copier) error {
	if c.plan = in.state.plan(stepRepair); c.table().Staged {
		c.plan.kind = stepCopy
	}
	if err := c.run(ctx, snap); err != nil || c.withheld > 0 {
		return err
	}
	p := in.state.plan(stepDefinition)
	t := p.tables[c.source.OID].clone()
	for i, was := range t.Columns {
		if column := &t.Columns[i]; was.provisional() && c.fits[i] && !c.source.needsText(was) {
			column.Differs = c.source.numbered(was.Number).Differs
			if column.AsText, column.Interim = false, (storedType{}); column.declared() != was.declared() {
				p.retype(t, *column, "text")
			}
			p.save(t)
		}
	}
	if err := in.commitChanges(ctx, p); err != nil || len(t.Key) == len(c.source.Key) {
		return err
	}
	return in.addKey(ctx, c.source)
}

// stage plans an empty table under a provisional name. If its own name is bound, it has that until [ingester.hideStaged].
func (in *ingester) stage(ctx context.Context, p *plan, snap *snapshot, source *table, b ledger.Bound) error {
	if err := snap.checkSubjects(ctx, source, b); err != nil {
		return err
	}
	if !slices.ContainsFunc(slices.Collect(maps.Values(in.state.tables)), source.sameName) {
		rows, err := in.db.Rows(ctx, "SELECT 1 WHERE to_regclass($1) IS NOT NULL", new(source.sqlName()))
		if err != nil {
			return err
		}
		if len(rows) > 0 {
			return ingest.Errorf(base.ErrConflict, "Rename or drop that table in the vault, or use another vault.", "the vault already has a table %s, which this publication did not create", source)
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
	if err == nil && in.state.consistent() {
		in.Note(fmt.Sprintf("the tables are consistent as of record %d, at LSN %s", seq, in.state.lsn))
	}
	return err
}

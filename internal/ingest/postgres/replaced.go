package postgres

import "context"

const shredAgainHint = "if so, shred their subjects again"

// inheritErasures handles a source table that has taken the name of one with erased rows. If it is new and replaces that
// table, as after pg_restore --clean, the ledger's table follows it. A copy into a new table would bring those rows back.
func (in *ingester) inheritErasures(ctx context.Context, source *table) error {
	own := in.state.tables[source.OID]
	if own != nil && own.sameName(source) {
		return nil
	}
	var old *table
	for _, t := range in.state.tables {
		if t.sameName(source) {
			old = t
		}
	}
	if old == nil {
		return nil
	}
	rows, err := in.db.ErasedRows(ctx, old.sqlName(), nil)
	if err != nil || rows == nil {
		return err
	}
	rows.Removed = true
	if n, err := rows.Unidentified(ctx, 0); err != nil || n == 0 {
		return err
	}
	published, err := in.src.published(ctx, in.src.conn, 0)
	if err != nil {
		return err
	}
	t := old.clone()
	if own != nil || byOID(published)[old.OID] != nil || !sameSet(old.columnNames(), source.columnNames()) || !t.adopt(published) || t.OID != source.OID {
		in.db.Warnf("another table is now named %s, and may have rows that were erased in the earlier one; %s", source, shredAgainHint)
		return nil
	}
	p := in.state.plan(stepState)
	t.Stale, t.relation = true, nil
	p.forget(old)
	p.save(t)
	p.openGap(t, gapRestored, "table %s was replaced by one with the same columns; the ledger continues its table, so that erased rows are not copied again", t)
	return in.commit(ctx, p)
}

// warnOfReturn warns of an insert that may be an erased row. PostgreSQL publishes the move of a row to another partition
// as a delete and an insert, and nothing tells that from two statements about different rows.
func (in *ingester) warnOfReturn(p *plan, c *change, afterErased bool) {
	t := p.tables[c.relation.RelationID]
	moved := afterErased && (t.catalog.Partitioned || len(t.catalog.Ancestors) > 0)
	if c.kind == inserted && (moved || p.hasGap(t.OID, gapRestored)) {
		in.db.Warnf("inserts into table %s may be erased rows that the source has moved or loaded again; %s", t, shredAgainHint)
	}
}

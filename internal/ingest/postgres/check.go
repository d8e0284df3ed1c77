package postgres

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// checkTables repairs from a snapshot what the stream has not brought: new definitions, new tables and stale rows. The
// ledger must have all transactions up to a point, and is then complete up to it, apart from recorded gaps.
func (in *ingester) checkTables(ctx context.Context, at point) error {
	if err := in.src.checkPublication(ctx); err != nil {
		return err
	}
	if err := checkStateClasses(ctx, in.db); err != nil {
		return err
	}
	if err := in.loadLocale(ctx); err != nil {
		return err
	}
	published, err := in.src.published(ctx, in.src.conn, 0)
	if err == nil {
		err = in.checkPartitions(ctx, published...)
	}
	if err == nil {
		err = in.checkTypes(ctx, published)
	}
	if err != nil {
		return err
	}
	compares := in.CompareEvery > 0 && at.time.Sub(in.state.compared.time) >= in.CompareEvery
	// The gaps come first, because a snapshot waits for the source's open transactions.
	p := in.state.plan(stepState)
	unpublished, err := in.survey(ctx, p, in.src.conn, published)
	if err == nil {
		err = in.commitChanges(ctx, p)
	}
	if err != nil {
		return err
	}
	due := compares || len(in.state.departed(published)) > 0 || in.state.outdated(published)
	for g := range in.state.gaps {
		due = due || !in.lasts(in.state, g, unpublished)
	}
	if due {
		if err := in.refresh(ctx, at.time, compares); err != nil {
			return err
		}
	}
	if in.state.sourceTime.IsZero() { // after version 1
		in.state.reach(at.time)
	}
	if at.time.After(in.state.complete.time) {
		in.state.complete = at
	}
	in.Retire, in.CopyMissing = nil, nil // they are about the past
	return nil
}

// refresh follows the stream up to a new snapshot, and brings the tables to it.
func (in *ingester) refresh(ctx context.Context, noticed time.Time, compares bool) error {
	snap, err := in.src.snapshot(ctx)
	if err != nil {
		return err
	}
	defer snap.close()
	if err := in.followTo(ctx, snap.lsn); err != nil {
		return err
	}
	if in.state.reach(noticed); in.state.outdated(snap.tables) { // a definition may be newer than the check
		in.state.reach(snap.time)
	}
	last, err := in.copyTables(ctx, snap, compares)
	if err != nil {
		return err
	}
	return in.finishCopy(ctx, last)
}

// survey plans the gaps that a list of the published tables reveals. It returns the ledger's other tables that still exist.
func (in *ingester) survey(ctx context.Context, p *plan, conn *pgconn.PgConn, published []*table) (unpublished map[uint32]bool, err error) {
	all := p.doubtsAll()
	for _, now := range published {
		if t := p.tables[now.OID]; t == nil && p.lsn != 0 {
			p.openGap(now, gapJoined, joinedDetail, now)
		} else if t != nil {
			if t = p.suspect(t, now); all || t.Incomplete && !t.repaired {
				p.markStale(t)
			}
		}
	}
	unpublished = map[uint32]bool{}
	now := byOID(published)
	for _, t := range p.sorted() {
		if now[t.OID] != nil || t.Left && !p.hasGap(t.OID, gapLeft) {
			continue
		}
		rows, err := query(ctx, conn, "SELECT 1 FROM pg_class WHERE oid = $1 AND relkind IN ('r', 'p', 'f')", *number(t.OID))
		if err != nil {
			return nil, err
		}
		if unpublished[t.OID] = len(rows) > 0; len(rows) > 0 {
			p.openGap(t, gapLeft, leftDetail, t)
		} else {
			p.openGap(t, gapDropped, leftDetail, t)
		}
	}
	return unpublished, nil
}

// outdated reports whether a published table needs work.
func (s state) outdated(published []*table) bool {
	return slices.ContainsFunc(published, func(t *table) bool { return !s.tables[t.OID].current(t) })
}

// departed returns the tables that were published until now.
func (s state) departed(published []*table) []*table {
	now := byOID(published)
	return slices.DeleteFunc(s.sorted(), func(t *table) bool { return t.Left || now[t.OID] != nil })
}

// lasts reports whether a gap stays open after a repair.
func (in *ingester) lasts(s state, g gap, unpublished map[uint32]bool) bool {
	t := s.tables[g.oid]
	if t != nil && g.cause == gapLeft {
		return unpublished[g.oid] && !slices.ContainsFunc(in.Retire, t.named)
	}
	return t != nil && !t.Left && t.Incomplete && remedies[g.cause] != ""
}

// compareTables doubts each table that differs from a snapshot at the ledger's position.
func (in *ingester) compareTables(ctx context.Context, snap *snapshot) error {
	p := in.state.plan(stepState)
	c := comparer{db: in.db, snap: snap, found: func(Difference) error { return nil }}
	for _, source := range snap.tables {
		t, before := p.tables[source.OID], c.result.Differences
		if t.lenient() {
			p.markStale(t)
			continue
		}
		if err := snap.pin(ctx, source); err != nil {
			return err
		}
		if err := c.compareRows(ctx, t, source); err != nil {
			return fmt.Errorf("comparing table %s: %w", source, advise(err))
		}
		if n := c.result.Differences - before; n > 0 {
			p.doubt(t, gapDiffers, "table %s differs from the source; differences: %d", t, n)
		}
	}
	in.Note(fmt.Sprintf("compared with the source: rows=%d differences=%d", c.result.Rows, c.result.Differences))
	return in.commitChanges(ctx, p)
}

package postgres

import (
	"context"
	"fmt"
	"slices"

	"graven/internal/ingest"
	"graven/internal/sql"
)

// Rows from a snapshot are committed in batches of at most so many rows and bytes.
const (
	copyRows  = 5000
	copyBytes = 4 << 20
)

// copier writes the differences between a table and its snapshot.
type copier struct {
	in     *ingester
	source *table
	plan   *plan
	rows   int // in plan
	size   int
	total  int
	fits   []bool // by column: its own type holds all values of the snapshot

	missing   [][]*string // rows that wait for the end of the scan, because they may be changed or erased ones
	oversized int

	erasures *erasures       // nil: the table is not encrypted
	former   *sql.ErasedRows // with those that the source had deleted; nil unless it may have been restored
	moved    bool            // any missing row may be erased, however many there are
	vouched  bool            // the operator says that the source has no erased row
	taken    bool            // an erased row has the key of a missing one
	dropped  bool            // the keys of erased rows are free
	erased   int             // rows that are known to be erased
	withheld int             // rows that may be erased or not
}

func (c *copier) table() *table { return c.plan.tables[c.source.OID] }

func (c *copier) run(ctx context.Context, snap *snapshot) error {
	held, err := readRowSet(ctx, c.in.db, c.table())
	if err != nil {
		return err
	}
	unidentified, err := c.findErasures(ctx)
	if err != nil {
		return err
	}
	pairings := c.pairings()
	waits := unidentified > 0 || c.moved || len(pairings) > 0 && len(held.rows) > 0
	c.fits = slices.Repeat([]bool{true}, len(c.source.Columns))
	if err := snap.scan(ctx, c.source, func(row []*string) error { return c.take(ctx, held, row, waits) }); err != nil {
		return err
	}
	if err := c.flush(ctx); err != nil {
		return err
	}
	var extra []storedRow
	err = held.rest(ctx, c.in.db, func(row storedRow) error { extra = append(extra, row); return nil })
	for i := 0; i < len(pairings) && err == nil; i++ {
		extra, err = c.pair(ctx, extra, pairings[i], unidentified > 0 || c.moved)
	}
	for i := 0; i < len(extra) && err == nil; i++ {
		c.plan.deleteRow(c.table(), extra[i].where, nil, true)
		err = c.wrote(ctx, []*string{extra[i].key})
	}
	if err == nil {
		err = c.addMissing(ctx, unidentified)
	}
	if err == nil {
		err = c.flush(ctx)
	}
	if err != nil {
		return err
	}
	if c.erased > 0 {
		c.in.Note(fmt.Sprintf("table %s: erased rows that were not copied again: %d", c.source, c.erased))
	}
	c.in.Note(fmt.Sprintf("table %s: rows written from the snapshot: %d", c.source, c.total))
	return nil
}

// findErasures returns how many rows of the source are erased, and cannot be recognised by a key.
func (c *copier) findErasures(ctx context.Context) (unidentified int, err error) {
	if c.table().Staged {
		return 0, nil
	}
	if c.erasures, err = readErasures(ctx, c.in.db, c.table().withKey(c.source.Key)); err != nil || c.erasures == nil {
		return 0, err
	}
	if unidentified, err = c.erasures.unsettled(ctx); err != nil {
		return 0, err
	}
	if c.plan.hasGap(c.source.OID, gapErased) && slices.ContainsFunc(c.in.CopyMissing, c.source.named) {
		c.erasures.settle(c.plan, unidentified)
		c.vouched = true
		return 0, nil
	}
	if c.moved, err = c.erasures.moved(ctx); err != nil || !c.plan.rewound(c.source.OID) && !c.plan.hasGap(c.source.OID, gapErased) {
		return unidentified, err
	}
	if c.former, err = c.in.db.ErasedRows(ctx, c.table().sqlName(), c.source.Key); err != nil {
		return 0, err
	}
	c.former.Removed = true
	n, err := c.former.Unidentified(ctx, 0)
	c.moved = c.moved || n > unidentified
	return unidentified, err
}

// take handles one row of the snapshot.
func (c *copier) take(ctx context.Context, held rowSet, row []*string, waits bool) error {
	t := c.plan.accommodate(c.table(), c.table().convert(row), c.source)
	for i, column := range t.Columns {
		c.fits[i] = c.fits[i] && (!column.provisional() || holds(column.Type.sql(), row[i]))
	}
	switch found, same := held.take(row); {
	case same:
		return nil
	case found:
		if c.moved {
			if n, err := c.erasures.count(ctx, row, row); n == 0 || err != nil {
				c.withheld++
				return err
			}
		}
		c.plan.updateRow(t, t.where, row, row, nil, true)
		return c.wrote(ctx, row)
	case t.oversized(row):
		c.oversized++
		return nil
	case c.erasures != nil:
		erased, taken, err := c.erasures.has(ctx, row)
		if erased && (!c.vouched || !t.unsure(c.source.Key)) || err != nil { // another row may have moved to the key
			c.erased++
			return err
		}
		c.taken = c.taken || taken
	}
	if c.former != nil {
		if fate, err := c.former.Find(t.valuesOf(c.source.Key, row)); fate.ErasedBy != 0 || err != nil {
			c.withheld++
			return err
		}
	}
	if waits {
		c.missing = append(c.missing, row)
		return nil
	}
	return c.insert(ctx, row)
}

// pairings returns the sets of columns by which a changed row is recognised while the table has no key, the best first.
func (c *copier) pairings() (list [][]string) {
	t := c.table()
	if len(t.Key) > 0 {
		return nil
	}
	for _, key := range [][]string{c.source.Key, t.columnsThat(func(c column) bool { return c.WasKey })} {
		if len(key) > 0 {
			list = append(list, key)
		}
	}
	if sure := t.sureColumns(); len(sure) < len(t.Columns) {
		list = append(list, sure)
	}
	return list
}

// pair updates each extra row of the ledger to a missing one that agrees with it in some columns, and returns the others.
// If erased rows are among the missing ones, the subjects must agree too, and no row may be left over.
func (c *copier) pair(ctx context.Context, extra []storedRow, columns []string, amongErased bool) (rest []storedRow, err error) {
	t := c.table()
	if amongErased && c.erasures.rows.Subject() != "" {
		columns = append(slices.Clip(columns), c.erasures.rows.Subject())
	}
	groups, surplus := map[digest][]int{}, map[digest]int{}
	for i, row := range c.missing {
		d := digestOf(t.valuesOf(columns, row))
		groups[d] = append(groups[d], i)
		surplus[d]++
	}
	for _, row := range extra {
		surplus[digestOf(t.valuesOf(columns, row.values))]--
	}
	for _, row := range extra {
		d := digestOf(t.valuesOf(columns, row.values))
		if len(groups[d]) == 0 || amongErased && surplus[d] != 0 {
			rest = append(rest, row)
			continue
		}
		i := groups[d][0]
		c.plan.updateRow(t, row.where, row.values, c.missing[i], nil, true)
		if err := c.wrote(ctx, c.missing[i]); err != nil {
			return nil, err
		}
		groups[d], c.missing[i] = groups[d][1:], nil
	}
	c.missing = slices.DeleteFunc(c.missing, func(row []*string) bool { return row == nil })
	return rest, nil
}

// addMissing writes the rows that have waited, unless one of them may be erased.
func (c *copier) addMissing(ctx context.Context, unidentified int) (err error) {
	missing := c.missing
	switch c.missing = nil; {
	case unidentified == 0 && !c.moved:
		for i := 0; i < len(missing) && err == nil; i++ {
			err = c.insert(ctx, missing[i])
		}
	case len(missing) == 0 && c.withheld+c.oversized == 0 && unidentified > 0:
		c.erasures.settle(c.plan, unidentified)
	case len(missing) == unidentified && !c.moved && !c.plan.hasGap(c.source.OID, gapErased):
		c.erased += len(missing)
	default:
		c.withheld += len(missing)
	}
	return err
}

func (c *copier) insert(ctx context.Context, row []*string) error {
	if c.taken && !c.dropped {
		c.plan.statements, c.dropped = append(c.plan.statements, ingest.DropErased(c.table().sqlName())...), true
	}
	c.plan.insertRow(c.table(), row, !c.table().Staged) // the key may be there with another text, as 1.0 is for 1.00
	return c.wrote(ctx, row)
}

func textBytes(row []*string) (n int) {
	for _, v := range row {
		if v != nil {
			n += len(*v)
		}
	}
	return n
}

func (c *copier) wrote(ctx context.Context, row []*string) error {
	c.size += 16*len(row) + textBytes(row)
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
	c.plan, c.total, c.rows, c.size = c.in.state.plan(c.plan.kind), c.total+c.rows, 0, 0
	return ctx.Err()
}

// remaining returns the details of the gaps that the copy has not ended, by their causes.
func (c *copier) remaining(t *table) map[string]string {
	details := map[string]string{}
	if c.oversized > 0 || len(t.Key) < len(c.source.Key) && c.withheld == 0 {
		details[gapKey] = fmt.Sprintf(keyDetail, t)
	}
	if c.withheld > 0 {
		details[gapErased] = fmt.Sprintf("rows of table %s were not copied (%d), because they cannot be told from erased rows", t, c.withheld)
	}
	return details
}

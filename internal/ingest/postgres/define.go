package postgres

import (
	"context"
	"math"
	"slices"
)

// define gives the tables the definitions that an event's changes require. It does so in records of their own, because the
// event's transaction need not be the one that altered them. It returns how many changes can be applied now: it stops
// where a table is altered between two of its changes.
func (in *ingester) define(ctx context.Context, after state, e *event) (int, error) {
	isNext, changed := after.step == in.state.step, map[uint32]bool{}
	for i := range e.changes {
		c := &e.changes[i]
		oid := c.relation.RelationID
		if t := after.tables[oid]; t == nil || t.relation != c.relation || !in.takes(t, c) {
			if !isNext {
				return 0, errNotNext
			}
			in.state.reach(e.committed)
			if done, err := in.redefine(ctx, e, c, !changed[oid]); err != nil || !done {
				return i, err
			}
			after = in.state
		}
		changed[oid] = true
	}
	return len(e.changes), nil
}

// takes converts the values of a change, and reports whether the table's types hold them.
func (in *ingester) takes(t *table, c *change) bool {
	for _, row := range [][]*string{c.old, c.row} {
		for i, value := range t.convert(row) {
			if column := t.Columns[i]; !holds(column.sqlType(), value) || len(in.unknownLabels(column, value)) > 0 {
				return false
			}
		}
	}
	return true
}

// redefine makes a table fit a change. It reports false if that alters the table, and mayAlter forbids it.
func (in *ingester) redefine(ctx context.Context, e *event, c *change, mayAlter bool) (bool, error) {
	then, now, err := in.describe(ctx, e, c)
	if err == nil {
		err = in.checkPartitions(ctx, then)
	}
	if err != nil {
		return false, err
	}
	p := in.state.plan(stepDefinition)
	if old := p.tables[then.OID]; old == nil {
		t := then.clone()
		t.LastNumber = t.Columns[len(t.Columns)-1].Number
		p.create(t, t.String())
		p.doubt(t, gapJoined, joinedDetail, t)
	} else {
		if old.losesKey(then, false) {
			if !mayAlter {
				return false, nil
			}
			old = p.dropKey(old)
			if err := in.commit(ctx, p); err != nil {
				return false, err
			}
			p = in.state.plan(stepDefinition)
		}
		if p.alter(old, then, now); !mayAlter && (len(p.statements) > 0 || p.tables[then.OID].canGetKey(then.Key)) {
			return false, nil
		}
	}
	if c.partition != 0 && now != nil && !slices.Contains(now.catalog.Tree, c.partition) { // the catalog may have no trace of it
		p.doubt(p.tables[then.OID], gapUnpublished, "a partition of table %s was detached or dropped; the rows will be checked against a snapshot", then)
	}
	t := p.tables[then.OID].clone()
	t.relation, t.catalog = c.relation, then.catalog
	p.keep(t)
	for _, row := range [][]*string{c.old, c.row} {
		t = p.accommodate(t, t.convert(row), t)
		in.addLabels(p, t, row)
	}
	if err := in.commitChanges(ctx, p); err != nil || !t.canGetKey(then.Key) {
		return true, err
	}
	return true, in.addKey(ctx, then)
}

// describe returns a table as it was at a change, and as the source's catalog has it now. now is nil if it is not published.
func (in *ingester) describe(ctx context.Context, e *event, c *change) (then, now *table, err error) {
	r := c.relation
	then = &table{OID: r.RelationID, Schema: r.Namespace, Name: r.RelationName, Key: identityOf(r)}
	for _, c := range r.Columns {
		then.Columns = append(then.Columns, column{Name: c.Name, SourceType: c.DataType, SourceModifier: c.TypeModifier})
	}
	if err := then.settleKey(); err != nil {
		return nil, nil, err
	}
	if err := in.src.chooseTypes(ctx, then); err != nil {
		return nil, nil, err
	}
	if err := in.inheritErasures(ctx, then); err != nil {
		return nil, nil, err
	}
	old := in.state.tables[then.OID]
	list, err := in.src.published(ctx, in.src.conn, then.OID)
	if err != nil {
		return nil, nil, err
	}
	if len(list) == 1 {
		now = list[0]
		// If a TRUNCATE explains a new file, the changes go on as they are, and the next snapshot checks the rows.
		now.catalog.Implicit = now.catalog.Implicit && (old == nil || !old.emptied) && c.kind != truncated
		then.catalog = now.catalog
		numberColumns(old, then, now, e.xid)
		if key := now.keyIn(then); sameSet(key, then.Key) || now.catalog.PartialKey || old == nil && hidesKey(r) {
			then.Key = key // the stream gives neither the order nor unpublished columns
		}
	}
	if err := in.src.noteDifferences(ctx, then); err != nil {
		return nil, nil, err
	}
	if old != nil && hidesKey(r) { // until a snapshot or a row shows that the key is gone
		then.Key = old.keyIn(then)
	}
	return then, now, in.chooseEnums(ctx, in.src.conn, then)
}

// suspectEmptied plans the gaps that [ingester.describe] has put off, for an event that does not fit the ledger's rows.
func (in *ingester) suspectEmptied(ctx context.Context, p *plan) error {
	published, err := in.src.published(ctx, in.src.conn, 0)
	for _, now := range published {
		if t := p.tables[now.OID]; t != nil && t.emptied {
			p.suspect(t, now)
		}
	}
	return err
}

// What it costs an alignment of columns to assume something.
const (
	costBeforeOwnDrop = 1       // the transaction wrote a column, and then dropped it
	costOvertaken     = 2       // it and the one that dropped a column did not run in the order of their ids
	costUnseen        = 3       // a column had a name or a type that it had neither before nor has now
	costHidden        = 1 << 16 // a column that is published now was not published then
)

// numberColumns finds the numbers of the columns of then, which the stream does not send. The columns are in the order of
// their numbers, and PostgreSQL never reuses one, so the definitions before and after leave a choice only where a column
// was dropped and another added. The cheapest alignment decides, and [plan.alterColumns] records a gap in that case.
func numberColumns(old, then, now *table, xid uint32) {
	if old == nil {
		old = &table{}
	}
	type candidate struct {
		number      int
		was, is     column
		taken, left int // costs
	}
	var list []candidate
	for n := 1; n <= now.LastNumber; n++ {
		c := candidate{number: n, was: old.numbered(n), is: now.numbered(n)}
		switch by, dropped := now.catalog.Dropped[n]; {
		case c.is.Number != 0:
			c.left = costHidden
		case c.was.Number == 0 && n <= old.LastNumber:
			continue
		case !dropped:
		case by == xid:
			c.taken = costBeforeOwnDrop
		case int32(by-xid) < 0:
			c.taken = costOvertaken
		default:
			c.left = costOvertaken
		}
		list = append(list, c)
	}
	spare := len(list) - len(then.Columns)
	if spare < 0 {
		return
	}
	take := func(i, skipped int) int {
		c, seen := list[i+skipped], then.Columns[i]
		if seen.Name != c.was.Name && seen.Name != c.is.Name {
			c.taken += costUnseen
		}
		if seen.SourceType != c.was.SourceType && seen.SourceType != c.is.SourceType && c.was.Number+c.is.Number != 0 {
			c.taken += costUnseen
		}
		return c.taken
	}
	// cost[i][k] is the least for the columns from i on, after k candidates were skipped.
	n := len(then.Columns)
	cost := make([][]int, n+1)
	cost[n] = make([]int, spare+1)
	for k := spare - 1; k >= 0; k-- {
		if cost[n][k] = cost[n][k+1]; list[n+k].was.Number != 0 { // the others were not added yet
			cost[n][k] += list[n+k].left
		}
	}
	for i := n - 1; i >= 0; i-- {
		cost[i] = slices.Repeat([]int{math.MaxInt32 / 2}, spare+2)
		for k := spare; k >= 0; k-- {
			cost[i][k] = min(take(i, k)+cost[i+1][k], list[i+k].left+cost[i][k+1])
		}
	}
	for i, k := 0, 0; i < n; i++ {
		for cost[i][k] != take(i, k)+cost[i+1][k] {
			k++
		}
		then.Columns[i].Number = list[i+k].number
	}
}

package changes

import (
	"bytes"
	"cmp"
	"errors"
	"iter"
	"slices"
	"strconv"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/sql/proven"
)

// Outline describes what the ops of record seq changed in SQL: definitions first, tables before
// other objects, and then rows in the order of the ops. It reads nothing if no op writes to SQL.
// It leaves out the rows that [Decoder.Rows] finds, so its cost does not depend on the size of tables.
func (d *Decoder) Outline(seq uint64, ops []record.Op) ([]Change, error) {
	if seq == 0 || !slices.ContainsFunc(ops, func(op record.Op) bool { return writesSQL(&op) }) {
		return nil, nil
	}
	after, err := d.catalogAt(seq)
	if err != nil {
		return nil, err
	}
	before := after
	if after.first == seq {
		if before, err = d.catalogAt(seq - 1); err != nil {
			return nil, err
		}
	}
	definitionKeys := map[string]bool{}
	if before != after {
		for _, c := range []*catalog{before, after} {
			for _, def := range c.byNumber {
				definitionKeys[string(def.entry.Key)] = true
			}
		}
		for _, e := range after.unknown {
			delete(definitionKeys, string(e.Key))
		}
	}
	var tables, altered, others []Change
	bulk := map[int64]bool{} // the numbers whose ops do not say what happened to the rows
	for _, n := range numbers(before, after) {
		c, changed := compare(before.byNumber[n], after.byNumber[n])
		if err := d.markBulk(&c, seq, before); err != nil {
			return nil, err
		}
		for _, def := range []*definition{c.was, c.now} {
			if c.bulk != 0 && def != nil {
				bulk[def.number] = true
			}
		}
		switch {
		case !changed:
		case c.Object != Table:
			others = append(others, c)
		case c.Action == Alter: // often a side effect, as when a referenced table is renamed
			altered = append(altered, c)
		default:
			tables = append(tables, c)
		}
	}
	list := slices.Concat(tables, altered, others)
	var rows []Change
	opOf := map[string]int{}
	for i := range ops {
		switch op := &ops[i]; {
		case !writesSQL(op), isBookkeeping(op.Key):
		case definitionKeys[string(op.Key)]:
			opOf[string(op.Key)] = i
		default:
			if c, isData := decodeOp(seq, op, before, after, bulk); isData {
				c.Op = i
				rows = append(rows, c)
			}
		}
	}
	for i := range list {
		list[i].Op = opOf[string(list[i].Key)]
	}
	return append(list, rows...), nil
}

func writesSQL(op *record.Op) bool { return op.Kind.WritesKey() && op.Space == record.SpaceSQL }

// decodeOp describes a put or delete of a row. isData is false for an index entry, for a row under one of the numbers
// in bulk, and for a row under a number that was given out but is not that of a table.
func decodeOp(seq uint64, op *record.Op, before, after *catalog, bulk map[int64]bool) (c Change, isData bool) {
	c = Change{Action: Delete, Key: op.Key, prev: op.Prev}
	if op.Kind == record.OpPut {
		c.Action = Write
		if op.Prev == 0 {
			c.Action = Insert
		}
		c.After = &ledger.Entry{Key: op.Key, Seq: seq, N: op.N, Prev: op.Prev, Live: true, Value: op.Value, Size: op.Size, Type: op.Type, Chunks: op.Chunks}
	}
	table, index, ok := splitKey(op.Key)
	was, now := before.tables[table], after.tables[table]
	if ok && (index != 0 || bulk[table] || was == nil && now == nil && table <= after.reserved) {
		return c, false
	}
	c.name(was, now)
	return c, true
}

// name makes c a change of a row in a table with these definitions, or an unknown change.
func (c *Change) name(was, now *definition) {
	// A transaction that changes the primary key deletes the old keys and writes new ones.
	first, second := now, was
	if c.After == nil {
		first, second = was, now
	}
	if !first.identify(c) && !second.identify(c) {
		c.Object = Unknown
		return
	}
	c.Object, c.Name = Row, cmp.Or(now, was).Name
	c.was, c.now = cmp.Or(was, now), cmp.Or(now, was)
}

// splitKey returns the numbers of the table and the index that a key belongs to. Rows are in index 0.
// If the key does not begin with two such numbers, both are 0.
func splitKey(key []byte) (table, index int64, ok bool) {
	parts := strings.SplitN(string(key), " ", 3)
	if len(parts) < 3 {
		return 0, 0, false
	}
	var n [2]int64
	for i, part := range parts[:2] {
		if len(part) < 2 {
			return 0, 0, false
		}
		v, err := strconv.ParseUint(part[1:], 10, 63)
		if err != nil || part[1:] != strconv.FormatUint(v, 10) || int(part[0]) != 'a'+len(part)-2 {
			return 0, 0, false
		}
		n[i] = int64(v)
	}
	return n[0], n[1], true
}

// Resolve looks up the previous version of a row that a transaction changed. It sets c.Before, and
// turns [Write] into [Insert] or [Update]. This costs one read, which is why [Decoder.Outline]
// leaves it to the caller.
func (d *Decoder) Resolve(c *Change) error {
	if c.prev == 0 {
		return nil
	}
	e, err := d.source.Get(c.prev, c.Key)
	if err != nil && !errors.Is(err, base.ErrNotFound) {
		return err
	}
	c.prev = 0
	if err == nil {
		c.Before = &e
	}
	if c.After != nil {
		c.Action = rowAction(c)
	}
	return nil
}

func rowAction(c *Change) Action {
	switch {
	case c.Before == nil:
		return Insert
	case c.After == nil:
		return Delete
	}
	return Update
}

// Diff yields what differs between the states after the records from and to, ordered by name and then
// by primary key. The rows of a dropped table count as deleted. If table is not empty, only the tables
// with that name at either position are compared. An error ends the sequence.
func (d *Decoder) Diff(from, to uint64, table string) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		before, err1 := d.catalogAt(from)
		after, err2 := d.catalogAt(to)
		if err := cmp.Or(err1, err2); err != nil {
			yield(Change{}, err)
			return
		}
		for _, n := range numbers(before, after) {
			c, changed := compare(before.byNumber[n], after.byNumber[n])
			if table != "" && !c.Concerns(table) {
				continue
			}
			if changed && !c.onlyRenumbered() && !yield(c, nil) {
				return
			}
			for c, err := range d.changedRows(from, to, before.table(n), after.table(n)) {
				if !yield(c, err) || err != nil {
					return
				}
			}
		}
		for unknown := range ledger.Diff(entries(before.unknown), entries(after.unknown)) {
			if table == "" && !yield(changeOf(unknown), nil) {
				return
			}
		}
	}
}

// changeOf returns an unknown change between two versions of a key.
func changeOf(diff ledger.Change) Change {
	c := Change{Object: Unknown, Key: bytes.Clone(cmp.Or(diff.After, diff.Before).Key), Before: diff.Before, After: diff.After}
	c.Action = rowAction(&c)
	return c
}

// rows yields the rows of a table, which may be nil. A dropped table's rows remain in the ledger.
func (d *Decoder) rows(at uint64, table *definition) iter.Seq2[ledger.Entry, error] {
	if table == nil {
		return entries(nil)
	}
	return d.source.List(at, proven.RowPrefix(table.number))
}

func entries(list []ledger.Entry) iter.Seq2[ledger.Entry, error] {
	return func(yield func(ledger.Entry, error) bool) {
		for _, e := range list {
			if !yield(e, nil) {
				return
			}
		}
	}
}

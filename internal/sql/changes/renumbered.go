package changes

import (
	"bytes"
	"cmp"
	"iter"
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/sql/lineage"
	"graven/internal/sql/proven"
	"graven/internal/sql/tables"
)

// TRUNCATE and rewrites give a table a new number, and a large transaction writes rows before the record that
// publishes their number. The ops of such a record do not say what happened to the rows. That follows from comparing
// the table before the record with the table after it.

// markBulk notes whether a change of a table at record seq has rows that no op of the record stands for. If the
// definition is otherwise unchanged, it names the action after what happened to the rows.
func (d *Decoder) markBulk(c *Change, seq uint64, before *catalog) error {
	if rereads(c.was, c.now) {
		c.reread = seq
	}
	if c.Object != Table || c.now == nil || c.was != nil && !c.now.replaces(c.was) {
		return nil
	}
	if c.was == nil {
		if c.now.number > before.reserved {
			return nil
		}
		early, err := d.hasRows(seq-1, c.now)
		if early {
			c.bulk = seq
		}
		return err
	}
	if c.bulk = seq; !c.onlyRenumbered() {
		return nil
	}
	had, err1 := d.hasRows(seq-1, c.was)
	has, err2 := d.hasRows(seq, c.now)
	switch {
	case !has:
		c.Action = Truncate
	case !had:
		c.Action = Load
	default:
		c.Action = Rewrite
	}
	return cmp.Or(err1, err2)
}

// replaces reports whether all rows were replaced between another definition of the table and d.
func (d *definition) replaces(o *definition) bool {
	return d.number != o.number || tables.Replacements(d.Members) != tables.Replacements(o.Members)
}

// rereads reports whether two definitions of a table have the same stored rows, but may read them differently.
func rereads(was, now *definition) bool {
	return was != now && was != nil && now != nil && was.table != nil && now.table != nil && !now.replaces(was) && !lineage.SameReading(was.table, now.table)
}

// onlyRenumbered reports whether a table had all rows replaced and is otherwise defined as it was.
func (c *Change) onlyRenumbered() bool {
	return c.was != nil && c.now != nil && c.Object == Table && c.now.replaces(c.was) && slices.Equal(c.was.lines(), c.now.lines())
}

func (d *Decoder) hasRows(at uint64, table *definition) (bool, error) {
	for _, err := range d.rows(at, table) {
		return err == nil, err
	}
	return false, nil
}

// Rows yields the changes of rows that [Decoder.Outline] leaves out for a change of a table: those that TRUNCATE
// deleted, that a rewrite or a definition changed, or that a large transaction wrote. It reads the whole table. Their Op is
// that of the table's definition. For any other change, Rows yields nothing. An error ends the sequence.
func (d *Decoder) Rows(table *Change) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		seq := cmp.Or(table.bulk, table.reread)
		if seq == 0 {
			return
		}
		for c, err := range d.changedRows(seq-1, seq, table.was, table.now) {
			if err == nil && table.reread != 0 && (c.After == nil || c.After.Seq == seq) {
				continue // an op stands for it
			}
			if c.Op = table.Op; !yield(c, err) {
				return
			}
		}
	}
}

// changedRows yields the rows that differ between two versions of a table, either of which may be nil.
func (d *Decoder) changedRows(from, to uint64, was, now *definition) iter.Seq2[Change, error] {
	pairs := ledger.Diff(d.rows(from, was), d.rows(to, now))
	if was != nil && now != nil && !now.replaces(was) {
		pairs = d.source.Diff(from, to, proven.RowPrefix(now.number))
	}
	if rereads(was, now) {
		pairs = d.unequalRows(from, to, was, now)
	}
	if was != nil && now != nil && now.replaces(was) {
		if pairs = d.unequalRows(from, to, was, now); !sameKeys(was, now) {
			pairs = d.unmatched(pairs, was, now)
		}
	}
	return func(yield func(Change, error) bool) {
		for pair, err := range pairs {
			if err != nil {
				yield(Change{}, err)
				return
			}
			c := changeOf(pair)
			if c.name(was, now); !yield(c, nil) {
				return
			}
		}
	}
}

// sameKeys reports whether a row certainly has the same id under two definitions.
func sameKeys(a, b *definition) bool {
	return slices.Equal(a.Primary, b.Primary) && !slices.ContainsFunc(a.Primary, func(n int) bool { return a.column(n).Type != b.column(n).Type })
}

// unequalRows pairs the rows under two definitions by their ids, and leaves out those that have the same values.
func (d *Decoder) unequalRows(from, to uint64, was, now *definition) iter.Seq2[ledger.Change, error] {
	return func(yield func(ledger.Change, error) bool) {
		next := [2]func() (ledger.Entry, error, bool){}
		for i, rows := range []iter.Seq2[ledger.Entry, error]{d.rows(from, was), d.rows(to, now)} {
			var stop func()
			next[i], stop = iter.Pull2(rows)
			defer stop()
		}
		var heads [2]*ledger.Entry
		for {
			var err error
			for i := range heads {
				if heads[i] != nil {
					continue
				}
				if e, failed, more := next[i](); more {
					e.Key = bytes.Clone(e.Key)
					heads[i], err = &e, cmp.Or(err, failed)
				}
			}
			if heads == [2]*ledger.Entry{} {
				return
			}
			pair, same := ledger.Change{Before: heads[0], After: heads[1]}, false
			if err == nil && heads[0] != nil && heads[1] != nil {
				switch order := bytes.Compare(lineage.RowID(heads[0].Key), lineage.RowID(heads[1].Key)); {
				case order < 0, !slices.Equal(was.Primary, now.Primary):
					pair.After = nil
				case order > 0:
					pair.Before = nil
				default:
					before, err1 := d.fingerprint(pair.Before, was, now)
					after, err2 := d.fingerprint(pair.After, now, now)
					written := pair.Before.Value != pair.After.Value && !now.replaces(was)
					same, err = before == after && !written, cmp.Or(err1, err2)
				}
			}
			if err != nil {
				yield(ledger.Change{}, err)
				return
			}
			if !same && !yield(pair, nil) {
				return
			}
			for i, used := range []*ledger.Entry{pair.Before, pair.After} {
				if used != nil {
					heads[i] = nil
				}
			}
		}
	}
}

// unmatched leaves out the rows that were deleted under one id and inserted with the same values under another. It
// reads pairs twice.
func (d *Decoder) unmatched(pairs iter.Seq2[ledger.Change, error], was, now *definition) iter.Seq2[ledger.Change, error] {
	return func(yield func(ledger.Change, error) bool) {
		var bags [2]lineage.Bag[struct{}]
		for _, collecting := range []bool{true, false} {
			for pair, err := range pairs {
				matched := false
				if err == nil && (pair.Before == nil || pair.After == nil) {
					side, table := 0, was
					if pair.Before == nil {
						side, table = 1, now
					}
					var f lineage.Fingerprint
					if f, err = d.fingerprint(cmp.Or(pair.Before, pair.After), table, now); collecting {
						err = cmp.Or(err, bags[side].Add(f, struct{}{}))
					} else {
						_, matched = bags[1-side].Take(f)
					}
				}
				if err != nil {
					yield(ledger.Change{}, err)
					return
				}
				if !collecting && !matched && !yield(pair, nil) {
					return
				}
			}
		}
	}
}

// fingerprint identifies the values that a row of table has under the column names of a later definition. A
// row that is too large, erased or cannot be decoded is identified by its bytes.
func (d *Decoder) fingerprint(e *ledger.Entry, table, later *definition) (lineage.Fingerprint, error) {
	opaque := lineage.Fingerprint(e.Value[:len(lineage.Fingerprint{})])
	if e.Size > MaxDocument {
		return opaque, nil
	}
	text, err := d.source.Bytes(*e)
	if isUnreadable(err) {
		return opaque, nil
	}
	if err != nil {
		return opaque, err
	}
	values, undecodable := table.rows.Row(text)
	if undecodable != nil {
		return opaque, nil
	}
	texts := make([]*string, len(later.Columns))
	for i, c := range later.Columns {
		at := slices.IndexFunc(table.Columns, func(o column) bool { return o.Name == c.Name })
		if at < 0 {
			at = slices.IndexFunc(table.Columns, func(o column) bool { return o.Column == c.Column })
		}
		if at >= 0 {
			texts[i] = values[at]
		}
	}
	return lineage.FingerprintOf(texts), nil
}

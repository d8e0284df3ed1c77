package sql

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"graven/internal/sql/builtin"
	"graven/internal/sql/locks"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// writer puts rows into a transaction, with their entries in indexes, and sees to it that what refers to another row
// finds it.
type writer struct {
	ctx     context.Context
	session *Session
	reader  *tables.Reader
	catalog *tables.Catalog
	before  *tables.Reader // what there was before the statement, for queries in it; nil: they come before its changes

	added []touched // rows whose foreign keys are to be looked at
	gone  []touched // rows that others may refer to
	rules map[*tables.Table]*rules

	metOtherSubject bool // ON CONFLICT has updated a row of another data subject than the new row has

	entriesOfLost map[int64]map[string][]lostEntry // by the table's number and the row's key

	used    map[*tables.Table]*usage
	renewed map[*tables.Table]*tables.Table // what makeSpace has made of a table
}

// touched is a row that was changed.
type touched struct {
	table       *tables.Table
	key         []byte
	before, now []any // nil: it was, or is, not there
}

// uses makes the transaction depend on a table's definition.
func (w *writer) uses(t *tables.Table) error {
	if err := t.Known(); err != nil {
		return err
	}
	u, err := w.enter(t, locks.RowShare)
	if err != nil || u.noted {
		return err
	}
	key := tables.DocKey(tables.TablePrefix, t.Name)
	it, there, err := w.reader.Note(key)
	if err == nil && it.Own == nil {
		err = w.session.unchanged(key, w.reader.View)
		if err != nil && tables.OnlyReservedSince(w.reader.View, key, w.session.snapshot.Seq()) > 0 {
			err = nil
		}
	}
	if err == nil && !there {
		return sqlstate.New(sqlstate.UndefinedTable, "relation %q does not exist", t.Name)
	}
	u.noted = err == nil
	return err
}

// row reads a row by its key; nil: there is none.
func (w *writer) row(t *tables.Table, key []byte) ([]any, error) {
	it, there, err := w.reader.Get(key)
	if err != nil || !there {
		return nil, err
	}
	text, err := w.reader.Text(it)
	if err != nil {
		return nil, err
	}
	return t.Values(text)
}

// add puts a new row.
func (w *writer) add(t *tables.Table, row []any) error {
	t, err := w.makeSpace(t)
	if err != nil {
		return err
	}
	key, err := t.RowKey(row, w.session.db.newID)
	if err != nil {
		return err
	}
	return w.place(t, key, nil, row)
}

// place writes a row and its entries under a key that must be free.
func (w *writer) place(t *tables.Table, key []byte, before, row []any) error {
	if err := w.requireReason(t); err != nil {
		return err
	}
	if len(t.Primary) > 0 {
		if there, err := w.taken(t, key); err != nil || there {
			return errors.Join(err, onlyIf(there, func() error { return w.ifLost(t, key, t.Taken(t.PrimaryName, t.Primary, row)) }))
		}
	}
	for i := range t.Indexes {
		x := &t.Indexes[i]
		at, text, err := w.session.entry(w.catalog, t, x, row, key)
		if err != nil {
			return err
		}
		if at == nil {
			continue
		}
		if x.Unique && len(text) > 0 {
			if there, err := w.taken(t, at); err != nil || there {
				return errors.Join(err, onlyIf(there, func() error { return w.ifLost(t, at, w.session.duplicate(w.catalog, t, x, row, false)) }))
			}
		}
		if err := w.reader.Put(at, text, false); err != nil {
			return err
		}
	}
	w.added = append(w.added, touched{t, key, before, row})
	return w.reader.PutRow(t, key, row)
}

// newest is the key of the row that was written last.
func (w *writer) newest() []byte { return w.added[len(w.added)-1].key }

func onlyIf(is bool, make func() error) error {
	if is {
		return make()
	}
	return nil
}

// replace gives a row other values.
func (w *writer) replace(t *tables.Table, key []byte, before, now []any) error {
	if err := w.remove(t, key, before, now); err != nil {
		return err
	}
	return w.put(t, key, before, now)
}

// remove takes a row away with its entries. now is what it becomes; nil: nothing.
func (w *writer) remove(t *tables.Table, key []byte, before, now []any) error {
	if err := cmp.Or(onlyGrows(t, "change or delete a row of"), w.requireReason(t)); err != nil {
		return err
	}
	if _, err := w.lock(t, key, changeMode(t, before, now)|locks.Write); err != nil {
		return err
	}
	if now != nil && !t.Same(t.Primary, before, now) {
		w.session.moved = true
		if changesSubject(t, before, now) { // no history leads from one version to the other
			if err := w.reader.MarkCopies(t, t); err != nil {
				return err
			}
		}
	}
	for i := range t.Indexes {
		x := &t.Indexes[i]
		at, id, err := w.session.entry(w.catalog, t, x, before, key)
		if err == nil && x.Unique && len(id) > 0 {
			_, err = w.lock(t, at, locks.Write)
		}
		if err != nil {
			return err
		}
		if at == nil {
			continue
		}
		if x.Building && x.Unique {
			if mine, err := w.has(at, id); err != nil || !mine {
				if err != nil {
					return err
				}
				continue // another row with the same values came first
			}
		}
		if err := w.reader.Put(at, nil, true); err != nil {
			return err
		}
	}
	w.gone = append(w.gone, touched{t, key, before, now})
	return w.reader.Put(key, nil, true)
}

// has reports whether a key has that value.
func (w *writer) has(key, value []byte) (bool, error) {
	it, there, err := w.reader.Get(key)
	if err != nil || !there {
		return false, err
	}
	text, err := w.reader.Text(it)
	return bytes.Equal(text, value), err
}

// put writes what a row has become.
func (w *writer) put(t *tables.Table, key []byte, before, now []any) error {
	if len(t.Primary) > 0 {
		var err error
		if key, err = t.RowKey(now, nil); err != nil {
			return err
		}
	}
	return w.place(t, key, before, now)
}

// references looks at the foreign keys of all rows that were changed, and of those that refer to them. What they
// make change is looked at too.
func (w *writer) references() (err error) {
	defer func() {
		for _, r := range w.rules {
			err = errors.Join(err, r.close(w.session.conn))
		}
		w.rules = nil
	}()
	for len(w.gone) > 0 {
		gone := w.gone
		w.gone = nil
		if err := w.follow(gone); err != nil {
			return err
		}
	}
	for _, a := range w.added {
		for _, f := range a.table.Foreign {
			err := error(nil)
			if !w.session.defers(f) {
				err = w.refers(a, f)
			} else if a.before == nil || a.asks(f) || a.half(w.catalog, f) != nil {
				err = w.postpone(a, f)
			}
			if err != nil {
				return err
			}
		}
	}
	w.added = nil
	return nil
}

// asks reports whether a row wants another one to be there that it has not named before.
func (a touched) asks(f tables.ForeignKey) bool {
	return !a.table.AnyNull(f.Columns, a.now) && (a.before == nil || !a.table.Same(f.Columns, a.before, a.now))
}

// refers makes sure that the row which a foreign key names is there, and stays there until the commit.
func (w *writer) refers(a touched, f tables.ForeignKey) error {
	if err := a.half(w.catalog, f); err != nil || !a.asks(f) {
		return err
	}
	parent := w.catalog.Tables.Get(f.Table)
	if parent == nil {
		return sqlstate.New(sqlstate.DataCorrupted, "foreign key %q refers to table %q, which does not exist", f.Name, f.Table)
	}
	if err := w.uses(parent); err != nil { // the key may be found by another index soon
		return err
	}
	key, err := a.parentKey(parent, f)
	if err != nil {
		return err
	}
	there, err := w.holds(parent, key)
	if err != nil || there {
		return err
	}
	if w.reader.Writes[string(a.key)] != nil || w.reader.Owns(a.key) {
		if same, err := w.has(a.key, a.table.EncodeRow(a.now)); err != nil || !same {
			return err // a foreign key has changed the row since, and it is looked at as it is now
		}
	}
	return cmp.Or(w.removedSince(w.session.snapshot, key), a.lost(w.catalog, f))
}

// parentKey is the unique key of the row that a row refers to.
func (a touched) parentKey(parent *tables.Table, f tables.ForeignKey) ([]byte, error) {
	row := make([]any, len(parent.Columns))
	for i, n := range f.Columns {
		row[parent.Place(f.Refs[i])] = a.now[a.table.Place(n)]
	}
	return parent.KeyOf(f.Refs, row)
}

// half is the error for a row that refers to another one with some of its columns, where it must be all or none.
func (a touched) half(c *tables.Catalog, f tables.ForeignKey) error {
	some := slices.ContainsFunc(f.Columns, func(n int) bool { return a.now[a.table.Place(n)] != nil })
	if f.Match != "full" || !some || !a.table.AnyNull(f.Columns, a.now) {
		return nil
	}
	e := sqlstate.New(sqlstate.ForeignKeyViolation, "insert or update on table %q violates foreign key constraint %q", c.Local(a.table.Name), f.Name).Of(a.table.Name, f.Name)
	e.Detail = "MATCH FULL does not allow mixing of null and nonnull key values."
	return e
}

// lost is the error for a row that refers to one that is not there.
func (a touched) lost(c *tables.Catalog, f tables.ForeignKey) error {
	e := sqlstate.New(sqlstate.ForeignKeyViolation, "insert or update on table %q violates foreign key constraint %q", c.Local(a.table.Name), f.Name).Of(a.table.Name, f.Name)
	e.Detail = "Key " + a.table.KeyText(f.Columns, a.now) + " is not present in table \"" + c.Local(f.Table) + "\"."
	return e
}

// referred is the error for a row that is to go while others refer to it.
func (g touched) referred(c *tables.Catalog, by *tables.Table, f tables.ForeignKey) error {
	e := sqlstate.New(sqlstate.ForeignKeyViolation, "update or delete on table %q violates foreign key constraint %q on table %q", c.Local(g.table.Name), f.Name, c.Local(by.Name)).Of(by.Name, f.Name)
	e.Detail = "Key " + g.table.KeyText(f.Refs, g.before) + " is still referenced from table \"" + c.Local(by.Name) + "\"."
	return e
}

// link is a foreign key of a table.
type link struct {
	table *tables.Table
	key   tables.ForeignKey
}

// linksTo are the foreign keys that name a table, in the order in which they were made.
func (w *writer) linksTo(name string) (list []link) {
	for _, t := range w.catalog.Referring(name) {
		for _, f := range t.Foreign {
			if f.Table == name {
				list = append(list, link{t, f})
			}
		}
	}
	slices.SortStableFunc(list, func(a, b link) int { return int(a.table.Identity() - b.table.Identity()) })
	return list
}

// follow does what foreign keys say with the rows that refer to others which have gone, or have another key now.
// Keys may wander from row to row, so all are found before one changes, and taken away before one is written.
func (w *writer) follow(gone []touched) error {
	var list []*touched
	found := map[string]*touched{}
	links := map[string][]link{}
	for _, g := range gone {
		if _, known := links[g.table.Name]; !known {
			links[g.table.Name] = w.linksTo(g.table.Name)
			for _, l := range links[g.table.Name] {
				if err := w.uses(l.table); err != nil {
					return err
				}
			}
		}
		for _, l := range links[g.table.Name] {
			keys, err := w.left(g, l)
			if err != nil {
				return err
			}
			if len(keys) == 0 && g.now != nil && l.key.OnUpdate == "cascade" && !g.table.Same(l.key.Refs, g.before, g.now) {
				// PostgreSQL makes the new key one of the other table's type before it looks who has the old one.
				for i, n := range l.key.Columns {
					if _, err := g.as(l.table.ByNumber(n).Typ, l.key.Refs[i]); err != nil {
						return err
					}
				}
			}
			for _, key := range keys {
				if changesRows(foreignAction(l.key, g)) && w.changedSince(w.session.snapshot, key) {
					return stale()
				}
				c := found[string(key)]
				if c == nil {
					if _, _, err := w.reader.Note(key); err != nil {
						return err
					}
					row, err := w.row(l.table, key)
					if isLost(err) {
						return w.ifLost(l.table, key, g.referred(w.catalog, l.table, l.key))
					}
					if err != nil || row == nil {
						return errors.Join(err, onlyIf(row == nil, func() error { return fmt.Errorf("an index of table %q names a row that is not there", l.table.Name) }))
					}
					c = &touched{l.table, key, row, slices.Clone(row)}
					found[string(key)], list = c, append(list, c)
				}
				if err := w.settle(c, g, l.key); err != nil {
					return err
				}
			}
		}
	}
	for _, c := range list {
		if err := w.remove(c.table, c.key, c.before, c.now); err != nil {
			return err
		}
	}
	for _, c := range list {
		if c.now != nil {
			if err := errors.Join(w.check(c.table, c.now), w.put(c.table, c.key, nil, c.now)); err != nil {
				return err
			}
		}
	}
	return nil
}

// left finds rows that refer to one that has gone, or has another key now.
func (w *writer) left(g touched, l link) (keys [][]byte, err error) {
	f := l.key
	if g.table.AnyNull(f.Refs, g.before) {
		return nil, nil
	}
	if g.now != nil && g.table.Same(f.Refs, g.before, g.now) && g.table.KeyText(f.Refs, g.before) == g.table.KeyText(f.Refs, g.now) {
		return nil, nil // 1.5 that becomes 1.50 does so everywhere
	}
	if action := foreignAction(f, g); action == "" || action == "no action" {
		if w.session.defers(f) {
			return nil, w.owe(l.table, f, g.table, f.Refs, g.before, true)
		}
		key, err := g.table.KeyOf(f.Refs, g.before)
		if err != nil {
			return nil, err
		}
		if _, there, err := w.reader.Get(key); err != nil || there {
			return nil, err // another row has that key now
		}
	}
	return w.referring(g, l.table, f, true)
}

// foreignAction is what a foreign key wants when a row changes.
func foreignAction(f tables.ForeignKey, g touched) string {
	if g.now != nil {
		return f.OnUpdate
	}
	return f.OnDelete
}

// referring are the keys of the rows of a table that refer to a row as it was. They are locked. With final, the
// transaction depends on there being no others.
func (w *writer) referring(g touched, t *tables.Table, f tables.ForeignKey, final bool) (keys [][]byte, err error) {
	i := slices.IndexFunc(t.Indexes, func(x tables.Index) bool {
		return !x.Building && len(x.Columns) >= len(f.Columns) && slices.Equal(x.Columns[:len(f.Columns)], f.Columns)
	})
	columns, number := t.Primary, 0
	if i >= 0 {
		columns, number = t.Indexes[i].Columns, t.Indexes[i].Number
	}
	row := make([]any, len(t.Columns))
	for i, n := range f.Columns {
		row[t.Place(n)] = g.before[g.table.Place(f.Refs[i])]
	}
	from, err := t.AppendValues(t.RowPrefix(number), f.Columns, row)
	if err != nil {
		return nil, err
	}
	mode := locks.ForKeyShare
	if changesRows(foreignAction(f, g)) {
		mode = locks.ForNoKeyUpdate
	}
	w.catchUp()
	for seq := uint64(0); seq != w.reader.View.Seq(); { // a wait for one of them moves the reader
		found := w.reader.View
		seq = found.Seq()
		if keys, err = w.rowKeys(t, number, len(columns), from); err != nil {
			return nil, err
		}
		for _, key := range keys {
			if _, err := w.lock(t, key, mode); err != nil {
				return nil, err
			}
			if mode != locks.ForKeyShare && w.changedSince(found, key) {
				return nil, stale()
			}
			if err := w.removedSince(found, key); err != nil {
				return nil, err
			}
		}
	}
	if final && w.reader.Exact {
		w.reader.Read(from, tables.After(from))
	}
	if newer, err := w.newerRow(from); err != nil {
		return nil, err
	} else if newer && final && mode == locks.ForKeyShare {
		return nil, g.referred(w.catalog, t, f)
	} else if newer && final {
		return nil, stale()
	}
	return w.readable(t, keys) // an erased row refers to nothing
}

// rowKeys are the keys of the rows whose entries in an index of so many columns begin with a prefix.
func (w *writer) rowKeys(t *tables.Table, index, columns int, from []byte) (keys [][]byte, err error) {
	c := &cursor{source: &source{table: t}, reader: w.reader, index: index, skip: columns}
	for it, err := range w.reader.Scan(from, tables.After(from), false) {
		if err != nil {
			return nil, err
		}
		c.at = it
		key, err := c.rowKey(c.at)
		if err != nil {
			return nil, err
		}
		keys = append(keys, slices.Clone(key))
	}
	return keys, nil
}

// settle does with a row what a foreign key says, now that the row has changed which it refers to.
func (w *writer) settle(c *touched, g touched, f tables.ForeignKey) error {
	for i, n := range f.Columns {
		at := c.table.Place(n)
		if c.now == nil || c.now[at] == nil || types.Cmp(c.table.Columns[at].Typ, c.now[at], g.before[g.table.Place(f.Refs[i])]) != 0 {
			return nil // another foreign key has seen to it
		}
	}
	action := foreignAction(f, g)
	if action == "cascade" && g.now == nil {
		c.now = nil
		return nil
	}
	if action == "set default" {
		if err := w.setDefault(c, f); err != nil {
			return err
		}
		return w.seesDefault(*c, g.table, f)
	}
	if action != "cascade" && action != "set null" {
		return g.referred(w.catalog, c.table, f)
	}
	for i, n := range f.Columns {
		at := c.table.Place(n)
		if c.now[at] = nil; action == "set null" {
			continue
		}
		var err error
		if c.now[at], err = g.as(c.table.Columns[at].Typ, f.Refs[i]); err != nil {
			return err
		}
	}
	return nil
}

// setDefault gives a row the defaults of the columns with which it refers to another one. That must be there, too.
func (w *writer) setDefault(c *touched, f tables.ForeignKey) error {
	r, err := w.rulesOf(c.table)
	if err != nil {
		return err
	}
	for _, n := range f.Columns {
		at := c.table.Place(n)
		if c.now[at] = nil; r.defaults[at] == nil {
			continue
		}
		if c.now[at], err = r.defaults[at].Eval(w.session.env(), nil); err != nil {
			return err
		}
	}
	return nil
}

// as is what a changed row has now in a column, for a column of a type that refers to it.
func (g touched) as(to types.Type, column int) (any, error) {
	at := g.table.Place(column)
	from := g.table.Columns[at].Typ
	if from == to || g.now[at] == nil {
		return g.now[at], nil
	}
	return builtin.Convert(g.now[at], from, to, builtin.Assigned)
}

// check holds a row that a foreign key has changed against the rules of its table.
func (w *writer) check(t *tables.Table, row []any) error {
	r, err := w.rulesOf(t)
	if err != nil {
		return err
	}
	return r.check(w, [][]any{row})
}

// rulesOf reads the rules of a table, once.
func (w *writer) rulesOf(t *tables.Table) (r *rules, err error) {
	if r = w.rules[t]; r != nil {
		return r, nil
	}
	if r, err = w.session.planner(w.catalog, "").tableRules(t); err != nil {
		return nil, err
	}
	if w.rules == nil {
		w.rules = map[*tables.Table]*rules{}
	}
	w.rules[t] = r
	return r, nil
}

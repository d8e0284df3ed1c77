package sql

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"graven"
	"graven/sql/internal/builtin"
	"graven/sql/sqlstate"
	"graven/sql/types"
)

// writer puts rows into a transaction, with their entries in indexes, and sees to it that what refers to another row
// finds it.
type writer struct {
	ctx     context.Context
	session *Session
	reader  *reader
	catalog *catalog
	before  map[string]*write // what was written before the statement, for queries in it; nil: they come before its changes

	added []touched // rows whose foreign keys are to be looked at
	gone  []touched // rows that others may refer to
	rules map[*table]*rules
}

// touched is a row that was changed.
type touched struct {
	table       *table
	key         []byte
	before, now []any // nil: it was, or is, not there
}

// uses makes the transaction depend on a table's definition.
func (w *writer) uses(t *table) error {
	if err := t.known(); err != nil {
		return err
	}
	_, there, err := w.reader.get(docKey(tablePrefix, t.Name))
	if err == nil && !there {
		return sqlstate.New(sqlstate.UndefinedTable, "relation %q does not exist", t.Name)
	}
	return err
}

// row reads a row by its key; nil: there is none.
func (w *writer) row(t *table, key []byte) ([]any, error) {
	it, there, err := w.reader.get(key)
	if err != nil || !there {
		return nil, err
	}
	text, err := w.reader.text(it)
	if err != nil {
		return nil, err
	}
	return t.values(text)
}

// values reads the document of a row.
func (t *table) values(text []byte) ([]any, error) {
	members, err := t.decodeRow(text)
	if err != nil {
		return nil, err
	}
	row := make([]any, len(members))
	for i, m := range members {
		if !m.there {
			continue
		}
		var err error
		if row[i], err = types.Parse(t.Columns[i].typ, m.text); err != nil {
			return nil, sqlstate.New(sqlstate.DataCorrupted, "column %q of table %q: %v", t.Columns[i].Name, t.Name, err)
		}
	}
	return row, nil
}

// taken is the error for a key that another row has.
func (t *table) taken(name string, columns []int, row []any) error {
	err := sqlstate.New(sqlstate.UniqueViolation, "duplicate key value violates unique constraint %q", name).Of(t.Name, name)
	err.Detail = "Key " + t.keyText(columns, row) + " already exists."
	return err
}

// add puts a new row.
func (w *writer) add(t *table, row []any) error {
	key, err := t.rowKey(row, w.session.db.newID)
	if err != nil {
		return err
	}
	return w.place(t, key, nil, row)
}

// place writes a row and its entries under a key that must be free.
func (w *writer) place(t *table, key []byte, before, row []any) error {
	if len(t.Primary) > 0 {
		if _, there, err := w.reader.get(key); err != nil || there {
			return errors.Join(err, onlyIf(there, func() error { return t.taken(t.PrimaryName, t.Primary, row) }))
		}
	}
	for i := range t.Indexes {
		x := &t.Indexes[i]
		at, text, err := t.indexKey(x, row, key)
		if err != nil {
			return err
		}
		if x.Unique && len(text) > 0 {
			if _, there, err := w.reader.get(at); err != nil || there {
				return errors.Join(err, onlyIf(there, func() error { return t.taken(x.Name, x.Columns, row) }))
			}
		}
		if err := w.reader.put(at, text, false); err != nil {
			return err
		}
	}
	w.added = append(w.added, touched{t, key, before, row})
	return w.reader.put(key, t.encodeRow(row), false)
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
func (w *writer) replace(t *table, key []byte, before, now []any) error {
	if err := w.remove(t, key, before, now); err != nil {
		return err
	}
	return w.put(t, key, before, now)
}

// remove takes a row away with its entries. now is what it becomes; nil: nothing.
func (w *writer) remove(t *table, key []byte, before, now []any) error {
	for i := range t.Indexes {
		x := &t.Indexes[i]
		at, id, err := t.indexKey(x, before, key)
		if err != nil {
			return err
		}
		if x.Building && x.Unique {
			if mine, err := w.has(at, id); err != nil || !mine {
				if err != nil {
					return err
				}
				continue // another row with the same values came first
			}
		}
		if err := w.reader.put(at, nil, true); err != nil {
			return err
		}
	}
	w.gone = append(w.gone, touched{t, key, before, now})
	return w.reader.put(key, nil, true)
}

// has reports whether a key has that value.
func (w *writer) has(key, value []byte) (bool, error) {
	it, there, err := w.reader.get(key)
	if err != nil || !there {
		return false, err
	}
	text, err := w.reader.text(it)
	return bytes.Equal(text, value), err
}

// put writes what a row has become.
func (w *writer) put(t *table, key []byte, before, now []any) error {
	if len(t.Primary) > 0 {
		var err error
		if key, err = t.rowKey(now, nil); err != nil {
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
			} else if a.before == nil || a.asks(f) || a.half(f) != nil {
				err = w.owe(a.table, f, a.table, f.Columns, a.now, false)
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
func (a touched) asks(f foreignKey) bool {
	return !a.table.anyNull(f.Columns, a.now) && (a.before == nil || !a.table.same(f.Columns, a.before, a.now))
}

// refers makes sure that the row which a foreign key names is there, and stays there until the commit.
func (w *writer) refers(a touched, f foreignKey) error {
	if err := a.half(f); err != nil || !a.asks(f) {
		return err
	}
	parent := w.catalog.tables[f.Table]
	if parent == nil {
		return sqlstate.New(sqlstate.DataCorrupted, "foreign key %q refers to table %q, which does not exist", f.Name, f.Table)
	}
	if err := w.uses(parent); err != nil { // the key may be found by another index soon
		return err
	}
	row := make([]any, len(parent.Columns))
	for i, n := range f.Columns {
		row[parent.place(f.Refs[i])] = a.now[a.table.place(n)]
	}
	key, err := parent.keyOf(f.Refs, row)
	if err != nil {
		return err
	}
	there, err := w.reader.holds(key)
	if err != nil || there {
		return err
	}
	if last := w.reader.writes[string(a.key)]; last != nil && (last.deleted || !bytes.Equal(last.text, a.table.encodeRow(a.now))) {
		return nil // a foreign key has changed the row since, and it is looked at as it is now
	}
	return a.lost(f)
}

// half is the error for a row that refers to another one with some of its columns, where it must be all or none.
func (a touched) half(f foreignKey) error {
	some := slices.ContainsFunc(f.Columns, func(n int) bool { return a.now[a.table.place(n)] != nil })
	if f.Match != "full" || !some || !a.table.anyNull(f.Columns, a.now) {
		return nil
	}
	e := sqlstate.New(sqlstate.ForeignKeyViolation, "insert or update on table %q violates foreign key constraint %q", a.table.Name, f.Name).Of(a.table.Name, f.Name)
	e.Detail = "MATCH FULL does not allow mixing of null and nonnull key values."
	return e
}

// lost is the error for a row that refers to one that is not there.
func (a touched) lost(f foreignKey) error {
	e := sqlstate.New(sqlstate.ForeignKeyViolation, "insert or update on table %q violates foreign key constraint %q", a.table.Name, f.Name).Of(a.table.Name, f.Name)
	e.Detail = "Key " + a.table.keyText(f.Columns, a.now) + " is not present in table \"" + f.Table + "\"."
	return e
}

// referred is the error for a row that is to go while others refer to it.
func (g touched) referred(by *table, f foreignKey) error {
	e := sqlstate.New(sqlstate.ForeignKeyViolation, "update or delete on table %q violates foreign key constraint %q on table %q", g.table.Name, f.Name, by.Name).Of(by.Name, f.Name)
	e.Detail = "Key " + g.table.keyText(f.Refs, g.before) + " is still referenced from table \"" + by.Name + "\"."
	return e
}

func (t *table) keyText(columns []int, row []any) string {
	var values []string
	for _, n := range columns {
		i := t.place(n)
		values = append(values, types.Format(t.Columns[i].typ, row[i]))
	}
	return "(" + strings.Join(t.columnNames(columns), ", ") + ")=(" + strings.Join(values, ", ") + ")"
}

// same reports whether two rows have the same values in some columns.
func (t *table) same(columns []int, a, b []any) bool {
	for _, n := range columns {
		i := t.place(n)
		if a[i] == nil || b[i] == nil {
			if a[i] != nil || b[i] != nil {
				return false
			}
			continue
		}
		if types.Cmp(t.Columns[i].typ, a[i], b[i]) != 0 {
			return false
		}
	}
	return true
}

// keyOf is the key by which a row is found that has these values in columns that are unique.
func (t *table) keyOf(columns []int, row []any) ([]byte, error) {
	if sameSet(columns, t.Primary) {
		return t.rowKey(row, nil)
	}
	for _, x := range t.Indexes {
		if x.Unique && !x.Building && sameSet(columns, x.Columns) {
			return t.appendValues(t.rowPrefix(x.Number), x.Columns, row)
		}
	}
	return nil, sqlstate.New(sqlstate.BadForeignKey, "there is no unique constraint matching given keys for referenced table %q", t.Name)
}

// link is a foreign key of a table.
type link struct {
	table *table
	key   foreignKey
}

// linksTo are the foreign keys that name a table, in the order in which they were made.
func (w *writer) linksTo(name string) (list []link) {
	for _, t := range w.catalog.tables {
		for _, f := range t.Foreign {
			if f.Table == name {
				list = append(list, link{t, f})
			}
		}
	}
	slices.SortStableFunc(list, func(a, b link) int { return int(a.table.Number - b.table.Number) })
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
			if len(keys) == 0 && g.now != nil && l.key.OnUpdate == "cascade" && !g.table.same(l.key.Refs, g.before, g.now) {
				// PostgreSQL makes the new key one of the other table's type before it looks who has the old one.
				for i, n := range l.key.Columns {
					if _, err := g.as(l.table.byNumber(n).typ, l.key.Refs[i]); err != nil {
						return err
					}
				}
			}
			for _, key := range keys {
				c := found[string(key)]
				if c == nil {
					row, err := w.row(l.table, key)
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
	if g.table.anyNull(f.Refs, g.before) {
		return nil, nil
	}
	if g.now != nil && g.table.same(f.Refs, g.before, g.now) && g.table.keyText(f.Refs, g.before) == g.table.keyText(f.Refs, g.now) {
		return nil, nil // 1.5 that becomes 1.50 does so everywhere
	}
	if action := f.action(g); action == "" || action == "no action" {
		if w.session.defers(f) {
			return nil, w.owe(l.table, f, g.table, f.Refs, g.before, true)
		}
		key, err := g.table.keyOf(f.Refs, g.before)
		if err != nil {
			return nil, err
		}
		if _, there, err := w.reader.get(key); err != nil || there {
			return nil, err // another row has that key now
		}
	}
	return w.referring(g, l.table, f)
}

// action is what a foreign key wants when a row changes.
func (f foreignKey) action(g touched) string {
	if g.now != nil {
		return f.OnUpdate
	}
	return f.OnDelete
}

// referring are the keys of the rows of a table that refer to a row as it was.
func (w *writer) referring(g touched, t *table, f foreignKey) (keys [][]byte, err error) {
	i := slices.IndexFunc(t.Indexes, func(x index) bool {
		return !x.Building && len(x.Columns) >= len(f.Columns) && slices.Equal(x.Columns[:len(f.Columns)], f.Columns)
	})
	columns, number := t.Primary, 0
	if i >= 0 {
		columns, number = t.Indexes[i].Columns, t.Indexes[i].Number
	}
	row := make([]any, len(t.Columns))
	for i, n := range f.Columns {
		row[t.place(n)] = g.before[g.table.place(f.Refs[i])]
	}
	from, err := t.appendValues(t.rowPrefix(number), f.Columns, row)
	if err != nil {
		return nil, err
	}
	c := &cursor{source: &source{table: t}, reader: w.reader, index: number, skip: len(columns)}
	for it, err := range w.reader.scan(from, after(from), false) {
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
func (w *writer) settle(c *touched, g touched, f foreignKey) error {
	for i, n := range f.Columns {
		at := c.table.place(n)
		if c.now == nil || c.now[at] == nil || types.Cmp(c.table.Columns[at].typ, c.now[at], g.before[g.table.place(f.Refs[i])]) != 0 {
			return nil // another foreign key has seen to it
		}
	}
	action := f.action(g)
	if action == "cascade" && g.now == nil {
		c.now = nil
		return nil
	}
	if action == "set default" {
		return w.setDefault(c, f)
	}
	if action != "cascade" && action != "set null" {
		return g.referred(c.table, f)
	}
	for i, n := range f.Columns {
		at := c.table.place(n)
		if c.now[at] = nil; action == "set null" {
			continue
		}
		var err error
		if c.now[at], err = g.as(c.table.Columns[at].typ, f.Refs[i]); err != nil {
			return err
		}
	}
	return nil
}

// setDefault gives a row the defaults of the columns with which it refers to another one. That must be there, too.
func (w *writer) setDefault(c *touched, f foreignKey) error {
	r, err := w.rulesOf(c.table)
	if err != nil {
		return err
	}
	for _, n := range f.Columns {
		at := c.table.place(n)
		if c.now[at] = nil; r.defaults[at] == nil {
			continue
		}
		if c.now[at], err = r.defaults[at].eval(w.session.env(), nil); err != nil {
			return err
		}
	}
	return nil
}

// as is what a changed row has now in a column, for a column of a type that refers to it.
func (g touched) as(to types.Type, column int) (any, error) {
	at := g.table.place(column)
	from := g.table.Columns[at].typ
	if from == to || g.now[at] == nil {
		return g.now[at], nil
	}
	return builtin.Convert(g.now[at], from, to, builtin.Assigned)
}

// check holds a row that a foreign key has changed against the rules of its table.
func (w *writer) check(t *table, row []any) error {
	r, err := w.rulesOf(t)
	if err != nil {
		return err
	}
	return r.check(w, [][]any{row})
}

// rulesOf reads the rules of a table, once.
func (w *writer) rulesOf(t *table) (r *rules, err error) {
	if r = w.rules[t]; r != nil {
		return r, nil
	}
	if r, err = w.session.binder(w.catalog, "").tableRules(t); err != nil {
		return nil, err
	}
	if w.rules == nil {
		w.rules = map[*table]*rules{}
	}
	w.rules[t] = r
	return r, nil
}

// holds finds out whether a key is there, and makes the transaction depend on that alone: its value may change.
func (r *reader) holds(key []byte) (bool, error) {
	if w := r.writes[string(key)]; w != nil {
		return !w.deleted, nil
	}
	_, err := r.view.Get(key)
	if errors.Is(err, graven.ErrNotFound) {
		return false, nil
	}
	if err == nil && r.watched {
		r.present[string(key)] = true
	}
	return err == nil, ledgerError(err)
}

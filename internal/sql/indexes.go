package sql

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"

	"graven/internal/sql/bind"
	"graven/internal/sql/builtin"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// createIndex adds an index. If later is true, its entries are made afterwards.
func (d *definer) createIndex(st *syntax.CreateIndex, later bool) error {
	old := d.catalog.Tables.Get(st.Table.Name)
	if old == nil {
		return sqlstate.New(sqlstate.WrongObjectType, "cannot create index on relation %q, which is not a table", st.Table.Name)
	}
	t := old.Clone()
	x, err := d.indexOf(t, st)
	if err != nil {
		return err
	}
	if x.Name = st.Name; x.Name == "" {
		x.Name = d.indexName(t, append(keyNames(st), st.Include...))
	}
	for i := range t.Indexes {
		if hidden := &t.Indexes[i]; hidden.Name == x.Name && t.Hides(*hidden) { // no client knows that the name is taken
			for n := 1; d.freeIndex(t, hidden.Name) != nil; n++ {
				hidden.Name = x.Name + itoa(n)
			}
			d.catalog.Add(t)
		}
	}
	if err := d.freeIndex(t, x.Name); err != nil {
		if o := d.catalog.IndexOwner(d.catalog.Beside(t.Name, x.Name)); o != nil && slices.ContainsFunc(o.Indexes, func(y tables.Index) bool { return y.Name == x.Name && y.Building }) {
			e := sqlstate.New(sqlstate.NotInState, "index %q is not completely built", x.Name)
			e.Hint = "Another session is building it, or the build was interrupted. If it was interrupted, use DROP INDEX and create the index again."
			return e
		}
		return d.session.unless(st.IfNotExists, err)
	}
	t.Last++
	x.Number, x.Building = t.Last, later && !x.Unbuilt
	x.Shown = t.Hides(x)
	t.Indexes = append(t.Indexes, x)
	lost, err := d.firstLost(t)
	switch {
	case err != nil:
		return err
	case x.Unbuilt:
		d.session.tell("NOTICE", sqlstate.New(sqlstate.Success, "index %q is recorded but not built; queries return the same rows without it", x.Name))
	case lost != nil:
		if err := d.leaveInvalid(t, &t.Indexes[len(t.Indexes)-1], lost, later); err != nil {
			return err
		}
	case !later && d.session.txn == nil && !t.Temporary() && d.tooLargeToFill(t):
		return tables.TooMany() // the caller builds it in many transactions
	case !later:
		if err := d.save(tables.TablePrefix, t.Name, t); err != nil {
			return err
		}
		return d.fill(t, &t.Indexes[len(t.Indexes)-1])
	}
	return d.save(tables.TablePrefix, t.Name, t)
}

// indexOf checks the statement, and returns the index's definition without a name and a number.
func (d *definer) indexOf(t *tables.Table, st *syntax.CreateIndex) (x tables.Index, err error) {
	method := cmp.Or(st.Method, "btree")
	switch {
	case !tables.IsMethod(method):
		return x, sqlstate.New(sqlstate.UndefinedObject, "access method %q does not exist", method)
	case st.Unique && method != "btree":
		return x, sqlstate.New(sqlstate.FeatureNotSupported, "access method %q does not support unique indexes", method)
	case method != "btree":
		x.Method = method
	}
	x.Unique, x.Where = st.Unique, st.Where
	if x.Options, err = tables.SetOptions(nil, method, st.Options); err != nil {
		return x, err
	}
	if x.Include, err = columnNumbers(t, st.Include); err != nil {
		return x, err
	}
	keys, plain := keysOf(st), true
	for _, k := range keys {
		if k.Column != "" {
			k.Expr = builtin.QuoteName(k.Column)
		}
		x.Keys = append(x.Keys, tables.Key{Expr: k.Expr, Class: k.Class, Order: k.Order})
		plain = plain && k.Class == "" && k.Order == ""
	}
	x.PostgresRegexps = bind.HasEarlierRegexps(&x)
	x.Unbuilt = method != "btree" && method != "hash"
	p, err := d.session.compileNewIndex(d.catalog, t, &x)
	if err != nil {
		return x, err
	}
	for i, k := range keys {
		typ := p.typeOf(i)
		if err := tables.CheckClass(method, k.Class, typ); err != nil {
			return x, err
		}
		if _, err := types.AppendKey(nil, typ, sample(typ)); err != nil {
			if x.Unbuilt = true; x.Unique {
				return x, err
			}
		}
	}
	distinct := len(slices.Compact(slices.Sorted(slices.Values(st.Columns)))) == len(st.Columns)
	if st.Columns != nil && distinct && x.Where == "" && !x.Unbuilt {
		if x.Columns, err = columnNumbers(t, st.Columns); plain {
			x.Keys = nil
		}
	}
	return x, err
}

// keysOf returns the keys of a statement, also of one that a program has built with Columns alone.
func keysOf(st *syntax.CreateIndex) (keys []syntax.IndexKey) {
	if st.Keys != nil {
		return st.Keys
	}
	for _, name := range st.Columns {
		keys = append(keys, syntax.IndexKey{Column: name})
	}
	return keys
}

// columnNumbers is Table.NumbersOf for a list that may name a column twice.
func columnNumbers(t *tables.Table, names []string) (numbers []int, err error) {
	for _, name := range names {
		c := t.Column(name)
		if c == nil {
			return nil, sqlstate.New(sqlstate.UndefinedColumn, "column %q does not exist", name)
		}
		numbers = append(numbers, c.Number)
	}
	return numbers, nil
}

// keyNames returns the names that PostgreSQL gives the keys of an index.
func keyNames(st *syntax.CreateIndex) (names []string) {
	taken, suffixes := map[string]bool{}, map[string]int{}
	for _, k := range keysOf(st) {
		base := k.Column
		if x, err := syntax.ParseExpr(k.Expr); base == "" && err == nil {
			base = strings.Replace(bind.Output{Item: syntax.Item{Expr: x}}.Name(), "?column?", "expr", 1)
		}
		name := base
		for taken[name] {
			suffixes[base]++
			name = base + itoa(suffixes[base])
		}
		names, taken[name] = append(names, name), true
	}
	return names
}

// freeIndex refuses a name for an index of a table if a relation in the table's schema has it.
func (d *definer) freeIndex(t *tables.Table, local string) error {
	return d.free(d.catalog.Beside(t.Name, local))
}

// indexName returns the name that PostgreSQL gives an index.
func (d *definer) indexName(t *tables.Table, keys []string) string {
	return chooseName(d.catalog.Local(t.Name), strings.Join(keys, "_"), "idx", func(name string) bool {
		return t.HasIndex(name) && !slices.ContainsFunc(t.Indexes, func(x tables.Index) bool { return x.Name == name && t.Hides(x) }) || d.freeIndex(t, name) != nil
	})
}

// maxName is the length of PostgreSQL's longest identifier, in bytes.
const maxName = 63

// chooseName returns first_second_label, with a number after the label if that name is taken. As in PostgreSQL, the
// longer of the first two parts is shortened until the name fits an identifier.
func chooseName(first, second, label string, taken func(string) bool) string {
	for n := 0; ; n++ {
		suffix := "_" + label
		if n > 0 {
			suffix += itoa(n)
		}
		a, b := len(first), len(second)
		for a+b+min(b, 1)+len(suffix) > maxName {
			if a > b {
				a--
			} else {
				b--
			}
		}
		name := cutName(first, a)
		if second != "" {
			name += "_" + cutName(second, b)
		}
		if !taken(name + suffix) {
			return name + suffix
		}
	}
}

// cutName returns the whole characters in the first n bytes of a name.
func cutName(name string, n int) string {
	for n < len(name) && !utf8.RuneStart(name[n]) {
		n--
	}
	return name[:n]
}

// likeIndexes gives a new table the indexes of another one, whose columns it has.
func (d *definer) likeIndexes(t, from *tables.Table) (err error) {
	for _, x := range from.AllIndexes() {
		st := &syntax.CreateIndex{Columns: from.ColumnNames(x.Columns), Include: from.ColumnNames(x.Include)}
		if x.Rule {
			kind := "unique"
			if x.Number == 0 {
				kind = "primary"
			}
			if err := d.addRule(t, syntax.Constraint{Kind: kind, Columns: st.Columns, Include: st.Include}); err != nil {
				return err
			}
			continue
		}
		for _, k := range x.Keys {
			st.Keys = append(st.Keys, syntax.IndexKey{Expr: k.Expr})
		}
		if x.Columns, err = columnNumbers(t, st.Columns); err != nil {
			return err
		}
		if x.Include, err = columnNumbers(t, st.Include); err != nil {
			return err
		}
		t.Last++
		x.Number, x.Name, x.Comment, x.Building, x.Shown = t.Last, d.indexName(t, append(keyNames(st), st.Include...)), "", false, false
		x.PostgresRegexps = x.PostgresRegexps || bind.HasEarlierRegexps(&x)
		if x.Computed() {
			if _, err := d.session.compileNewIndex(d.catalog, t, &x); err != nil {
				return err
			}
		}
		t.Indexes = append(t.Indexes, x)
	}
	return nil
}

package sql

import (
	"database/sql/driver"
	"errors"
	"slices"
	"strings"

	"graven/internal/sql/bind"
	"graven/internal/sql/locks"
	"graven/internal/sql/pgfmt"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// When a statement at READ COMMITTED has locked a row that changed after its snapshot, it evaluates its conditions and
// expressions again for the new version. It does so with a copy of its query in which each table of the FROM is pinned
// to one row. Subqueries still read the snapshot. A statement for which there is no such copy starts again instead.

// rowSource is a table in a FROM.
type rowSource struct {
	rowLock  // mode 0: its rows are not locked
	ref      *syntax.TableRef
	schema   string // of a table without an alias
	nullable bool   // an outer join can put NULL in place of its row
	pin      []any  // the values and the key of the pinned row; nil: there is none
}

func (b *planner) rowSource(t *tables.Table, ref *syntax.TableRef, nullable bool) rowSource {
	source := rowSource{rowLock: rowLock{table: t}, ref: ref, nullable: nullable}
	if ref.Alias == "" {
		source.schema = b.Catalog.SchemaOf(t.Name)
	}
	return source
}

// key is the expression for the key of the source's row.
func (s *rowSource) key() syntax.Expr {
	return &syntax.Column{Name: syntax.Name{Outer: s.schema, Schema: bind.AliasOf(s.ref), Name: bind.RowID}}
}

// mapFrom returns a copy of a FROM in which everything but joins is replaced by what visit makes of it. named is
// set inside a join with an alias, which hides the names in it.
func mapFrom(list []syntax.From, visit func(f syntax.From, nullable, named bool) syntax.From) (out []syntax.From) {
	var walk func(f syntax.From, nullable, named bool) syntax.From
	walk = func(f syntax.From, nullable, named bool) syntax.From {
		j, is := f.(*syntax.Join)
		if !is {
			return visit(f, nullable, named)
		}
		c, named := *j, named || j.Alias != ""
		c.Left = walk(j.Left, nullable || j.Kind == "right" || j.Kind == "full", named)
		c.Right = walk(j.Right, nullable || j.Kind == "left" || j.Kind == "full", named)
		return &c
	}
	for _, f := range list {
		out = append(out, walk(f, false, false))
	}
	return out
}

// presentTable returns the table whose present rows a reference reads. It returns nil for anything else, and then
// tells whether that is a view.
func (b *planner) presentTable(ref *syntax.TableRef, with *syntax.Query, outer *bind.Scope) (t *tables.Table, view bool) {
	if ref.AsOf != nil || b.around.slot != 0 || ref.Name.Schema == "" && b.namesQuery(ref.Name.Name, with, outer) {
		return nil, false
	}
	name := b.session.relationName(b.Catalog, ref.Name)
	return b.Catalog.Tables.Get(name), b.Catalog.Views.Get(name) != nil
}

// namesQuery reports whether a name is that of a WITH query.
func (b *planner) namesQuery(name string, with *syntax.Query, outer *bind.Scope) bool {
	for s := outer; s != nil; s = s.Outer {
		if slices.ContainsFunc(s.With, func(c *bind.Common) bool { return c.Name == name }) {
			return true
		}
	}
	return with != nil && slices.ContainsFunc(with.With, func(c syntax.CTE) bool { return c.Name == name }) ||
		b.around.chain != nil && slices.ContainsFunc(b.around.chain.list, func(c *chained) bool { return c.Name == name })
}

// rowSources lists the tables of a FROM whose keys can be selected. plain is set if the FROM has nothing else.
func (b *planner) rowSources(from []syntax.From, with *syntax.Query, outer *bind.Scope) (sources []rowSource, plain bool) {
	plain = true
	mapFrom(from, func(f syntax.From, nullable, named bool) syntax.From {
		if ref, is := f.(*syntax.TableRef); is && !named {
			if t, _ := b.presentTable(ref, with, outer); t != nil {
				sources = append(sources, b.rowSource(t, ref, nullable))
				return f
			}
		}
		plain = false
		return f
	})
	return sources, plain
}

// repeatable reports whether the subqueries in a text for the engine give the same rows when they run again.
func repeatable(text string) bool {
	return strings.Count(text, "SELECT ") == 1 || !strings.Contains(text, "v(")
}

// pinned returns a FROM that reads the pinned rows in place of the sources, and the queries that it names.
func (b *planner) pinned(from []syntax.From, sources []rowSource) (out []syntax.From, queries []*bind.Common) {
	out = mapFrom(from, func(f syntax.From, _, _ bool) syntax.From {
		source := &sources[len(queries)]
		columns := attributesOf(source.table)
		number := b.session.conn.Func(func(args []driver.Value) (driver.Value, error) {
			if i := args[0].(int64); i >= 0 && source.pin != nil {
				return bind.ToEngine(columns[i].Typ, source.pin[i]), nil
			}
			return bind.ToEngine(columns[0].Typ, source.pin != nil), nil
		})
		b.Numbers = append(b.Numbers, number)
		call := func(i int) string { return "v(" + itoa(int(number)) + "," + itoa(i) + ")" }
		var items []string
		for i, c := range columns {
			items = append(items, call(i)+pgfmt.Collate(c.Typ)+" AS "+c.Text)
		}
		name := "\x00" + itoa(len(queries)) // no statement can use it
		queries = append(queries, &bind.Common{Name: name, Schema: source.schema, Columns: columns, Text: "(SELECT " + strings.Join(items, ",") + " WHERE " + call(-1) + " LIMIT 1 OFFSET 0)"})
		return &syntax.TableRef{Name: syntax.Name{Name: name}, Alias: bind.AliasOf(source.ref), Columns: source.ref.Columns}
	})
	return out, queries
}

// pinTo pins a source to a version of a row. If row is nil, that is the version which r sees. A nil key pins it to no row.
func (s *rowSource) pinTo(r *tables.Reader, key any, row []any) (err error) {
	if s.pin = nil; key == nil {
		return nil
	}
	if row == nil {
		row, err = (&writer{reader: r}).row(s.table, []byte(key.(string)))
	}
	if row != nil {
		s.pin = append(row, key)
	}
	return err
}

// maxRechecks is the number of changed rows above which a statement starts again. Each recheck runs the subqueries again.
const maxRechecks = 1000

// lockAll locks the rows that an UPDATE or DELETE has found, and returns those that still qualify, as they are now.
func (c *change) lockAll(w *writer, p *Prepared, args []any, list []changing) (left []changing, err error) {
	s := w.session
	if !s.locking() {
		return list, nil
	}
	if err := w.reserveChanges(c, list); err != nil {
		return nil, err
	}
	if s.level() == serializable { // the writer locks and compares each row
		return list, nil
	}
	defer w.catchUp()
	var again *change // the query with pinned rows
	var sources []rowSource
	defer func() {
		if again != nil {
			err = errors.Join(err, again.source.close(s.conn))
		}
	}()
	left, changed, alone := list[:0], 0, s.alone(c.table)
	for _, one := range list {
		l := rowLock{table: c.table, mode: locks.ForUpdate}
		if c.verb == "UPDATE" {
			l.mode = changeMode(c.table, one.before, one.now)
		}
		state, row, err := s.latest(w.ctx, l, alone, one.key)
		if err != nil {
			return nil, err
		}
		if state == rowSame {
			left = append(left, one)
		}
		if state != rowChanged {
			continue
		}
		if changed++; c.recheck == nil || changed > maxRechecks {
			continue // lock the others before starting again
		}
		if again == nil {
			again, sources = &change{table: c.table}, slices.Clone(c.recheck.sources)
			if err := c.recheck.bind(again, sources); err != nil {
				return nil, err
			}
		}
		if err := w.pin(sources, one, row); err != nil {
			return nil, err
		}
		if err := w.find(again.source, p, args, func(row []any) error {
			left = append(left, c.changing(row))
			return nil
		}); err != nil {
			return nil, err
		}
	}
	if changed > 0 && c.recheck == nil || changed > maxRechecks {
		return nil, stale()
	}
	return left, nil
}

// bind gives c the query of a search over pinned rows.
func (q *search) bind(c *change, sources []rowSource) error {
	b, over := q.binder.sub(), *q
	b.locked, b.defined = nil, nil
	var queries []*bind.Common
	over.from, queries = b.pinned(q.from, sources)
	err := b.found(c, &over, queries)
	if err != nil {
		return errors.Join(err, b.session.conn.Forget(b.Numbers))
	}
	return nil
}

// pin pins the first source to the new version of a row, and the others to the rows that were joined to it.
func (w *writer) pin(sources []rowSource, one changing, row []any) error {
	r := w.before
	if r == nil {
		var done func()
		r, done = w.reader.Frozen(w.session.snapshot)
		defer done()
	}
	err := sources[0].pinTo(r, string(one.key), row)
	for i, key := range one.joined {
		err = errors.Join(err, sources[i+1].pinTo(r, key, nil))
	}
	return err
}

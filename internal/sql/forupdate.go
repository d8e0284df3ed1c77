package sql

import (
	"database/sql/driver"
	"errors"
	"slices"
	"strings"

	"graven/internal/sql/bind"
	"graven/internal/sql/locks"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// lockedRows collects the tables whose rows the locking clauses of one statement lock.
type lockedRows struct{ tables []*tables.Table }

func (l *lockedRows) any() bool { return l != nil && len(l.tables) > 0 }

// rowLocker locks the rows of one query as the engine produces them.
type rowLocker struct {
	session *Session
	sources []rowSource
	clause  string // for errors

	binder  *planner // of the query over pinned rows; nil: there is none
	text    string
	columns []*bind.Attribute
	fresh   []any // the result for the present row if it was evaluated again, else nil
}

// Locking writes a query that has FOR UPDATE or another locking clause. Rows are locked after ORDER BY and before
// OFFSET and LIMIT, so a row that is skipped or no longer qualifies is replaced by the next one.
func (b *planner) Locking(q *syntax.Query, outer *bind.Scope) (string, []*bind.Attribute, error) {
	if err := b.mayLock(q); err != nil {
		return "", nil, err
	}
	plain := *q
	plain.Locks = nil
	if b.locked == nil {
		return b.Query(&plain, outer)
	}
	clause := "FOR " + strings.ToUpper(q.Locks[0].Strength)
	if inner, is := q.Body.(*syntax.Query); is {
		c := *inner
		c.Locks, plain.Body = slices.Concat(c.Locks, q.Locks), &c
		return b.Query(&plain, outer)
	}
	if what := unlockable(q); what != "" {
		return "", nil, sqlstate.New(sqlstate.FeatureNotSupported, "%s is not allowed with %s", clause, what)
	}
	sel := *q.Body.(*syntax.Select)
	plain.Body = &sel
	k := &rowLocker{session: b.session, clause: clause}
	var pinnable bool
	k.sources, pinnable = b.rowSources(sel.From, q, outer)
	if err := b.assignLocks(k, q, &sel, outer); err != nil {
		return "", nil, err
	}
	if !slices.ContainsFunc(k.sources, func(s rowSource) bool { return s.mode != 0 }) {
		return b.Query(&plain, outer)
	}

	keyed, inner := sel, plain
	keyed.Items, inner.Body = slices.Clone(sel.Items), &keyed
	for i := range k.sources {
		keyed.Items = append(keyed.Items, syntax.Item{Expr: k.sources[i].key(), Alias: "\x00"})
	}
	if !q.Ties {
		inner.Limit, inner.Offset = nil, nil
	}
	text, columns, err := b.Query(&inner, outer)
	if sqlstate.Of(err) == sqlstate.Grouping {
		if _, _, plainErr := b.Query(&plain, outer); plainErr == nil {
			err = sqlstate.New(sqlstate.FeatureNotSupported, "%s is not allowed with aggregate functions", clause)
		}
	}
	if err != nil {
		return "", nil, err
	}
	keys, columns := columns[len(columns)-len(k.sources):], columns[:len(columns)-len(k.sources)]
	if pinnable && repeatable(text) && len(bind.Names(columns)) == len(columns) {
		b.bindRecheck(k, q, sel, outer)
	}
	text = b.lockingText(k, text, columns, keys)
	if q.Ties || q.Limit == nil && q.Offset == nil {
		return text, columns, nil
	}
	const name = "\x00locked"
	all := &syntax.Select{Items: []syntax.Item{{Star: true}}, From: []syntax.From{&syntax.TableRef{Name: syntax.Name{Name: name}}}}
	around := &bind.Scope{Outer: outer, With: []*bind.Common{{Name: name, Text: "(" + text + ")", Columns: columns}}}
	text, limited, err := b.Query(&syntax.Query{Body: all, Limit: q.Limit, Offset: q.Offset}, around)
	for i := range limited {
		limited[i].Loose = columns[i].Loose
	}
	return text, limited, err
}

// unlockable names what keeps the rows of a query from standing for rows of tables, or returns "".
func unlockable(q *syntax.Query) (what string) {
	sel, is := q.Body.(*syntax.Select)
	switch _, values := q.Body.(*syntax.Values); {
	case values:
		return "VALUES"
	case !is:
		return "UNION/INTERSECT/EXCEPT"
	case sel.Distinct || sel.DistinctOn != nil:
		return "DISTINCT clause"
	case sel.Group != nil:
		return "GROUP BY clause"
	case sel.Having != nil:
		return "HAVING clause"
	}
	own := &syntax.Query{Body: &syntax.Select{Items: sel.Items}, Order: q.Order}
	syntax.Walk(own, func(x any) bool {
		if c, is := x.(*syntax.Call); is && c.Over != nil {
			what = "window functions"
		} else if is && setFunctions()[c.Name.Name] != nil {
			what = "set-returning functions in the target list"
		}
		sub, is := x.(*syntax.Query)
		return !is || sub == own
	})
	return what
}

// assignLocks applies the locking clauses of q to the FROM of sel, which is a copy of its body.
func (b *planner) assignLocks(k *rowLocker, q *syntax.Query, sel *syntax.Select, outer *bind.Scope) (err error) {
	refuse := func(format string, args ...any) {
		if err == nil {
			err = sqlstate.New(sqlstate.FeatureNotSupported, k.clause+" "+format, args...)
		}
	}
	found := map[string]bool{}
	all := len(sel.From) == 1 && sel.Where == nil && q.Limit == nil && q.Offset == nil // no row of the FROM is left out
	sel.From = mapFrom(sel.From, func(f syntax.From, nullable, named bool) syntax.From {
		alias := ""
		switch f := f.(type) {
		case *syntax.TableRef:
			alias = bind.AliasOf(f)
		case *syntax.SubQuery:
			alias = f.Alias
		case *syntax.FuncRef:
			alias = f.Alias
		}
		found[alias] = true
		clauses := slices.DeleteFunc(slices.Clone(q.Locks), func(l syntax.Locking) bool { return l.Of != nil && !slices.Contains(l.Of, alias) })
		if len(clauses) == 0 {
			return f
		}
		i := slices.IndexFunc(k.sources, func(s rowSource) bool { return syntax.From(s.ref) == f })
		sub, _ := f.(*syntax.SubQuery)
		ref, _ := f.(*syntax.TableRef)
		switch {
		case nullable && (i >= 0 || sub != nil):
			refuse("cannot be applied to the nullable side of an outer join")
		case i >= 0:
			err = errors.Join(err, b.lockSource(&k.sources[i], clauses))
		case sub != nil:
			if _, values := sub.Query.Body.(*syntax.Values); values {
				return f
			}
			if !(all && syntax.From(sub) == sel.From[0]) && sub.Query.Limit == nil {
				refuse("on subquery %q without LIMIT is not supported; write the locking clause in the subquery", alias)
			}
			c, inner := *sub, *sub.Query
			for _, l := range clauses {
				l.Of = nil
				inner.Locks = append(slices.Clip(inner.Locks), l)
			}
			c.Query = &inner
			return &c
		case ref != nil:
			if t, view := b.presentTable(ref, q, outer); view || t != nil && named {
				refuse("through a view or a join with an alias is not supported; name the table of %q directly", alias)
			}
			fallthrough
		default:
			if slices.ContainsFunc(clauses, func(l syntax.Locking) bool { return l.Of != nil }) {
				refuse("cannot be applied to %q, which is not a table", alias)
			}
		}
		return f
	})
	for _, l := range q.Locks {
		for _, name := range l.Of {
			if !found[name] {
				return b.Wrong(l.At, sqlstate.UndefinedTable, "relation %q in %s clause not found in FROM clause", name, k.clause)
			}
		}
	}
	return err
}

// lockSource gives a source the strongest lock that some clauses ask for. NOWAIT goes before SKIP LOCKED.
func (b *planner) lockSource(s *rowSource, clauses []syntax.Locking) error {
	for _, l := range clauses {
		s.mode = max(s.mode, map[string]locks.Mode{
			"key share": locks.ForKeyShare, "share": locks.ForShare, "no key update": locks.ForNoKeyUpdate, "update": locks.ForUpdate,
		}[l.Strength])
		if l.Wait != "" && s.wait != "nowait" {
			s.wait = l.Wait
		}
	}
	b.locked.tables = append(b.locked.tables, s.table)
	return b.session.mayLock(b.Catalog, s.table)
}

// bindRecheck writes the query over pinned rows. The engine prepares it only when a row has changed.
func (b *planner) bindRecheck(k *rowLocker, q *syntax.Query, sel syntax.Select, outer *bind.Scope) {
	r := b.sub()
	r.locked = nil
	var queries []*bind.Common
	sel.From, queries = r.pinned(sel.From, k.sources)
	text, columns, err := r.Query(&syntax.Query{With: q.With, Recursive: q.Recursive, Body: &sel}, &bind.Scope{Outer: outer, With: queries})
	b.Numbers, b.Relations, r.Numbers = append(b.Numbers, r.Numbers...), r.Relations, nil
	if err == nil {
		k.binder, k.text, k.columns = r, text, columns
	}
}

// lockingText wraps the text of a query so that each of its rows is locked before it is returned. OFFSET keeps the
// engine from merging a query with the one around it, which would change the order of the calls.
func (b *planner) lockingText(k *rowLocker, text string, columns, keys []*bind.Attribute) string {
	lock := b.session.conn.Func(func(keys []driver.Value) (driver.Value, error) {
		if kept, err := k.lock(keys); err != nil || !kept {
			return int64(0), err
		}
		return int64(1), nil
	})
	value := b.session.conn.Func(func(args []driver.Value) (driver.Value, error) {
		if i := args[0].(int64); k.fresh != nil {
			return bind.ToEngine(k.columns[i].Typ, k.fresh[i]), nil
		}
		return args[1], nil
	})
	b.Numbers = append(b.Numbers, lock, value)
	items := bind.Names(columns)
	for i := 0; k.binder != nil && i < len(items); i++ {
		items[i] = "v(" + itoa(int(value)) + "," + itoa(i) + "," + items[i] + ") AS " + items[i]
	}
	const barrier = " LIMIT -1 OFFSET 0"
	return "SELECT " + orNull(strings.Join(items, ",")) + " FROM (SELECT * FROM (" + text + ")" + barrier + ") WHERE v(" +
		itoa(int(lock)) + "," + strings.Join(bind.Names(keys), ",") + ")" + barrier
}

// lock locks the rows that one row of the query is made of, and reports whether it stays in the result.
func (k *rowLocker) lock(keys []driver.Value) (bool, error) {
	s := k.session
	if k.fresh = nil; s.readsOnly() {
		return false, sqlstate.New(sqlstate.ReadOnlyTransaction, "cannot execute SELECT %s in a read-only transaction", k.clause)
	}
	var changed [][]any // by source; nil: no row has changed
	for i, source := range k.sources {
		if source.mode == 0 {
			continue
		}
		state, row, err := s.latest(s.ctx, source.rowLock, s.covers(source.table, locks.Exclusive), []byte(keys[i].(string)))
		if err != nil || state == rowGone {
			return false, err
		}
		if state == rowChanged {
			if changed == nil {
				changed = make([][]any, len(keys))
			}
			changed[i] = row
		}
	}
	if changed == nil {
		return true, nil
	}
	err := k.recheck(keys, changed)
	return k.fresh != nil, err
}

// recheck evaluates the query for the newest versions of some rows.
func (k *rowLocker) recheck(keys []driver.Value, changed [][]any) error {
	if k.binder == nil {
		return stale()
	}
	s := k.session
	r, args := s.readers[0], s.arguments
	for i := range k.sources {
		if err := k.sources[i].pinTo(r, keys[i], changed[i]); err != nil {
			return err
		}
	}
	p, err := k.binder.plan(k.text, k.columns)
	if err != nil { // it refers to the query around it
		return stale()
	}
	err = s.run(s.ctx, p, r, args.kinds, args.values, func(row []any) error {
		k.fresh = append([]any{}, row...)
		return nil
	})
	return errors.Join(err, p.close(s.conn))
}

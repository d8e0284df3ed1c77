package sql

import (
	"graven/internal/engine/vault"
	"graven/internal/sql/builtin"
	"graven/internal/sql/pgcatalog"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// sizeFunctions adds pg_relation_size and its like. They return NULL to a user who may not read what they measure,
// because tools ask for the sizes of all tables in one query.
func sizeFunctions(m builtin.Registry) {
	for name, counts := range map[string]struct{ own, indexes bool }{
		"pg_relation_size": {own: true}, "pg_table_size": {own: true}, "pg_indexes_size": {indexes: true}, "pg_total_relation_size": {true, true},
	} {
		for _, arg := range []string{"regclass", "oid"} {
			m.Add(name, arg, "bigint", inspecting(func(s *Session, c *pgcatalog.Catalog, a []any) (any, error) {
				return s.relationSize(c, a[0].(int64), counts.own, counts.indexes)
			}))
		}
	}
	for _, kind := range []string{"database", "tablespace"} {
		for _, arg := range []string{"name", "oid"} {
			m.Add("pg_"+kind+"_size", arg, "bigint", inspecting(func(s *Session, c *pgcatalog.Catalog, a []any) (any, error) {
				o, found, err := s.securedObject(c, kind, a)
				vault, local := s.db.ledger.(interface{ Status() vault.Status })
				switch {
				case found && s.db.remote():
					size, _ := s.serverCall("pg_"+kind+"_size", types.Int8, typedConstant(a[0], arg)) // NULL: the server does not tell
					return size, s.ctx.Err()
				case !found || !local || s.allowed(ToAudit) != nil:
					return nil, err
				case kind == "tablespace" && o.Name == "pg_global":
					return int64(0), nil
				}
				status := vault.Status()
				return status.LogBytes + status.BlockBytes, nil
			}))
		}
	}
}

// relationSize adds up the present keys and values of a relation, of its indexes, or of both.
func (s *Session) relationSize(c *pgcatalog.Catalog, oid int64, own, indexes bool) (any, error) {
	o, found := c.Object(oid)
	t, index := o.Storage()
	if t == nil {
		return ifFound(int64(0), found)
	}
	if s.mayTable(c.Catalog, t, ActionSelect) != nil {
		return nil, nil
	}
	var numbers []int
	if own && index == nil {
		numbers = append(numbers, 0)
	}
	for _, x := range t.Indexes { // the primary key is not among them: it orders the rows themselves
		if index == nil && indexes || index != nil && own && x.Number == index.Number {
			numbers = append(numbers, x.Number)
		}
	}
	var total int64
	for _, n := range numbers {
		size, err := s.measure(t, n)
		if err != nil {
			return nil, err
		}
		total += size.bytes
	}
	return total, nil
}

type extent struct{ entries, bytes int64 }

// measure reads the keys of a table's rows (index 0) or of one of its indexes, once in a statement.
func (s *Session) measure(t *tables.Table, index int) (size extent, err error) {
	prefix := t.RowPrefix(index)
	if size, known := s.observed.extents[string(prefix)]; known {
		return size, nil
	}
	now, err := s.reader(false)
	if err != nil {
		return size, err
	}
	r, done := now.Frozen(now.View)
	defer done()
	r.Watched = false // asking for a size causes no conflict with writers
	for it, err := range r.Scan(prefix, tables.After(prefix), false) {
		if err == nil {
			err = s.tick()
		}
		if err != nil {
			return size, err
		}
		size.entries++
		if size.bytes += int64(len(it.Key)) + int64(it.Entry.Size); it.Own != nil {
			size.bytes += int64(len(it.Own.Text))
		}
	}
	if s.observed.extents == nil {
		s.observed.extents = map[string]extent{}
	}
	s.observed.extents[string(prefix)] = size
	return size, nil
}

func (h catalogSession) RowCount(t *tables.Table) pgcatalog.Lazy {
	return func() (any, error) {
		if h.session.mayTable(h.catalog, t, ActionSelect) != nil {
			return nil, nil
		}
		size, err := h.session.measure(t, 0)
		return size.entries, err
	}
}

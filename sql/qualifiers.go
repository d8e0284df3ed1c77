package sql

import (
	"strings"

	"graven/sql/internal/tables"
	"graven/sql/sqlstate"
	"graven/sql/syntax"
)

// A column can be qualified by its table, by that table's schema, and by the database. A schema matches only a table
// that has no alias. Two such tables may have the same name in one FROM if their schemas differ.

// qualifier is what stands before the name of a column, or before a star.
type qualifier struct {
	schema string // empty: none is given
	table  string
}

// qualifier returns the qualifier of a table's name. outer is what stands before that name.
func (b *binder) qualifier(outer, table string) qualifier {
	return qualifier{tables.TempAlias(strings.TrimPrefix(outer, b.host.Database()+".")), table}
}

func (q qualifier) matches(r *relation) bool {
	return r.name == q.table && (q.schema == "" || q.schema == r.schema)
}

// find looks for a table in this query, and then in those around it. It returns nil if there is none.
func (b *binder) find(q qualifier, s *scope, at int) (found *relation, in *scope, err error) {
	for in = s; in != nil; in = in.outer {
		for _, r := range in.relations {
			if !q.matches(r) {
				continue
			}
			if found != nil {
				return nil, nil, b.wrong(at, ambiguousAlias, "table reference %q is ambiguous", q.table)
			}
			found = r
		}
		if found != nil {
			return found, in, nil
		}
	}
	return nil, nil, nil
}

const ambiguousAlias = "42P09"

// qualifiedColumn finds a column whose name has a table.
func (b *binder) qualifiedColumn(name syntax.Name, s *scope) (*node, error) {
	r, in, err := b.find(b.qualifier(name.Outer, name.Schema), s, name.At)
	if err != nil {
		return nil, err
	}
	if r == nil {
		return nil, b.wrong(name.At, sqlstate.UndefinedTable, "missing FROM-clause entry for table %q", name.Schema)
	}
	var found *node
	for _, c := range r.columns {
		if c.name != name.Name {
			continue
		}
		if found != nil {
			return nil, b.wrong(name.At, sqlstate.AmbiguousColumn, "column reference %q is ambiguous", name.Name)
		}
		found = c.node(name.At)
	}
	if found == nil {
		return nil, b.wrong(name.At, sqlstate.UndefinedColumn, "column %s does not exist", name)
	}
	return b.seen(found, in, s)
}

// inSchema lets a schema qualify the relation that was added last.
func (s *scope) inSchema(schema string) { s.relations[len(s.relations)-1].schema = schema }

// clashes reports whether two relations cannot be in one FROM, because no qualifier tells them apart.
func (r *relation) clashes(other *relation) bool {
	return r.name == other.name && r.name != "" && (r.schema == other.schema || r.schema == "" || other.schema == "")
}

package bind

import (
	"strings"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// A column can be qualified by its table, by that table's schema, and by the database. A schema matches only a table
// that has no alias. Two such tables may have the same name in one FROM if their schemas differ.

// qualifier is what stands before the name of a column, or before a star.
type qualifier struct {
	schema string // empty: none is given
	table  string
}

// qualifier returns the qualifier of a table's name. outer is what stands before that name.
func (b *Binder) qualifier(outer, table string) qualifier {
	if alias := b.host.DatabaseAlias(); alias != "" {
		outer = strings.TrimPrefix(outer, alias+".")
	}
	return qualifier{tables.TempAlias(strings.TrimPrefix(outer, b.host.Database()+".")), table}
}

func (q qualifier) matches(r *Relation) bool {
	return r.Name == q.table && (q.schema == "" || q.schema == r.Schema)
}

// find looks for a table in this query, and then in those around it. It returns nil if there is none.
func (b *Binder) find(q qualifier, s *Scope, at int) (found *Relation, in *Scope, err error) {
	for in = s; in != nil; in = in.Outer {
		for _, r := range in.Relations {
			if !q.matches(r) {
				continue
			}
			if found != nil {
				return nil, nil, b.Wrong(at, ambiguousAlias, "table reference %q is ambiguous", q.table)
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
func (b *Binder) qualifiedColumn(name syntax.Name, s *Scope) (*Node, error) {
	r, in, err := b.find(b.qualifier(name.Outer, name.Schema), s, name.At)
	if err != nil {
		return nil, err
	}
	if r == nil {
		return nil, b.Wrong(name.At, sqlstate.UndefinedTable, "missing FROM-clause entry for table %q", name.Schema)
	}
	b.spellQualifier(name, r)
	var found *Node
	for _, c := range r.Columns {
		if c.Name != name.Name {
			continue
		}
		if found != nil {
			return nil, b.Wrong(name.At, sqlstate.AmbiguousColumn, "column reference %q is ambiguous", name.Name)
		}
		found = c.node(name.At)
	}
	if found == nil {
		return nil, hintVersions(name, b.Wrong(name.At, sqlstate.UndefinedColumn, "column %s does not exist", name))
	}
	return b.seen(found.use(), in, s)
}

// hintVersions says where to find a missing column, if it is one that describes the versions of rows.
func hintVersions(column syntax.Name, e *sqlstate.Error) *sqlstate.Error {
	switch column.Name {
	case "graven_seq", "graven_time", "graven_actor", "graven_version", "graven_operation", "graven_until", "graven_until_time":
		e.Hint = "A table has this column if you read it FOR SYSTEM_TIME ALL. Its current rows are those where graven_until IS NULL."
	}
	return e
}

// InSchema lets a schema qualify the relation that was added last.
func (s *Scope) InSchema(schema string) { s.Relations[len(s.Relations)-1].Schema = schema }

// clashes reports whether two relations cannot be in one FROM, because no qualifier tells them apart.
func (r *Relation) clashes(other *Relation) bool {
	return r.Name == other.Name && r.Name != "" && (r.Schema == other.Schema || r.Schema == "" || other.Schema == "")
}

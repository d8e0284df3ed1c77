package sql

import (
	"graven/internal/sql/builtin"
	"graven/internal/sql/pgcatalog"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// inspecting makes a function that reads the session's catalogue.
func inspecting(do func(s *Session, c *pgcatalog.Catalog, a []any) (any, error)) builtin.Function {
	return func(e *builtin.Env, a []any) (any, error) {
		c, err := sessionOf(e).catalogNow()
		if err != nil {
			return nil, err
		}
		return do(sessionOf(e), sessionOf(e).system(c), a)
	}
}

// ifFound returns a value, or NULL for an object that does not exist.
func ifFound[V any](v V, found bool) (any, error) {
	if !found {
		return nil, nil
	}
	return v, nil
}

// objectFunctions describe the objects of the catalogue.
func objectFunctions(m builtin.Registry) {
	// describe adds a function that returns NULL for an empty text. Its last argument may be the flag "pretty".
	describe := func(name string, signatures []string, do func(c *pgcatalog.Catalog, a []any, pretty bool) string) {
		for _, args := range signatures {
			m.Add(name, args, "text", inspecting(func(_ *Session, c *pgcatalog.Catalog, a []any) (any, error) {
				text := do(c, a, a[len(a)-1] == true)
				return ifFound(text, text != "")
			}))
		}
	}
	describe("pg_get_expr", []string{"text oid", "text oid boolean"}, func(c *pgcatalog.Catalog, a []any, pretty bool) string {
		return c.Expr(a[0].(string), a[1].(int64), pretty)
	})
	describe("pg_get_constraintdef", []string{"oid", "oid boolean"}, func(c *pgcatalog.Catalog, a []any, pretty bool) string {
		return c.ConstraintDef(a[0].(int64), pretty)
	})
	describe("pg_get_viewdef", []string{"oid", "oid boolean", "oid integer"}, func(c *pgcatalog.Catalog, a []any, _ bool) string {
		return c.ViewDef(a[0].(int64))
	})
	describe("pg_get_ruledef", []string{"oid", "oid boolean"}, func(c *pgcatalog.Catalog, a []any, _ bool) string {
		return c.RuleDef(a[0].(int64))
	})
	describe("obj_description", []string{"oid", "oid text"}, func(c *pgcatalog.Catalog, a []any, _ bool) string {
		table, _ := a[len(a)-1].(string)
		return c.Comment(a[0].(int64), table)
	})
	describe("col_description", []string{"oid integer"}, func(c *pgcatalog.Catalog, a []any, _ bool) string {
		return c.ColumnComment(a[0].(int64), a[1].(int64))
	})
	describe("pg_describe_object", []string{"oid oid integer"}, func(c *pgcatalog.Catalog, a []any, _ bool) string {
		return c.Describe(a[0].(int64), a[1].(int64), a[2].(int64))
	})
	for _, args := range []string{"text", "text boolean"} {
		m.Add("pg_get_viewdef", args, "text", inspecting(func(s *Session, c *pgcatalog.Catalog, a []any) (any, error) {
			oid, err := s.registered(types.Regclass, a[0].(string))
			if err != nil {
				return nil, err
			}
			text := c.ViewDef(oid.(int64))
			return ifFound(text, text != "")
		}))
	}
	for _, args := range []string{"oid", "oid integer boolean"} {
		m.Add("pg_get_indexdef", args, "text", inspecting(func(_ *Session, c *pgcatalog.Catalog, a []any) (any, error) {
			a = append(a[:len(a):len(a)], int64(0), false)
			return ifFound(c.IndexDef(a[0].(int64), a[1].(int64), a[2].(bool)))
		}))
	}
	m.Add("format_type", "oid integer", "text", inspecting(func(_ *Session, c *pgcatalog.Catalog, a []any) (any, error) {
		oid, given := a[0].(int64)
		if name, found := c.FormatType(oid, a[1]); found || !given {
			return ifFound(name, given)
		} else if oid == 0 {
			return "-", nil
		}
		return "???", nil
	})).Lenient = true
	m.Add("pg_table_is_visible", "oid", "boolean", inspecting(func(_ *Session, c *pgcatalog.Catalog, a []any) (any, error) {
		_, visible, found := c.RelationName(a[0].(int64))
		return ifFound(visible, found)
	}))
	m.Add("pg_type_is_visible", "oid", "boolean", inspecting(func(_ *Session, c *pgcatalog.Catalog, a []any) (any, error) {
		return ifFound(c.IsTypeVisible(a[0].(int64)))
	}))
	m.Add("pg_index_column_has_property", "regclass integer text", "boolean", inspecting(func(_ *Session, c *pgcatalog.Catalog, a []any) (any, error) {
		return c.IndexColumnProperty(a[0].(int64), a[1].(int64), a[2].(string)), nil
	}))
	m.Add("pg_sequence_last_value", "regclass", "bigint", inspecting(func(s *Session, c *pgcatalog.Catalog, a []any) (any, error) {
		name, _ := c.CatalogName(a[0].(int64))
		if c.Sequences.Get(name) == nil {
			return nil, sqlstate.New(sqlstate.WrongObjectType, "%q is not a sequence", c.Local(name))
		}
		return s.lastValue(c.Sequences.Get(name))
	})).Wild = true
	for name, column := range map[string]string{
		"_pg_char_max_length": "character_maximum_length", "_pg_char_octet_length": "character_octet_length", "_pg_numeric_precision": "numeric_precision",
		"_pg_numeric_precision_radix": "numeric_precision_radix", "_pg_numeric_scale": "numeric_scale", "_pg_datetime_precision": "datetime_precision",
	} {
		m.Add(name, "oid integer", "integer", func(_ *builtin.Env, a []any) (any, error) {
			return pgcatalog.TypeSize(column, a[0].(int64), a[1].(int64)), nil
		})
	}
	schemaFunctions(m)
}

// lastValue returns the number that a sequence gave last, or nil if it has given none.
func (s *Session) lastValue(q *tables.Sequence) (any, error) {
	if err := s.maySeeNumber(q); err != nil {
		return nil, err
	}
	last, called, err := s.state(q)
	if err != nil {
		return nil, err
	}
	return ifFound(last, called)
}

func schemaFunctions(m builtin.Registry) {
	m.Add("current_schema", "", "name", inspecting(func(s *Session, c *pgcatalog.Catalog, _ []any) (any, error) {
		path := c.CurrentSchemas(s.searchPath(c.Catalog), false)
		return append(path, nil)[0], nil
	}))
	m.Add("current_schemas", "boolean", "name[]", inspecting(func(s *Session, c *pgcatalog.Catalog, a []any) (any, error) {
		return c.CurrentSchemas(s.searchPath(c.Catalog), a[0].(bool)), nil
	}))
	m.Add("pg_my_temp_schema", "", "oid", inspecting(func(_ *Session, c *pgcatalog.Catalog, _ []any) (any, error) {
		oid, _ := c.SchemaOID(pgcatalog.TempSchema)
		return oid, nil
	}))
	// A session sees no temporary schema but its own.
	m.Add("pg_is_other_temp_schema", "oid", "boolean", func(*builtin.Env, []any) (any, error) { return false, nil })
}

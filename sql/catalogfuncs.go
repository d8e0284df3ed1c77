package sql

import (
	"slices"
	"strings"

	"graven/sql/internal/builtin"
	"graven/sql/internal/tables"
	"graven/sql/sqlstate"
	"graven/sql/syntax"
	"graven/sql/types"
)

// catalogFunctions are those that clients look at the catalogue with.
func catalogFunctions(m builtin.Registry) {
	fixedText := func(name, value string) {
		m.Add(name, "", "text", func(*builtin.Env, []any) (any, error) { return value, nil })
	}
	builtin.MoreTexts(m)
	builtin.WholeNumbers(m)
	fixedText("version", "PostgreSQL "+version)
	m.Add("current_schema", "", "name", func(*builtin.Env, []any) (any, error) { return "public", nil })
	m.Add("current_schemas", "boolean", "name[]", func(_ *builtin.Env, a []any) (any, error) {
		if a[0] == true {
			return []any{"pg_catalog", "public"}, nil
		}
		return []any{"public"}, nil
	})
	for _, name := range []string{"current_user", "session_user", "current_role", "user"} {
		m.Add(name, "", "name", func(e *builtin.Env, _ []any) (any, error) { return sessionOf(e).actor, nil })
	}
	for _, name := range []string{"current_database", "current_catalog"} {
		m.Add(name, "", "name", func(e *builtin.Env, _ []any) (any, error) { return sessionOf(e).db.opts.Name, nil })
	}
	m.Add("pg_table_is_visible", "oid", "boolean", func(_ *builtin.Env, a []any) (any, error) {
		_, visible, found := systemNamed(a[0].(int64))
		return visible || !found, nil
	})
	for _, name := range []string{"pg_type_is_visible", "pg_function_is_visible", "pg_collation_is_visible"} {
		m.Add(name, "oid", "boolean", func(*builtin.Env, []any) (any, error) { return true, nil })
	}
	for _, args := range []string{"text text", "oid text", "text text text", "name oid text"} {
		for _, name := range []string{"has_table_privilege", "has_any_column_privilege", "has_schema_privilege", "has_database_privilege"} {
			m.Add(name, args, "boolean", func(*builtin.Env, []any) (any, error) { return true, nil })
		}
	}
	m.Add("pg_get_userbyid", "oid", "name", func(e *builtin.Env, a []any) (any, error) {
		if a[0] == publicOwner {
			return "pg_database_owner", nil
		}
		return sessionOf(e).actor, nil
	})
	m.Add("pg_encoding_to_char", "integer", "name", func(*builtin.Env, []any) (any, error) { return "UTF8", nil })
	m.Add("pg_backend_pid", "", "integer", func(*builtin.Env, []any) (any, error) { return int64(0), nil })
	m.Add("pg_is_in_recovery", "", "boolean", func(*builtin.Env, []any) (any, error) { return false, nil })
	for name, args := range map[string]string{
		"col_description": "oid integer", "shobj_description": "oid text", "pg_get_statisticsobjdef_columns": "oid",
		"pg_get_partkeydef": "oid", "pg_get_function_result": "oid", "pg_get_function_arguments": "oid", "pg_get_triggerdef": "oid boolean", "pg_tablespace_location": "oid",
	} {
		m.Add(name, args, "text", func(*builtin.Env, []any) (any, error) { return nil, nil })
	}
	for _, args := range []string{"oid", "oid boolean"} {
		m.Add("pg_get_ruledef", args, "text", func(*builtin.Env, []any) (any, error) { return nil, nil })
	}
	// How large something is, and how often it was read, is not known of parts of a vault.
	for name, args := range map[string]string{
		"pg_relation_size": "oid", "pg_total_relation_size": "oid", "pg_table_size": "oid", "pg_indexes_size": "oid", "pg_database_size": "name", "pg_tablespace_size": "oid", "pg_stat_get_numscans": "oid",
	} {
		if args == "oid" && strings.HasSuffix(name, "_size") { // of a name, too
			m.Add(name, "regclass", "bigint", func(*builtin.Env, []any) (any, error) { return nil, nil })
		}
		m.Add(name, args, "bigint", func(*builtin.Env, []any) (any, error) { return nil, nil })
	}
	m.Add("pg_database_size", "oid", "bigint", func(*builtin.Env, []any) (any, error) { return nil, nil })
	m.Add("pg_partition_ancestors", "regclass", "regclass", func(_ *builtin.Env, a []any) (any, error) { return a[0], nil })
	m.Add("pg_relation_is_publishable", "regclass", "boolean", func(*builtin.Env, []any) (any, error) { return false, nil })
	m.Add("format_type", "oid integer", "text", func(_ *builtin.Env, a []any) (any, error) {
		if a[0] == nil {
			return nil, nil
		}
		t, ok := types.ByOID(uint32(a[0].(int64)))
		if !ok {
			return "???", nil
		}
		if a[1] != nil {
			t = t.WithModifier(a[1].(int64))
		}
		return t.String(), nil
	}).Lenient = true
	for _, args := range []string{"text oid", "text oid boolean"} {
		m.Add("pg_get_expr", args, "text", func(_ *builtin.Env, a []any) (any, error) { return syntax.Plain(a[0].(string)), nil })
	}
	for _, args := range []string{"oid", "oid integer boolean"} {
		m.Add("pg_get_indexdef", args, "text", func(e *builtin.Env, a []any) (any, error) {
			c, err := sessionOf(e).catalogNow()
			if err != nil {
				return nil, err
			}
			for _, t := range c.Tables {
				for _, x := range t.AllIndexes() {
					if indexOID(t, x.Number) != a[0].(int64) {
						continue
					}
					if len(a) > 1 && a[1].(int64) > 0 && a[1].(int64) <= int64(len(x.Columns)) {
						return builtin.QuoteName(t.ColumnNames(x.Columns)[a[1].(int64)-1]), nil
					}
					return indexText(t, x), nil
				}
			}
			return nil, nil
		})
	}
	for _, args := range []string{"oid", "oid boolean"} {
		m.Add("pg_get_constraintdef", args, "text", func(e *builtin.Env, a []any) (any, error) {
			c, err := sessionOf(e).catalogNow()
			if err != nil {
				return nil, err
			}
			return constraintText(c, a[0].(int64)), nil
		})
		m.Add("pg_get_viewdef", args, "text", func(e *builtin.Env, a []any) (any, error) {
			c, err := sessionOf(e).catalogNow()
			if err != nil {
				return nil, err
			}
			for _, v := range c.Views {
				if viewOID(v) != a[0].(int64) {
					continue
				}
				query := syntax.Plain(v.Query) // older programs kept comments
				if v.Columns == nil {
					return query + ";", nil
				}
				var names []string
				for _, name := range v.Columns {
					names = append(names, builtin.QuoteName(name))
				}
				return "SELECT * FROM (" + query + ") AS " + builtin.QuoteName(v.Name) + "(" + strings.Join(names, ", ") + ");", nil
			}
			return nil, nil
		})
	}
	setting := func(e *builtin.Env, a []any) (any, error) {
		v, ok := sessionOf(e).setting(strings.ToLower(a[0].(string)))
		if !ok && (len(a) == 1 || a[1] == false) {
			return nil, sqlstate.New(sqlstate.UndefinedObject, "unrecognized configuration parameter %q", a[0])
		}
		if !ok {
			return nil, nil
		}
		return v, nil
	}
	m.Add("current_setting", "text", "text", setting).Wild = true
	m.Add("current_setting", "text boolean", "text", setting).Wild = true
	m.Add("set_config", "text text boolean", "text", func(e *builtin.Env, a []any) (any, error) {
		name := strings.ToLower(a[0].(string))
		if err := sessionOf(e).set(&syntax.Set{Name: name, Value: a[1].(string), Local: a[2].(bool)}); err != nil {
			return nil, err
		}
		return sessionOf(e).settings[name], nil
	}).Wild = true

	// Clients send the numbers of objects as bigint, too.
	number := types.Of(types.OID)
	for name, list := range m {
		for _, f := range list {
			if slices.Contains(f.Args, number) {
				same := *f
				same.Args = slices.Clone(f.Args)
				same.Args[slices.Index(f.Args, number)] = types.Of(types.Int8)
				m[name] = append(m[name], &same)
			}
		}
	}
}

// constraintText writes a constraint as it would stand in a CREATE TABLE.
func constraintText(c *tables.Catalog, oid int64) any {
	list := constraintsOf(c)
	n := firstOID - 1 - oid
	if n < 0 || n >= int64(len(list)) {
		return nil
	}
	k := list[n]
	columns := func(t *tables.Table, numbers []int) string {
		var names []string
		for _, name := range t.ColumnNames(numbers) {
			names = append(names, builtin.QuoteName(name))
		}
		return "(" + strings.Join(names, ", ") + ")"
	}
	notValid := map[bool]string{true: " NOT VALID"}[k.notValid]
	switch k.kind {
	case "CHECK":
		return "CHECK " + syntax.Plain(k.check) + notValid
	case "FOREIGN KEY":
		text := "FOREIGN KEY " + columns(k.table, k.columns) + " REFERENCES " + builtin.QuoteName(k.refs.table.Name) + columns(k.refs.table, k.refs.columns)
		if k.match == "full" {
			text += " MATCH FULL"
		}
		if k.onUpdate != "NO ACTION" {
			text += " ON UPDATE " + k.onUpdate
		}
		if k.onDelete != "NO ACTION" {
			text += " ON DELETE " + k.onDelete
		}
		return text + map[string]string{"immediate": " DEFERRABLE", "deferred": " DEFERRABLE INITIALLY DEFERRED"}[k.deferrable] + notValid
	}
	return k.kind + " " + columns(k.table, k.columns)
}

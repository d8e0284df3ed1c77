package sql

import (
	"fmt"
	"slices"
	"strings"

	"graven/sql/internal/builtin"
	"graven/sql/internal/pgcatalog"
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
	for _, name := range []string{"current_user", "session_user", "current_role", "user"} {
		m.Add(name, "", "name", func(e *builtin.Env, _ []any) (any, error) { return sessionOf(e).actor, nil })
	}
	for _, name := range []string{"current_database", "current_catalog"} {
		m.Add(name, "", "name", func(e *builtin.Env, _ []any) (any, error) { return sessionOf(e).db.opts.Name, nil })
	}
	for _, name := range []string{"pg_function_is_visible", "pg_collation_is_visible"} {
		m.Add(name, "oid", "boolean", func(*builtin.Env, []any) (any, error) { return true, nil })
	}
	m.Add("pg_get_userbyid", "oid", "name", func(e *builtin.Env, a []any) (any, error) {
		if a[0] == pgcatalog.DatabaseOwnerOID {
			return "pg_database_owner", nil
		}
		if a[0] != pgcatalog.UserOID {
			return fmt.Sprintf("unknown (OID=%d)", a[0]), nil
		}
		return sessionOf(e).actor, nil
	})
	m.Add("pg_client_encoding", "", "name", func(*builtin.Env, []any) (any, error) { return "UTF8", nil })
	m.Add("pg_encoding_to_char", "integer", "name", func(*builtin.Env, []any) (any, error) { return "UTF8", nil })
	m.Add("pg_backend_pid", "", "integer", func(*builtin.Env, []any) (any, error) { return int64(0), nil })
	m.Add("pg_is_in_recovery", "", "boolean", func(*builtin.Env, []any) (any, error) { return false, nil })
	for name, args := range map[string]string{
		"shobj_description": "oid text", "pg_get_statisticsobjdef_columns": "oid",
		"pg_get_partkeydef": "oid", "pg_get_function_result": "oid", "pg_get_function_arguments": "oid", "pg_tablespace_location": "oid",
		"pg_get_function_identity_arguments": "oid", "pg_get_functiondef": "oid", "pg_get_statisticsobjdef": "oid",
	} {
		m.Add(name, args, "text", func(*builtin.Env, []any) (any, error) { return nil, nil })
	}
	for _, args := range []string{"oid", "oid boolean"} {
		m.Add("pg_get_triggerdef", args, "text", func(*builtin.Env, []any) (any, error) { return nil, nil })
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
	objectFunctions(m)
	privilegeFunctions(m)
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
	set := m.Add("set_config", "text text boolean", "text", func(e *builtin.Env, a []any) (any, error) {
		if a[0] == nil {
			return nil, sqlstate.New(sqlstate.NullNotAllowed, "SET requires parameter name")
		}
		name := strings.ToLower(a[0].(string))
		value, given := a[1].(string)
		if err := sessionOf(e).set(&syntax.Set{Name: name, Value: value, Default: !given, Local: a[2] == true}); err != nil {
			return nil, err
		}
		value, _ = sessionOf(e).setting(name)
		return value, nil
	})
	set.Wild, set.Lenient = true, true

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

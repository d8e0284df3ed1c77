package sql

import (
	"fmt"
	"slices"
	"strings"

	"graven/internal/sql/builtin"
	"graven/internal/sql/pgcatalog"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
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
	m.Add("pg_get_userbyid", "oid", "name", func(e *builtin.Env, a []any) (any, error) {
		r, err := sessionOf(e).visibleRole(a[0])
		if r == nil {
			return fmt.Sprintf("unknown (OID=%d)", a[0]), err
		}
		return r.name, nil
	})
	m.Add("pg_client_encoding", "", "name", func(*builtin.Env, []any) (any, error) { return "UTF8", nil })
	m.Add("pg_tablespace_location", "oid", "text", inspecting(func(_ *Session, c *pgcatalog.Catalog, a []any) (any, error) {
		_, found := c.Lookup("pg_tablespace", a[0])
		return ifFound("", found)
	}))
	m.Add("pg_is_in_recovery", "", "boolean", func(*builtin.Env, []any) (any, error) { return false, nil })
	for name, args := range map[string]string{
		"shobj_description": "oid text", "pg_get_statisticsobjdef_columns": "oid",
		"pg_get_partkeydef": "oid", "pg_get_function_result": "oid", "pg_get_function_arguments": "oid",
		"pg_get_function_identity_arguments": "oid", "pg_get_functiondef": "oid", "pg_get_statisticsobjdef": "oid",
	} {
		m.Add(name, args, "text", func(*builtin.Env, []any) (any, error) { return nil, nil })
	}
	for _, args := range []string{"oid", "oid boolean"} {
		m.Add("pg_get_triggerdef", args, "text", func(*builtin.Env, []any) (any, error) { return nil, nil })
	}
	m.Add("pg_stat_get_numscans", "oid", "bigint", func(*builtin.Env, []any) (any, error) { return nil, nil }) // scans are not counted
	m.Add("pg_relation_is_publishable", "regclass", "boolean", func(*builtin.Env, []any) (any, error) { return false, nil })
	objectFunctions(m)
	privilegeFunctions(m)
	sizeFunctions(m)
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
		sessionOf(e).noteSetting(name, value)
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

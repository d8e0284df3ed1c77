package sql

import (
	"slices"
	"strings"

	"graven/internal/sql/builtin"
	"graven/internal/sql/pgcatalog"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// privilegeNames lists PostgreSQL's privileges for each kind of object, in the order of an access list.
var privilegeNames = map[string][]string{
	"table":      {"INSERT", "SELECT", "UPDATE", "DELETE", "TRUNCATE", "REFERENCES", "TRIGGER"},
	"column":     {"INSERT", "SELECT", "UPDATE", "REFERENCES"},
	"any_column": {"INSERT", "SELECT", "UPDATE", "REFERENCES"},
	"sequence":   {"SELECT", "UPDATE", "USAGE"},
	"schema":     {"USAGE", "CREATE"},
	"database":   {"CREATE", "TEMPORARY", "CONNECT"},
	"role":       {"MEMBER", "USAGE"},
	"parameter":  {"SET", "ALTER SYSTEM"},
	"function":   {"EXECUTE"},
	"tablespace": {"CREATE"},
	"type":       {"USAGE"}, "language": {"USAGE"}, "server": {"USAGE"}, "foreign_data_wrapper": {"USAGE"},
}

var privilegeActions = map[string]Action{
	"SELECT": ActionSelect, "INSERT": ActionInsert, "UPDATE": ActionUpdate, "DELETE": ActionDelete,
	"TRUNCATE": ActionDelete, "REFERENCES": ActionDDL, "TRIGGER": ActionDDL,
}

// permits reports whether a user has a privilege. It runs the check of the statement that requires the privilege.
func (s *Session) permits(c *tables.Catalog, u User, o pgcatalog.Object, privilege string) (bool, error) {
	defer func(own *userRights) { s.may = own }(s.may)
	s.may = &userRights{rights: u.rights()}
	k := &definitionRights{session: s, catalog: c, rights: s.rights()}
	relation := o.Kind == "table" || o.Kind == "sequence"
	temporary := relation && c.SchemaOf(o.Name) == tables.Temp || o.Kind == "schema" && o.Name == pgcatalog.TempSchema
	switch q := c.Sequences.Get(o.Name); {
	case !u.connects(), temporary && u.Name != s.actor, o.ReadOnly && privilege != "SELECT":
		return false, nil
	case o.Kind == "ledger" && s.db.remote():
		return false, errOnlyServerKnows("rights on graven." + o.Local)
	case o.Kind == "ledger":
		need := ledgerTables[o.Local].need
		return u.may(need) || need == ToRead && u.Restricted != nil && u.Restricted.Keys, nil
	case o.Kind == "sequence":
		check := map[string]func(*tables.Sequence) error{"SELECT": s.maySeeNumber, "UPDATE": s.maySetNumber, "USAGE": s.mayAdvance}[privilege]
		if check == nil {
			return false, nil
		}
		k.refuse(check(q))
	case relation && c.Tables.Get(o.Name) != nil:
		k.refuse(s.mayTable(c, c.Tables.Get(o.Name), privilegeActions[privilege]))
	case relation:
		k.require("view", o.Name, privilegeActions[privilege])
	case temporary, privilege == "TEMPORARY":
		return u.Restricted != nil || u.may(ToWrite), nil
	case o.Kind == "parameter":
		return privilege == "SET" && !slices.Contains(toldSettings, o.Name), nil
	case privilege != "CREATE": // every user may connect, and use all schemas, types and functions
	case o.Kind == "tablespace":
		return o.Name == "pg_default" && u.defines(), nil
	case o.Kind == "database":
		k.requireEverywhere(ActionDDL)
	default:
		k.createIn(o.Name)
	}
	if k.err != nil && sqlstate.Of(k.err) == sqlstate.InsufficientPrivilege {
		return false, nil
	}
	return k.err == nil, k.err
}

// holds reports whether a role has a privilege, and whether it may also grant it.
func (s *Session) holds(c *tables.Catalog, r *role, o pgcatalog.Object, privilege string) (held, grantable bool, err error) {
	if o.Kind == "role" {
		group, err := s.namedRole(o.Name)
		if err != nil {
			return false, false, err
		}
		held = group.oid == r.oid || group.includes != nil && r.is(group.includes)
	} else {
		for i := 0; i < len(r.credentials) && !held && err == nil; i++ {
			held, err = s.permits(c, r.credentials[i], o, privilege)
		}
	}
	if err == nil && !held && !o.ReadOnly && s.db.remote() {
		err = errOnlyServerKnows("rights other than reading")
	}
	return held, held && r.is(User.manages), err
}

// privilegeFunctions adds has_table_privilege and its like. Without a user, they answer for the session's credential.
func privilegeFunctions(m builtin.Registry) {
	for kind := range privilegeNames {
		name, objects := "has_"+kind+"_privilege", []string{"text", "oid"}
		switch kind {
		case "role":
			name = "pg_has_role"
		case "parameter":
			objects = objects[:1]
		case "column":
			objects = []string{"text text", "text smallint", "oid text", "oid smallint"}
		}
		for _, user := range []string{"", "name ", "oid "} {
			for _, object := range objects {
				m.Add(name, user+object+" text", "boolean", inspecting(func(s *Session, c *pgcatalog.Catalog, a []any) (any, error) {
					has, err := s.answerPrivilege(c, kind, user != "", a)
					if err != nil && s.db.remote() && sqlstate.Of(err) == sqlstate.FeatureNotSupported { // see errOnlyServerKnows
						return s.serverPrivilege(name, kind, user != "", strings.Fields(user+object+" text"), a)
					}
					return has, err
				}))
			}
		}
	}
}

// answerPrivilege runs a privilege function. With named, its first argument is a user.
func (s *Session) answerPrivilege(c *pgcatalog.Catalog, kind string, named bool, a []any) (any, error) {
	d, err := s.directory()
	if err != nil {
		return nil, err
	}
	r := d.session
	if named {
		if r, err = s.namedRole(a[0]); err != nil {
			return nil, err
		}
		a = a[1:]
	}
	return s.hasPrivilege(c, r, kind, a[:len(a)-1], a[len(a)-1].(string))
}

// hasPrivilege reports whether a role has one of a comma-separated list of privileges. It returns NULL for an
// identifier of no object.
func (s *Session) hasPrivilege(c *pgcatalog.Catalog, r *role, kind string, object []any, privileges string) (any, error) {
	o, found, err := s.securedObject(c, kind, object)
	if err != nil {
		return nil, err
	}
	has := false
	for given := range strings.SplitSeq(privileges, ",") {
		privilege, option, toGrant := strings.Cut(strings.ToUpper(strings.TrimSpace(given)), " WITH ")
		if privilege == "TEMP" {
			privilege = "TEMPORARY"
		}
		switch {
		case privilege == "RULE" && kind == "table": // obsolete, but still accepted
		case !slices.Contains(privilegeNames[kind], privilege), toGrant && option != "GRANT OPTION" && (option != "ADMIN OPTION" || kind != "role"):
			return nil, sqlstate.New(sqlstate.InvalidParameter, "unrecognized privilege type: %q", strings.TrimSpace(given))
		case toGrant && s.db.remote():
			return nil, errOnlyServerKnows("rights other than reading")
		case found && !has:
			held, grantable, err := s.holds(c.Catalog, r, o, privilege)
			if err != nil {
				return nil, err
			}
			has = grantable || held && !toGrant
		}
	}
	return ifFound(has, found)
}

// securedObject finds the object that the arguments of a privilege function name. An unknown name is an error.
func (s *Session) securedObject(c *pgcatalog.Catalog, kind string, a []any) (o pgcatalog.Object, found bool, err error) {
	name, isName := a[0].(string)
	o = pgcatalog.Object{Kind: kind, Name: name}
	table, code := "pg_"+kind, sqlstate.UndefinedObject
	switch kind {
	case "table", "sequence", "column", "any_column":
		return s.securedRelation(c, kind, a)
	case "role":
		r, err := s.namedRole(a[0])
		if err != nil {
			return o, false, err
		}
		o.Name = r.name
		return o, r.oid != 0, nil
	case "parameter":
		o.Name = strings.ToLower(name)
		if _, known := s.setting(o.Name); !known && !strings.Contains(name, ".") {
			err = sqlstate.New(code, "unrecognized configuration parameter %q", name)
		}
		return o, true, err
	case "type":
		oid, err := s.numbersOf(types.Regtype, a[0])
		if err == nil {
			_, found = c.FormatType(oid.(int64), nil)
		}
		return o, found, err
	case "function":
		name, _, _ = strings.Cut(name, "(")
		if n, err := syntax.ParseName(name); err == nil && (s.db.functions()[n.Name] != nil || s.db.setFunctions()[n.Name] != nil) {
			return o, true, nil
		}
		oid, err := s.numbersOf(types.Regproc, a[0])
		return o, err == nil && pgcatalog.FunctionName(oid.(int64)) != "", err
	case "schema":
		if slices.Contains(systemSchemas, name) {
			return o, true, nil
		}
		table, code = "pg_namespace", sqlstate.NoSchema
	case "database":
		if code = sqlstate.NoDatabase; isName {
			a = []any{s.databaseNamed(name)}
		}
	case "server":
		table = "pg_foreign_server"
	}
	if o.Name, found = c.Lookup(table, a[0]); !found && isName {
		e := sqlstate.New(code, "%s %q does not exist", strings.ReplaceAll(kind, "_", " "), name)
		if err = e; kind == "database" {
			e.Message = "a session knows only the rights on its own database, " + builtin.QuoteName(s.db.opts.Name)
		}
	}
	return o, found, err
}

// securedRelation is securedObject for a relation, which a column's name or number may follow.
func (s *Session) securedRelation(c *pgcatalog.Catalog, kind string, a []any) (o pgcatalog.Object, found bool, err error) {
	oid, err := s.numbersOf(types.Regclass, a[0])
	if name, isName := a[0].(string); isName && sqlstate.Of(err) == sqlstate.UndefinedTable {
		n, _ := syntax.ParseName(name)
		if n.Schema == "graven" && ledgerTables[n.Name] != nil && (kind == "table" || kind == "any_column") { // it has no identifier
			return pgcatalog.Object{Kind: "ledger", Local: n.Name, ReadOnly: true}, true, nil
		}
		if history, is := s.historyOID(c.Catalog, n); is { // queries also find it without the schema graven
			oid, err = history, nil
		}
	}
	if err != nil {
		return o, false, err
	}
	if o, found = c.Object(oid.(int64)); found && kind == "sequence" && o.Kind != kind {
		return o, false, sqlstate.New(sqlstate.WrongObjectType, "%q is not a sequence", o.Local)
	}
	if !found || kind != "column" {
		return o, found, nil
	}
	columns := c.ColumnNames(o)
	if name, isName := a[1].(string); !isName {
		found = a[1].(int64) >= 1 && a[1].(int64) <= int64(len(columns))
	} else if !slices.Contains(columns, name) {
		err = sqlstate.New(sqlstate.UndefinedColumn, "column %q of relation %q does not exist", name, o.Local)
	}
	return o, found, err
}

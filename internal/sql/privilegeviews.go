package sql

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"graven/internal/sql/builtin"
	"graven/internal/sql/pgcatalog"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// This file has the catalogue's views of roles and privileges, and its access lists.

var (
	roleViews      = []string{"pg_roles", "pg_user", "pg_group", "pg_auth_members"}
	privilegeViews = []string{"table_privileges", "role_table_grants", "column_privileges", "usage_privileges"}
)

// roleRows returns the rows of one of roleViews.
func (s *Session) roleRows(view string) (rows [][]any, err error) {
	if s.db.remote() {
		s.tell("NOTICE", sqlstate.New(sqlstate.Success, "in a verified query, %s shows no other users and no memberships", view))
	}
	d, err := s.directory()
	if err != nil {
		return nil, err
	}
	for _, r := range d.all {
		members, logsIn := []any{}, r.includes == nil && r.is(User.connects)
		for _, u := range d.users {
			// A session without a guard is like a superuser, who needs no memberships.
			if r.includes != nil && u.is(r.includes) && (u != d.session || s.may != nil) {
				members = append(members, u.oid)
			}
		}
		switch {
		case view == "pg_roles":
			rows = append(rows, []any{r.oid, r.name, false, true, r.is(User.manages), false, logsIn, false, int64(-1), r.validUntil(), false, "********"})
		case view == "pg_user" && logsIn:
			rows = append(rows, []any{r.name, r.oid, false, false, false, false, "********", r.validUntil()})
		case view == "pg_group" && !logsIn:
			rows = append(rows, []any{r.name, r.oid, members})
		case view == "pg_auth_members":
			for _, oid := range members {
				rows = append(rows, []any{r.oid, oid, d.owner.oid, d.find(oid).is(User.manages)})
			}
		}
	}
	return rows, nil
}

// validUntil returns the time at which the role's last credential expires, or NULL.
func (r *role) validUntil() any {
	if len(r.credentials) == 0 || r.is(func(u User) bool { return u.Expires.IsZero() }) {
		return nil
	}
	return types.Moment(slices.MaxFunc(r.credentials, func(a, b User) int { return a.Expires.Compare(b.Expires) }).Expires)
}

// eachPrivilege visits the privileges that users have on an object, user by user.
func (h catalogSession) eachPrivilege(d *directory, o pgcatalog.Object, privileges []string, visit func(r *role, privilege string, grantable bool)) error {
	for _, r := range d.users {
		for _, privilege := range privileges {
			held, grantable, err := h.session.holds(h.catalog, r, o, privilege)
			if err != nil {
				return err
			}
			if held {
				visit(r, privilege, grantable)
			}
		}
	}
	return nil
}

// privilegeRows returns the rows of one of privilegeViews.
func (h catalogSession) privilegeRows(view string) (rows [][]any, err error) {
	if h.session.db.remote() {
		return h.session.serverRows(view)
	}
	d, err := h.session.directory()
	if err != nil {
		return nil, err
	}
	c, yes := h.session.system(h.catalog), map[bool]string{true: "YES", false: "NO"}
	for _, o := range c.Objects() {
		if (o.Kind == "sequence") != (view == "usage_privileges") {
			continue
		}
		privileges := privilegeNames["table"]
		var parts []string // two of the views have one more column after the name
		switch view {
		case "usage_privileges":
			privileges, parts = []string{"USAGE"}, []string{"SEQUENCE"}
		case "column_privileges":
			privileges, parts = privilegeNames["column"], append([]string{}, c.ColumnNames(o)...)
		}
		if err := h.eachPrivilege(d, o, privileges, func(r *role, privilege string, grantable bool) {
			names := []any{d.owner.name, r.name, h.Database(), o.Schema, o.Local}
			if parts == nil {
				rows = append(rows, append(names, privilege, yes[grantable], yes[privilege == "SELECT"]))
			}
			for _, part := range parts {
				rows = append(rows, slices.Concat(names, []any{part, privilege, yes[grantable]}))
			}
		}); err != nil {
			return nil, err
		}
		if err := h.session.ctx.Err(); err != nil {
			return nil, err
		}
	}
	return rows, nil
}

// aclLetters are the abbreviations of privileges in an access list.
var aclLetters = map[string]string{
	"INSERT": "a", "SELECT": "r", "UPDATE": "w", "DELETE": "d", "TRUNCATE": "D", "REFERENCES": "x", "TRIGGER": "t",
	"EXECUTE": "X", "USAGE": "U", "CREATE": "C", "TEMPORARY": "T", "CONNECT": "c", "SET": "s", "ALTER SYSTEM": "A",
}

var (
	plainRoleName = regexp.MustCompile(`^\w*$`)
	aclItemSyntax = regexp.MustCompile(`^(\w*|(?:"[^"]*")+)=([A-Za-z*]*)/(\w*|(?:"[^"]*")+)$`)
)

func aclItem(grantee, letters, grantor string) string {
	quote := func(name string) string {
		if plainRoleName.MatchString(name) {
			return name
		}
		return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
	}
	return quote(grantee) + "=" + letters + "/" + quote(grantor)
}

func (h catalogSession) Owner() pgcatalog.Lazy {
	return func() (any, error) {
		d, err := h.session.directory()
		if err != nil {
			return nil, err
		}
		return d.owner.name, nil
	}
}

// ACL is NULL, as in PostgreSQL, if the owner has all privileges and no one else has any. It is also NULL for pg_dump,
// whose GRANT statements could not be restored.
func (h catalogSession) ACL(o pgcatalog.Object) pgcatalog.Lazy {
	return func() (any, error) {
		if h.Dumping() || h.session.db.remote() {
			return nil, nil
		}
		d, err := h.session.directory()
		if err != nil {
			return nil, err
		}
		letters := map[string]string{}
		err = h.eachPrivilege(d, o, privilegeNames[o.Kind], func(r *role, privilege string, grantable bool) {
			if letters[r.name] += aclLetters[privilege]; grantable && r != d.owner {
				letters[r.name] += "*"
			}
		})
		if err != nil || len(letters) == 1 && len(letters[d.owner.name]) == len(privilegeNames[o.Kind]) {
			return nil, err
		}
		list := []any{}
		for _, name := range slices.Sorted(maps.Keys(letters)) {
			list = append(list, aclItem(name, letters[name], d.owner.name))
		}
		return list, nil
	}
}

// aclDefault is acldefault: the access list that NULL stands for.
func aclDefault(e *builtin.Env, a []any) (any, error) {
	letters, known := map[any]string{
		"c": "", "r": "arwdDxt", "s": "rwU", "d": "CTc", "f": "X", "l": "U", "L": "rw", "n": "UC", "p": "sA", "t": "C", "F": "U", "S": "U", "T": "U",
	}[a[0]]
	if !known {
		return nil, sqlstate.New(sqlstate.InvalidParameter, "unrecognized object type abbreviation: %s", a[0])
	}
	owner, err := sessionOf(e).visibleRole(a[1])
	if owner == nil || sessionOf(e).dumping() { // pg_dump would make a REVOKE of it
		return nil, err
	}
	list := []any{}
	if slices.Contains([]any{"f", "l", "T"}, a[0]) { // everyone may use functions, languages and types
		list = append(list, aclItem("", letters, owner.name))
	}
	if letters != "" {
		list = append(list, aclItem(owner.name, letters, owner.name))
	}
	return list, nil
}

// aclExplode is aclexplode, which returns a row for each privilege in an access list.
func aclExplode(e *builtin.Env, a []any) (any, error) {
	var rows [][]any
	for _, item := range a[0].([]any) {
		text, _ := item.(string)
		parts := aclItemSyntax.FindStringSubmatch(text)
		if parts == nil {
			return nil, sqlstate.New(sqlstate.InvalidParameter, "invalid access list item %.100q: expected grantee=privileges/grantor", text)
		}
		var oids [2]int64
		for i, name := range []string{parts[3], parts[1]} {
			if name == "" {
				continue
			}
			if name[0] == '"' {
				name = strings.ReplaceAll(name[1:len(name)-1], `""`, `"`)
			}
			r, err := sessionOf(e).namedRole(name)
			if err != nil {
				return nil, err
			}
			oids[i] = r.oid
		}
		for _, letter := range parts[2] {
			for privilege, its := range aclLetters {
				if its == string(letter) {
					rows = append(rows, []any{oids[0], oids[1], privilege, strings.Contains(parts[2], its+"*")})
				}
			}
		}
	}
	return builtin.Rows(slices.Values(rows)), nil
}

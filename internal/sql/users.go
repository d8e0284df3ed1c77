package sql

import (
	"cmp"
	"context"
	"errors"
	"hash/crc32"
	"slices"
	"time"

	"graven/internal/engine/base"
	"graven/internal/sql/pgcatalog"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
)

// User describes what the guard of a session with one credential would answer. See [Options.Users].
type User struct {
	// Name is the actor. Several credentials can have the same one.
	Name string
	// Allowed lists the needs for which the guard returns nil.
	Allowed []Need
	// Restricted, if not nil, is the guard's answer to ToRead and ToWrite.
	Restricted *RestrictedError
	// Expires is zero for a credential that does not expire.
	Expires time.Time
}

func (u User) may(what Need) bool { return slices.Contains(u.Allowed, what) }
func (u User) connects() bool     { return u.Restricted != nil || u.may(ToRead) }
func (u User) monitors() bool     { return u.may(ToMonitor) }
func (u User) manages() bool      { return u.may(ToManage) }

// everywhere reports whether the user has all of some actions on every relation.
func (u User) everywhere(actions Action) bool { return u.rights().Tables["*"]&actions == actions }

// defines reports whether the user may change any definition.
func (u User) defines() bool {
	for _, actions := range u.rights().Tables {
		if actions&ActionDDL != 0 {
			return true
		}
	}
	return false
}

// rights returns the user's rights in the form that statements are checked against.
func (u User) rights() *RestrictedError {
	switch {
	case u.Restricted != nil:
		return u.Restricted
	case u.may(ToWrite):
		return onEverything(^Action(0))
	case u.may(ToRead):
		return onEverything(ActionSelect)
	}
	return &RestrictedError{}
}

func onEverything(actions Action) *RestrictedError {
	return &RestrictedError{Tables: map[string]Action{"*": actions}}
}

const changeRows = ActionInsert | ActionUpdate | ActionDelete

// role is a row of pg_roles. It has a right if one of its credentials does.
type role struct {
	oid         int64
	name        string
	credentials []User
	includes    func(User) bool // tells the members of a predefined role; nil for a user
}

func (r *role) is(test func(User) bool) bool { return slices.ContainsFunc(r.credentials, test) }

// predefinedRoles are those of PostgreSQL that have a meaning here.
func predefinedRoles() []*role {
	return []*role{
		{3373, "pg_monitor", nil, User.monitors},
		{3374, "pg_read_all_settings", nil, User.connects},
		{3375, "pg_read_all_stats", nil, User.monitors},
		{4200, "pg_signal_backend", nil, User.manages},
		{pgcatalog.DatabaseOwnerOID, "pg_database_owner", nil, func(u User) bool { return u.everywhere(ActionDDL) }},
		{6181, "pg_read_all_data", []User{{Allowed: []Need{ToRead}}}, func(u User) bool { return u.everywhere(ActionSelect) }},
		{6182, "pg_write_all_data", []User{{Restricted: onEverything(changeRows)}}, func(u User) bool { return u.everywhere(changeRows) }},
	}
}

// directory has the roles that a session may see.
type directory struct {
	session *role   // with only the session's own credential
	owner   *role   // of all objects; it is one of users
	users   []*role // by name
	all     []*role // users and predefined roles
}

// find returns the role with a name or an identifier, or nil.
func (d *directory) find(key any) *role {
	if i := slices.IndexFunc(d.all, func(r *role) bool { return key == r.name || key == r.oid }); i >= 0 {
		return d.all[i]
	}
	return nil
}

// remote reports whether the database only verifies a server's rows. It then knows neither users nor sessions.
func (db *DB) remote() bool {
	_, is := db.ledger.View().(tables.Remote)
	return is
}

func errOnlyServerKnows(what string) error {
	e := sqlstate.New(sqlstate.FeatureNotSupported, "%s cannot be read in a verified query", what)
	e.Hint = "Ask the server with a PostgreSQL client, or with graven sql in a statement that reads only system catalogs."
	return e
}

// user asks the guard what the session may do.
func (s *Session) user(ctx context.Context) (User, error) {
	if s.db.remote() {
		return User{Name: s.actor, Allowed: []Need{ToRead}}, nil
	}
	u := User{Name: s.actor}
	for what := ToRead; what <= ToManage; what++ {
		var err error
		switch {
		case what == ToWrite && s.db.opts.ReadOnly, what >= ToMonitor && s.may != nil && s.db.opts.Users == nil:
			continue
		case s.may != nil:
			err = s.may.ask(ctx, what)
		}
		if errors.Is(err, base.ErrBusy) {
			return u, tables.LedgerError(err)
		}
		if !errors.As(err, &u.Restricted) && err == nil {
			u.Allowed = append(u.Allowed, what)
		}
	}
	return u, nil
}

// directory returns the roles as of the running statement.
func (s *Session) directory() (*directory, error) {
	if s.observed.directory != nil {
		return s.observed.directory, nil
	}
	ctx := s.ctx
	if s.may != nil && s.may.admitted != nil {
		ctx = s.may.admitted
	}
	self, err := s.user(ctx)
	var list []User
	if err == nil && s.db.opts.Users != nil {
		list, err = s.db.opts.Users(ctx)
	}
	if err != nil {
		return nil, tables.LedgerError(err)
	}
	// Objects have no stored owner. Migration tools look for their own tables, and a dump names whoever made it.
	owner := s.actor
	if len(list) > 0 && !self.defines() && !s.dumping() {
		owner = list[0].Name
	}
	byName := map[string]*role{}
	for _, u := range list {
		if self.monitors() || u.Name == owner && owner != s.actor {
			r := cmp.Or(byName[u.Name], &role{name: u.Name})
			r.credentials, byName[u.Name] = append(r.credentials, u), r
		}
	}
	d := &directory{session: &role{name: s.actor, credentials: []User{self}}}
	byName[s.actor] = cmp.Or(byName[s.actor], d.session)
	d.users, d.owner = sorted(byName), byName[owner]
	taken := map[int64]bool{}
	for _, r := range d.users { // an identifier follows from the name, so it does not change when others come and go
		for r.oid = 1<<30 + int64(crc32.ChecksumIEEE([]byte(r.name))>>3); taken[r.oid]; {
			r.oid++
		}
		taken[r.oid] = true
	}
	d.owner.oid = pgcatalog.UserOID
	d.session.oid = byName[s.actor].oid
	d.all, s.observed.directory = slices.Concat(d.users, predefinedRoles()), d
	return d, nil
}

// visibleRole returns the role with a name or an identifier, or nil if the session sees none.
func (s *Session) visibleRole(key any) (*role, error) {
	d, err := s.directory()
	if err != nil {
		return nil, err
	}
	return d.find(key), nil
}

// namedRole returns the role that a privilege function asks about. The refusal does not tell whether it exists.
func (s *Session) namedRole(key any) (*role, error) {
	d, err := s.directory()
	if err != nil {
		return nil, err
	}
	_, isName := key.(string)
	switch r := d.find(key); {
	case r != nil:
		return r, nil
	case key == "public" || key == int64(0):
		return &role{}, nil
	case s.db.remote():
		return nil, errOnlyServerKnows("the rights of users")
	case s.db.opts.Users == nil:
		return nil, sqlstate.New(sqlstate.FeatureNotSupported, "the rights of users other than %q are not known here", s.actor)
	case !d.session.is(User.monitors):
		e := sqlstate.New(sqlstate.InsufficientPrivilege, "permission denied to see the rights of other users")
		e.Hint = "This requires a grant of the role audit or admin."
		return nil, e
	case isName:
		return nil, sqlstate.New(sqlstate.UndefinedObject, "role %q does not exist", key)
	}
	return &role{}, nil
}

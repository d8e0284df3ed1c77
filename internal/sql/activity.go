package sql

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"graven/internal/sql/locks"
	"graven/internal/sql/pgcatalog"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// sessionViews are the system tables that show the sessions of this process.
var sessionViews = []string{"pg_stat_activity", "pg_stat_ssl", "pg_stat_gssapi", "pg_stat_database", "pg_locks"}

// sessionRows returns the rows of one of sessionViews.
func (h catalogSession) sessionRows(view string) (rows [][]any, err error) {
	s := h.session
	switch {
	case s.db.remote() && view != "pg_stat_gssapi": // no session uses GSSAPI, and tools look up their own
		return s.serverRows(view)
	case view == "pg_locks":
		return h.lockRows()
	case view == "pg_stat_database":
		return [][]any{{pgcatalog.DatabaseOID, h.Database(), int64(len(s.db.backends.all()))}}, nil
	}
	d, err := s.directory()
	if err != nil {
		return nil, err
	}
	newest, err := s.newestCatalog()
	if err != nil {
		return nil, err
	}
	// Values in statements may be those of rows that the user may not select, or that were erased since.
	conceal := !d.session.credentials[0].everywhere(ActionSelect) || slices.ContainsFunc(newest.Tables.Values(), (*tables.Table).Encrypted)
	for _, b := range s.db.backends.all() {
		switch visible := b.user == s.actor || d.session.is(User.monitors); {
		case view == "pg_stat_activity":
			rows = append(rows, s.activityRow(d, b, visible, conceal && b != s.backend))
		case !visible:
		case view == "pg_stat_gssapi":
			rows = append(rows, []any{b.pid, false, nil, false})
		case b.Origin != Origin{}:
			rows = append(rows, []any{b.pid, b.TLSVersion != "", unlessZero(b.TLSVersion), unlessZero(b.Cipher)})
		}
	}
	return rows, nil
}

// maxShownQuery is the number of bytes of a query that pg_stat_activity shows, as in PostgreSQL.
const maxShownQuery = 1023

func (s *Session) activityRow(d *directory, b *backend, visible, conceal bool) []any {
	b.mu.Lock()
	now := b.now
	b.mu.Unlock()
	var roleOID, address, waitType, waitEvent any
	if r := d.find(b.user); r != nil {
		roleOID = r.oid
	}
	row := []any{pgcatalog.DatabaseOID, s.db.opts.Name, b.pid, nil, roleOID, b.user, now.application}
	if !visible {
		const hidden = 13 // from client_addr to query_id
		return append(append(row, make([]any, hidden)...), "<insufficient privilege>")
	}
	if v, err := types.Parse(types.Of(types.Inet), b.Address); err == nil {
		address = v
	}
	awaited := s.db.locks.Awaited
	if s.leader != nil {
		awaited = s.db.lockClient.Awaited
	}
	if now.state != stateActive {
		waitType, waitEvent = "Client", "ClientRead"
	} else if name, waits := awaited(b.pid); waits {
		waitType, waitEvent = "Lock", lockType(name)
	}
	query := strings.ToValidUTF8(now.query[:min(len(now.query), maxShownQuery)], "")
	if conceal {
		query = syntax.WithoutValues(query, true)
	}
	return append(row, address, nil, unlessZero(int64(b.Port)), timeOrNull(b.started), timeOrNull(now.transaction), timeOrNull(now.queried),
		timeOrNull(now.changed), waitType, waitEvent, now.state, nil, nil, nil, query, "client backend")
}

func unlessZero[V comparable](v V) any {
	if v == *new(V) {
		return nil
	}
	return v
}

func timeOrNull(t time.Time) any {
	if t.IsZero() {
		return nil
	}
	return types.Moment(t)
}

// lockType returns pg_locks.locktype.
func lockType(name locks.Name) string {
	switch {
	case name.Kind == locks.Advisory:
		return "advisory"
	case name.Kind == locks.Row:
		return "tuple"
	case name.Key == tables.CatalogKey:
		return "object"
	}
	return "relation"
}

func (h catalogSession) lockRows() (rows [][]any, err error) {
	s, list := h.session, h.session.db.locks.List()
	if s.leader != nil {
		if list, err = s.leader.List(s.ctx); err != nil {
			return nil, s.lockError(s.ctx, err)
		}
	}
	number := func(key string) string { return key[:strings.IndexByte(key, ' ')+1] }
	relations := map[string]any{} // by the key of the definition, and by the start of the keys of rows
	for _, t := range h.catalog.Tables.All() {
		relations[tableKey(t)], relations[number(string(t.RowPrefix(0)))] = tableOID(t), tableOID(t)
	}
	tuples := map[string]int64{} // a key may be secret, so rows are only told apart
	for _, l := range list {
		var relation, class, object, part any
		switch key := l.Name.Key; lockType(l.Name) {
		case "relation":
			relation = relations[key]
		case "tuple":
			tuples[key] = cmp.Or(tuples[key], int64(len(tuples)+1))
			relation, object = relations[number(key)], tuples[key]
		case "object":
			class, object, part = pgcatalog.Tables()["pg_database"].OID, pgcatalog.DatabaseOID, int64(0)
		default:
			var high, low int64
			n, _ := fmt.Sscan(key, &high, &low) // see advisory
			if n == 1 {
				high, low = high>>32, high
			}
			class, object, part = int64(uint32(high)), int64(uint32(low)), int64(n)
		}
		for _, mode := range l.Mode.Names() {
			rows = append(rows, []any{lockType(l.Name), pgcatalog.DatabaseOID, relation, nil, nil, nil, nil, class, object, part, nil, l.Owner, mode, l.Granted, false, timeOrNull(l.Since)})
		}
	}
	return rows, nil
}

// AboutServer reports whether a query asks about users, rights, sessions or sizes, which only a server knows, and
// reads no table but the system catalogs.
func AboutServer(q *syntax.Query) bool {
	about, system := false, true
	isSystem := func(n syntax.Name) bool {
		t := pgcatalog.Tables()[n.Name]
		return t != nil && t.Schema == cmp.Or(n.Schema, "pg_catalog")
	}
	syntax.Walk(q, func(x any) bool {
		switch x := x.(type) {
		case *syntax.TableRef:
			about = about || isSystem(x.Name) && slices.Contains(slices.Concat(roleViews, privilegeViews, sessionViews), x.Name.Name)
			system = system && (x.Name.Schema == "" || isSystem(x.Name))
		case *syntax.Column:
			about = about || slices.Contains([]string{"relacl", "nspacl", "datacl"}, x.Name.Name)
		case *syntax.Call:
			name := x.Name.Name
			about = about || strings.HasSuffix(name, "_privilege") || strings.Contains(name, "_backend") ||
				slices.Contains([]string{"pg_has_role", "pg_blocking_pids", "pg_database_size", "pg_tablespace_size"}, name)
			system = system && !strings.HasPrefix(name, "graven_") && !strings.HasSuffix(name, "_diff")
		}
		return true
	})
	return about && system && !slices.ContainsFunc(syntax.Reads(q), func(r syntax.Read) bool { return !isSystem(r.Table.Name) })
}

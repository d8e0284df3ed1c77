package server

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"graven/internal/engine/vault"
	"graven/internal/format/record"
)

// TableGrant allows actions on a SQL table, view or sequence. It applies to whichever has the name at the time.
type TableGrant struct {
	// Table is a name as the catalogue has it: "orders" in the schema public, "sales.orders" in another. "sales.*"
	// stands for everything in a schema, and "*" for everything.
	Table string `json:"table"`
	// Actions are some of [TableActions]. None implies another.
	Actions []string `json:"actions"`
}

// TableActions returns the actions that a [TableGrant] can allow, in the order in which a grant stores them.
func TableActions() []string { return []string{"select", "insert", "update", "delete", "ddl"} }

// canonicalTables returns the stored form of a list: one entry for each name, sorted by name, with each action once.
func canonicalTables(list []TableGrant) (sorted []TableGrant) {
	actions := map[string][]string{}
	for _, t := range list {
		actions[t.Table] = append(actions[t.Table], t.Actions...)
	}
	for _, name := range slices.Sorted(maps.Keys(actions)) {
		slices.SortFunc(actions[name], func(a, b string) int { return slices.Index(TableActions(), a) - slices.Index(TableActions(), b) })
		sorted = append(sorted, TableGrant{name, slices.Compact(actions[name])})
	}
	return sorted
}

func (g *Grant) checkTables() error {
	for _, t := range g.Tables {
		if t.Table == "" || len(t.Table) > record.MaxKey || !utf8.ValidString(t.Table) {
			return invalid("table %.100q: expected a name of 1 to %d bytes of UTF-8", t.Table, record.MaxKey)
		}
		known := strings.Join(TableActions(), ", ")
		if len(t.Actions) == 0 {
			return invalid("table %q has no actions: expected one or more of %s", t.Table, known)
		}
		for _, action := range t.Actions {
			if !slices.Contains(TableActions(), action) {
				return invalid("action %.100q on table %q: expected one of %s", action, t.Table, known)
			}
		}
	}
	return nil
}

// appendTables appends the member "tables" of a stored grant, if there is one.
func appendTables(dst []byte, list []TableGrant) []byte {
	if len(list) == 0 {
		return dst
	}
	dst = append(dst, `,"tables":[`...)
	for i, t := range list {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(record.AppendString(append(dst, `{"table":`...), t.Table), `,"actions":[`...)
		for j, action := range t.Actions {
			if j > 0 {
				dst = append(dst, ',')
			}
			dst = record.AppendString(dst, action)
		}
		dst = append(dst, "]}"...)
	}
	return append(dst, ']')
}

// TableLimits are what a guest may do in SQL who has no right to the entire vault.
type TableLimits struct {
	// Tables has the grant's own entries, and an entry "*" for what its roles allow. A name may occur twice.
	Tables []TableGrant
	// Keys allows reading all keys of users.
	Keys bool
	// Proofs allows proofs, although they reveal the keys next to their subject.
	Proofs bool
}

// EnterTables returns the vault and the guest's name in its records, if the guest may read all of it, and write it if
// writes is set. The vault shows all that was acknowledged before the call. It also admits a guest who has rights on
// tables, or the role append without the role read. For such a guest it returns limits, whatever writes says, and the
// caller must enforce them on every statement. It is safe for concurrent use.
func (g *Guest) EnterTables(ctx context.Context, writes bool) (v *vault.Vault, actor string, limits *TableLimits, err error) {
	d, err := g.desk(ctx)
	if err != nil {
		return nil, "", nil, err
	}
	if writes && g.body != nil {
		err := g.server.sqlWrites.Check(g.body.request)
		if v := cmp.Or(d.Granted(), d.ForTables()); err == nil && v != nil { // at the commit, SQL would call it an internal error
			err = g.server.checkKnowledge(ctx, v)
		}
		if g.writes.Store(true); err == nil {
			err = g.refuseRepeated(ctx)
		}
		if err != nil {
			g.refusal.Store(&err)
			return nil, "", nil, err
		}
	}
	d.tells = g.body == nil
	if v = d.ForTables(); v == nil {
		if v, err = d.enter(writes); err == nil {
			d.note(func(u *usedRights) { u.addSQL(v, nil, writes) })
		}
		return v, d.actor(), nil, err
	}
	if err := d.owe(); err != nil {
		return nil, "", nil, err
	}
	limits = d.grant.tableLimits()
	d.note(func(u *usedRights) { u.addSQL(v, limits, writes) })
	return v, d.actor(), limits, nil
}

// tableLimits returns the limits in SQL of a grant whose roles do not decide alone.
func (g *Grant) tableLimits() *TableLimits {
	if len(g.parts) > 0 {
		return joinedTableLimits(g.parts)
	}
	everywhere := g.RoleActions()
	mayRead := slices.Contains(everywhere, "select")
	limits := &TableLimits{Tables: slices.Clone(g.Tables), Keys: mayRead, Proofs: mayRead || slices.Contains(g.Roles, "prove")}
	if len(everywhere) > 0 {
		limits.Tables = append(limits.Tables, TableGrant{"*", everywhere})
	}
	return limits
}

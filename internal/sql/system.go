package sql

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"graven/internal/sql/bind"
	"graven/internal/sql/builtin"
	"graven/internal/sql/datetime"
	"graven/internal/sql/engine"
	"graven/internal/sql/pgcatalog"
	"graven/internal/sql/refs"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// This file connects the tables of package pgcatalog to the binder, and gives that package what only a session knows.

func tableOID(t *tables.Table) int64       { return pgcatalog.TableOID(t) }
func sequenceOID(q *tables.Sequence) int64 { return tables.OID(q.Number) }

// constraint is a constraint as SET CONSTRAINTS sees it.
type constraint struct{ name, deferrable string }

func constraintsOf(c *tables.Catalog) (list []constraint) {
	for _, t := range c.Tables.All() {
		for _, x := range t.AllIndexes() {
			if x.Rule {
				list = append(list, constraint{name: x.Name})
			}
		}
		for _, k := range t.Checks {
			list = append(list, constraint{name: k.Name})
		}
		for _, f := range t.Foreign {
			list = append(list, constraint{f.Name, f.Deferrable})
		}
	}
	return list
}

// sorted returns the values of a map in the order of their keys.
func sorted[V any](m map[string]V) (list []V) {
	for _, name := range slices.Sorted(maps.Keys(m)) {
		list = append(list, m[name])
	}
	return list
}

// systemTable is how the engine names a table of the system.
func (b *planner) systemTable(t *pgcatalog.Table) (string, []*bind.Attribute, error) {
	if b.around.slot != 0 && slices.Contains(slices.Concat(roleViews, privilegeViews), t.Name) {
		return "", nil, sqlstate.New(sqlstate.FeatureNotSupported, "AS OF is not supported on %s, which shows the present grants", t.Name)
	}
	r := &systemRows{session: b.session, table: t, catalog: b.session.system(b.Catalog), slot: b.around.slot}
	var columns []Column
	for _, f := range append(slices.Clip(t.Columns), builtin.Field{Name: "tableoid", Type: types.Of(types.OID)}) {
		columns, r.types = append(columns, Column{Name: f.Name, Type: f.Type}), append(r.types, f.Type)
	}
	text, as, err := b.known(columns, r)
	if err == nil {
		as[len(t.Columns)].Hidden = true
		for i, a := range as {
			a.Database = namesDatabase(a.Name)
			a.Indexed = i < len(t.Columns) && t.TakesRange(i)
		}
	}
	return text, as, err
}

// known makes a table known to the engine.
func (b *planner) known(columns []Column, t engine.Table) (text string, as []*bind.Attribute, err error) {
	var names []string
	for i, c := range columns {
		names = append(names, "c"+itoa(i+1))
		as = append(as, &bind.Attribute{Name: c.Name, Typ: c.Type, Text: names[i]})
	}
	text, number, err := b.session.conn.Table(strings.Join(names, ","), t)
	b.Numbers = append(b.Numbers, number)
	return text, as, err
}

// viewColumns finds out what a view has; nothing if its query does not hold any more.
func (s *Session) viewColumns(c *tables.Catalog, v *tables.ViewDef) []*bind.Attribute {
	defer s.unchecked()()
	schema, name := c.Split(v.Name)
	all := &syntax.Select{Items: []syntax.Item{{Star: true}}, From: []syntax.From{&syntax.TableRef{Name: syntax.Name{Schema: schema, Name: name}}}}
	columns, err := s.describe(s.planner(c, ""), syntax.Parsed{Statement: &syntax.Query{Body: all}})
	if err != nil {
		return nil
	}
	return columns
}

// system returns a catalogue as the session sees it in pg_catalog.
func (s *Session) system(c *tables.Catalog) *pgcatalog.Catalog {
	return &pgcatalog.Catalog{Catalog: c, Session: catalogSession{s, c}}
}

// catalogSession implements [pgcatalog.Session].
type catalogSession struct {
	session *Session
	catalog *tables.Catalog
}

func (h catalogSession) Database() string { return h.session.db.opts.Name }

func (h catalogSession) Dumping() bool { return h.session.dumping() }

func (h catalogSession) RelationVisible(name string) bool {
	return h.session.relationVisible(h.catalog, name)
}

func (h catalogSession) TypeVisible(name string) bool { return h.session.typeVisible(h.catalog, name) }

func (h catalogSession) SchemaVisible(name string) bool {
	return slices.Contains(h.session.searchPath(h.catalog), name)
}

func (h catalogSession) ViewColumns(v *tables.ViewDef) (columns []tables.Column) {
	for _, a := range h.session.viewColumns(h.catalog, v) {
		columns = append(columns, tables.Column{Name: a.Name, Typ: a.Typ})
	}
	return columns
}

func (h catalogSession) ViewQuery(v *tables.ViewDef) string {
	return h.qualified(h.session.viewText(h.catalog, v), refs.Query)
}

// qualified gives each name in a stored text the schema that the session needs to find the same object.
func (h catalogSession) qualified(text string, form refs.Form) string {
	text, _ = refs.Replace(text, form, func(r refs.Ref) (string, error) {
		switch name, suffix := h.meaning(r); {
		case name == "", suffix != "" && (r.Schema != "" || h.session.relationVisible(h.catalog, name)):
			return "", nil
		case suffix != "":
			return tables.Public + "." + quotedName(h.catalog, name+suffix), nil
		case r.Kind == refs.Type:
			return h.session.system(h.catalog).UserTypeName(name), nil
		default:
			return h.session.shownName(h.catalog, name), nil
		}
	})
	return text
}

// meaning is [Session.referent] for a name in a stored text.
func (h catalogSession) meaning(r refs.Ref) (name, suffix string) {
	defer h.session.storedNames()()
	return h.session.referent(h.catalog, r)
}

func (h catalogSession) Uses(text string, isQuery bool) (relations, userTypes []string) {
	for _, r := range refs.Find(text, refs.Form(isQuery)) {
		list := &relations
		if r.Kind == refs.Type {
			list = &userTypes
		}
		if name, _ := h.meaning(r); name != "" && !slices.Contains(*list, name) {
			*list = append(*list, name)
		}
	}
	return relations, userTypes
}

// observed is what the running statement has learned about the state of the server. Each part is read once, so that
// joins see one state.
type observed struct {
	statement int // counts the resets
	directory *directory
	rows      map[string][][]any // of Live system tables
	extents   map[string]extent  // by key prefix
}

func (o *observed) reset() { *o = observed{statement: o.statement + 1} }

func (h catalogSession) Rows(table string) (rows [][]any, err error) {
	o := &h.session.observed
	switch {
	case o.rows[table] != nil:
		rows = o.rows[table]
	case slices.Contains(sessionViews, table):
		rows, err = h.sessionRows(table)
	case slices.Contains(roleViews, table):
		rows, err = h.session.roleRows(table)
	case slices.Contains(privilegeViews, table):
		rows, err = h.privilegeRows(table)
	case table == "pg_cursors":
		rows = cursorRows(h.session)
	case table == "pg_prepared_statements":
		rows = preparedRows(h.session)
	case table == "pg_timezone_names":
		rows = zoneRows(types.Moment(h.session.began()))
	case table == "pg_sequences":
		rows = h.sequenceRows()
	default:
		rows = h.settingRows()
	}
	if o.rows == nil {
		o.rows = map[string][][]any{}
	}
	o.rows[table] = rows
	return rows, err
}

func (h catalogSession) settingRows() (rows [][]any) {
	s := h.session
	for _, name := range slices.Sorted(maps.Keys(s.settings)) {
		boot, reset := defaults[name], s.first.settings[name]
		kind, context, source := "string", "user", "default"
		switch _, err := strconv.ParseFloat(boot, 64); {
		case settingChoices[name] != "":
			kind = "enum"
		case boot == "on" || boot == "off":
			kind = "bool"
		case err != nil:
		case strings.Contains(boot, ".") || strings.HasSuffix(name, "_cost") || name == "hash_mem_multiplier":
			kind = "real"
		default:
			kind = "integer"
		}
		if slices.Contains(toldSettings, name) {
			context = "internal"
		}
		if s.settings[name] != reset {
			source = "session"
		} else if reset != boot {
			source = "client"
		}
		value, _ := s.setting(name)
		if name == "lc_ctype" { // it is the vault's, so RESET does not change it
			reset = value
		}
		if mixed := map[string]string{"timezone": "TimeZone", "datestyle": "DateStyle", "intervalstyle": "IntervalStyle"}[name]; mixed != "" {
			name = mixed
		}
		rows = append(rows, []any{name, value, nil, "", "", context, kind, source, boot, reset})
	}
	return rows
}

// zoneRows are those of pg_timezone_names at an instant.
func zoneRows(instant int64) (rows [][]any) {
	for _, name := range datetime.ZoneNames() {
		if zone, found := datetime.LoadZone(name); found {
			offset, abbreviation := zone.At(instant)
			rows = append(rows, []any{name, abbreviation, types.Interval{Micros: offset}, zone.IsDST(instant)})
		}
	}
	return rows
}

// sequenceRows are those of pg_sequences. last_value is NULL if no number was taken, or the user may not see it.
func (h catalogSession) sequenceRows() (rows [][]any) {
	for _, q := range h.catalog.Sequences.Values() {
		lastValue, _ := h.session.lastValue(q)
		schema, name := h.catalog.Split(q.Name)
		if schema == tables.Temp {
			schema = pgcatalog.TempSchema
		}
		rows = append(rows, []any{schema, name, h.Owner(), int64(q.Typ().OID()), q.Start, q.Min, q.Max, q.Increment, false, int64(1), lastValue})
	}
	return rows
}

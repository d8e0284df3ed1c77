package sql

import (
	"slices"

	"graven/internal/format/appendonly"
	"graven/internal/sql/pgcatalog"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// mayDefine refuses a statement about definitions that the user's rights do not cover. It runs before the
// statement's names are resolved, and before any row is read.
func (d *definer) mayDefine(st syntax.Statement) error {
	rights := d.session.rights()
	if rights == nil {
		return nil
	}
	check := definitionCheck(st)
	if check == nil {
		return errUnrestrictedOnly()
	}
	k := &definitionRights{session: d.session, catalog: d.catalog, rights: rights}
	check(k)
	return k.err
}

// definitionCheck returns the check for a statement about definitions, or nil for any other statement.
func definitionCheck(st syntax.Statement) func(*definitionRights) {
	switch st := st.(type) {
	case *syntax.CreateTable:
		return func(k *definitionRights) { k.createTable(st) }
	case *syntax.CreateView: // binding its query requires select on what it reads
		return func(k *definitionRights) { k.require("view", k.newName(st.Name, st.Temporary), ActionDDL) }
	case *syntax.CreateIndex:
		return func(k *definitionRights) { k.createIndex(st) }
	case *syntax.Alter:
		return func(k *definitionRights) { k.alter(st) }
	case *syntax.Sequence:
		return func(k *definitionRights) { k.sequence(st) }
	case *syntax.Truncate:
		return func(k *definitionRights) { k.truncate(st) }
	case *syntax.Rename:
		return func(k *definitionRights) { k.rename(k.name(st.Name), "", st.To) }
	case *syntax.Drop:
		return func(k *definitionRights) { k.drop(st) }
	case *syntax.Move:
		return func(k *definitionRights) { k.move(st) }
	case *syntax.Comment:
		return func(k *definitionRights) { k.own(st.Kind, st.Name) }
	case *syntax.CreateSchema:
		return func(k *definitionRights) { k.requireSchema(st.Name) }
	case *syntax.CreateEnum:
		return func(k *definitionRights) { k.createIn(st.Name.Schema) }
	case *syntax.CreateDomain:
		return func(k *definitionRights) { k.createIn(st.Name.Schema) }
	case *syntax.CreateExtension:
		return func(k *definitionRights) { k.createIn(st.Schema) }
	case *syntax.AlterEnum:
		return func(k *definitionRights) { k.own("type", st.Name) }
	case *syntax.AlterDatabase:
		return func(k *definitionRights) { k.requireEverywhere(ActionDDL) }
	case *syntax.AlterDomain: // it applies to the rows of every table that has the domain
		return func(k *definitionRights) { k.requireEverywhere(ActionDDL | ActionSelect) }
	}
	return nil
}

// definitionRights checks one statement, and keeps the first refusal. An empty name stands for an object that does
// not exist. It needs no rights, since the statement then fails or is skipped.
type definitionRights struct {
	session *Session
	catalog *tables.Catalog
	rights  *RestrictedError
	err     error
}

func (k *definitionRights) refuse(err error) {
	if k.err == nil {
		k.err = err
	}
}

func (k *definitionRights) require(kind, name string, actions Action) {
	if name != "" {
		k.refuse(k.rights.require(k.catalog, kind, name, actions))
	}
}

// requireSchema requires ddl on everything in a schema.
func (k *definitionRights) requireSchema(schema string) {
	if granted := k.rights.Tables["*"] | k.rights.Tables[schema+".*"]; granted&ActionDDL == 0 && schema != tables.Temp {
		k.refuse(permissionDenied("schema", schema, "ddl on "+schema+".*"))
	}
}

// requireEverywhere is for a statement that can reach any table.
func (k *definitionRights) requireEverywhere(actions Action) {
	if actions&^k.rights.Tables["*"] != 0 {
		k.refuse(permissionDenied("database", k.session.db.opts.Name, actions.names(" and ")+" on *"))
	}
}

// name returns the catalogue name of an existing relation.
func (k *definitionRights) name(n syntax.Name) string { return k.session.relationName(k.catalog, n) }

// newName returns the catalogue name of a relation that is being created.
func (k *definitionRights) newName(n syntax.Name, temporary bool) string {
	if temporary {
		n.Schema = tables.Temp
	}
	name, err := k.session.newName(k.catalog, n)
	k.refuse(err)
	return name
}

// createIn checks the creation of something other than a relation. named is the schema that the statement names.
func (k *definitionRights) createIn(named string) {
	schema, err := k.session.creationSchema(k.catalog, named)
	k.refuse(err)
	k.requireSchema(schema)
}

// own requires ddl on an existing object of any kind.
func (k *definitionRights) own(kind string, n syntax.Name) {
	switch kind {
	case "table", "view", "sequence", "index", "column", "constraint":
		k.ownRelation(k.name(n))
	case "type", "domain":
		if name := k.session.typeName(k.catalog, n.Schema, n.Name); name != "" {
			k.requireSchema(k.catalog.SchemaOf(name))
		}
	case "schema":
		k.requireSchema(n.Name)
	default:
		k.requireEverywhere(ActionDDL)
	}
}

// ownRelation requires ddl on a relation. An index or a sequence is also covered by ddl on its table.
func (k *definitionRights) ownRelation(name string) {
	c := k.catalog
	switch t, q := c.IndexOwner(name), c.Sequences.Get(name); {
	case c.Tables.Get(name) != nil:
		k.require("table", name, ActionDDL)
	case q != nil:
		k.refuse(k.session.maySequence(q, ActionDDL, ActionDDL))
	case c.Views.Get(name) != nil || t == nil:
		k.require("view", name, ActionDDL)
	default:
		k.require("table", t.Name, ActionDDL)
	}
}

// rename checks giving a relation another schema or local name; an empty one stays as it is. Grants follow names,
// so the new name must not give the user more rights on the relation than the old one.
func (k *definitionRights) rename(from, schema, local string) {
	c := k.catalog
	k.ownRelation(from)
	q := c.Sequences.Get(from)
	if c.Tables.Get(from) == nil && c.Views.Get(from) == nil && q == nil {
		return // no grant names an index
	}
	if schema == "" {
		schema = c.SchemaOf(from)
	}
	if local == "" {
		local = c.Local(from)
	}
	to := tables.Join(schema, local)
	if q == nil || q.Table == 0 {
		k.require("table", to, ActionDDL)
	}
	k.require("table", from, k.rights.on(c, to)&(ActionSelect|ActionInsert|ActionUpdate|ActionDelete))
}

func (k *definitionRights) move(st *syntax.Move) {
	switch st.Kind {
	case "table", "view", "sequence", "index":
		k.rename(k.name(st.Name), st.Schema, st.To)
	case "schema":
		if k.requireSchema(st.Name.Name); st.To != "" { // it renames every table in the schema
			k.refuse(errUnrestrictedOnly())
		}
	default:
		if k.own(st.Kind, st.Name); st.Schema != "" {
			k.requireSchema(st.Schema)
		}
	}
}

func (k *definitionRights) drop(st *syntax.Drop) {
	drops := false
	for _, name := range st.Names {
		if st.Kind != "schema" || name.Name != pgcatalog.HistorySchema { // that one is skipped
			k.own(st.Kind, name)
			drops = true
		}
	}
	if drops && st.Cascade && !slices.Contains([]string{"table", "view", "sequence", "index"}, st.Kind) { // it can drop columns anywhere
		k.requireEverywhere(ActionDDL)
	}
}

func (k *definitionRights) createTable(st *syntax.CreateTable) {
	k.require("table", k.newName(st.Name, st.Temporary), ActionDDL)
	for _, c := range st.Columns {
		if c.Like != nil {
			k.require("table", k.name(c.Like.Table), ActionSelect)
		}
	}
	for _, rule := range st.Constraints {
		k.reference(rule)
	}
}

// reference requires ddl on the table that a foreign key refers to. The key blocks deletes there, and shows
// which rows exist.
func (k *definitionRights) reference(rule syntax.Constraint) {
	if rule.Kind == "foreign" {
		k.require("table", k.name(rule.Foreign), ActionDDL)
	}
}

// createIndex checks CREATE INDEX. An expression that is evaluated on stored rows can quote them in an error, so
// here and in alter it requires select.
func (k *definitionRights) createIndex(st *syntax.CreateIndex) {
	name := k.name(st.Table)
	if k.require("table", name, ActionDDL); st.Columns == nil || st.Where != "" {
		k.require("table", name, ActionSelect)
	}
}

func (k *definitionRights) alter(st *syntax.Alter) {
	name := k.name(st.Table)
	k.ownRelation(name)
	for _, c := range st.Changes {
		rules := c.Rules
		switch c.What {
		case "rename":
			k.rename(name, "", c.To)
		case "add constraint":
			rules = []syntax.Constraint{*c.Constraint}
		case "add column":
			if c.Def.Computed != "" {
				k.require("table", name, ActionSelect)
			}
		case "type":
			if !keepsValues(k.catalog.Tables.Get(name), c) {
				k.require("table", name, ActionSelect|ActionUpdate)
			}
		case "", "drop column", "rename column", "set default", "drop default", "set not null", "drop not null",
			"drop constraint", "rename constraint", "alter constraint", "validate", "adopt index", "identity", "set identity",
			"drop identity", "drop expression", "set options", "reset options", "set storage", "set compression",
			"tune column", "tune table", "cluster", "replica", "disable triggers":
		default:
			k.refuse(errUnrestrictedOnly())
		}
		for _, rule := range rules {
			if k.reference(rule); rule.Kind == "check" {
				k.require("table", name, ActionSelect)
			}
		}
	}
}

// keepsValues reports whether a change of type leaves every stored value as it is.
func keepsValues(t *tables.Table, c syntax.Change) bool {
	if t == nil || t.Column(c.Column) == nil || c.Def.Computed != "" || c.Def.Type.Def != nil {
		return false
	}
	column := t.Column(c.Column)
	return appendonly.Widens(column.Type, c.Def.Type.String(), slices.Contains(t.Primary, column.Number))
}

func (k *definitionRights) sequence(st *syntax.Sequence) {
	switch {
	case st.To != "":
		k.rename(k.name(st.Name), "", st.To)
	case st.Alter:
		k.ownRelation(k.name(st.Name))
	default:
		k.require("sequence", k.newName(st.Name, st.Temporary), ActionDDL)
	}
	if owner := st.Sequenced.Owner; owner != nil {
		k.require("table", k.name(syntax.Name{Schema: st.Sequenced.OwnerSchema, Name: owner.Schema}), ActionDDL)
	}
}

// truncate requires delete on every table that is emptied, and ddl to restart its sequences.
func (k *definitionRights) truncate(st *syntax.Truncate) {
	actions := ActionDelete
	if st.Restart {
		actions |= ActionDDL
	}
	var names []string
	for _, n := range st.Tables {
		names = append(names, k.name(n))
	}
	for i := 0; i < len(names); i++ { // CASCADE makes the list grow
		k.require("table", names[i], actions)
		for _, t := range k.catalog.Tables.Values() {
			refers := slices.ContainsFunc(t.Foreign, func(f tables.ForeignKey) bool { return f.Table == names[i] })
			if st.Cascade && refers && !slices.Contains(names, t.Name) {
				names = append(names, t.Name)
			}
		}
	}
}

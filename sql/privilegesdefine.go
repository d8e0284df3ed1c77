package sql

import (
	"slices"

	"graven/internal/appendonly"
	"graven/sql/internal/tables"
	"graven/sql/syntax"
)

// mayDefine refuses a statement about definitions that the user's rights do not cover. It runs before the
// statement reads any row.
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
		return func(k *definitionRights) { k.require("view", k.newName(st.Name), ActionDDL) }
	case *syntax.CreateIndex:
		return func(k *definitionRights) { k.require("table", k.name(st.Table), ActionDDL) }
	case *syntax.Alter:
		return func(k *definitionRights) { k.alter(st) }
	case *syntax.Sequence:
		return func(k *definitionRights) { k.sequence(st) }
	case *syntax.Truncate:
		return func(k *definitionRights) { k.truncate(st) }
	case *syntax.Rename:
		return func(k *definitionRights) {
			if name := k.name(st.Name); k.own(name) && k.catalog.IndexOwner(name) == nil {
				k.rename(name, k.catalog.Beside(name, st.To))
			}
		}
	case *syntax.Drop:
		return func(k *definitionRights) {
			for _, name := range st.Names {
				k.own(k.name(name))
			}
		}
	}
	return nil
}

// definitionRights checks one statement, and keeps the first refusal.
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
	k.refuse(k.rights.require(k.catalog, kind, name, actions))
}

// name returns the catalogue name of an existing relation.
func (k *definitionRights) name(n syntax.Name) string { return k.session.grantedName(k.catalog, n) }

// newName returns the catalogue name of a relation that is being created.
func (k *definitionRights) newName(n syntax.Name) string {
	name, err := k.session.newName(k.catalog, n)
	k.refuse(err)
	return name
}

// own requires ddl on a relation, and reports whether the user has it. An index or a sequence is also covered by
// ddl on its table.
func (k *definitionRights) own(name string) bool {
	c := k.catalog
	switch t, q := c.IndexOwner(name), c.Sequences[name]; {
	case t != nil:
		k.require("table", t.Name, ActionDDL)
	case q != nil:
		k.refuse(k.session.maySequence(q, ActionDDL, ActionDDL))
	case c.Views[name] != nil:
		k.require("view", name, ActionDDL)
	default:
		k.require("table", name, ActionDDL)
	}
	return k.err == nil
}

// rename requires ddl on the new name, and refuses a name that would give the user more rights on the relation.
func (k *definitionRights) rename(from, to string) {
	k.require("table", to, ActionDDL)
	k.require("table", from, k.rights.on(k.catalog, to)&(ActionDDL<<1-1))
}

func (k *definitionRights) createTable(st *syntax.CreateTable) {
	k.require("table", k.newName(st.Name), ActionDDL)
	for _, c := range st.Columns {
		if c.Like != nil {
			k.require("table", k.name(c.Like.Table), ActionSelect)
		}
	}
	for _, rule := range st.Constraints {
		if name := k.name(rule.Foreign); rule.Kind == "foreign" && k.catalog.Tables[name] != nil {
			k.require("table", name, ActionDDL) // a foreign key blocks deletes there, and shows which keys exist
		}
	}
}

// plainChanges are the changes of ALTER TABLE that evaluate no expression of the user's on stored rows.
func plainChanges() []string {
	return []string{
		"", "drop column", "rename column", "set default", "drop default", "set not null", "drop not null",
		"drop constraint", "rename constraint", "validate", "identity", "drop identity", "drop expression",
	}
}

// alter checks ALTER TABLE. An expression that is evaluated on stored rows can quote them in an error, so it
// requires select.
func (k *definitionRights) alter(st *syntax.Alter) {
	name := k.name(st.Table)
	k.own(name)
	rule := func(rule syntax.Constraint) {
		switch rule.Kind {
		case "check":
			k.require("table", name, ActionSelect)
		case "foreign":
			k.require("table", k.name(rule.Foreign), ActionDDL)
		}
	}
	for _, c := range st.Changes {
		switch c.What {
		case "rename":
			k.rename(name, k.catalog.Beside(name, c.To))
		case "add constraint":
			rule(*c.Constraint)
		case "add column":
			if c.Def.Computed != "" {
				k.require("table", name, ActionSelect)
			}
			for _, r := range c.Rules {
				rule(r)
			}
		case "type":
			if !keepsValues(k.catalog.Tables[name], c) {
				k.require("table", name, ActionSelect|ActionUpdate)
			}
		default:
			if !slices.Contains(plainChanges(), c.What) {
				k.refuse(errUnrestrictedOnly())
			}
		}
	}
}

// keepsValues reports whether a change of type leaves every stored value as it is.
func keepsValues(t *tables.Table, c syntax.Change) bool {
	if t == nil || t.Column(c.Column) == nil || c.Def.Computed != "" {
		return false
	}
	column := t.Column(c.Column)
	return appendonly.Widens(column.Typ.String(), c.Def.Type.String(), slices.Contains(t.Primary, column.Number))
}

func (k *definitionRights) sequence(st *syntax.Sequence) {
	name := k.newName(st.Name)
	if st.Alter {
		name = k.name(st.Name)
		k.own(name)
	} else {
		k.require("sequence", name, ActionDDL)
	}
	if st.To != "" {
		k.rename(name, k.catalog.Beside(name, st.To))
	}
	if owner := st.Sequenced.Owner; owner != nil {
		k.require("table", k.catalog.Beside(name, owner.Schema), ActionDDL)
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
		for _, t := range sorted(k.catalog.Tables) {
			refers := slices.ContainsFunc(t.Foreign, func(f tables.ForeignKey) bool { return f.Table == names[i] })
			if st.Cascade && refers && !slices.Contains(names, t.Name) {
				names = append(names, t.Name)
			}
		}
	}
}

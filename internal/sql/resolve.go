package sql

import (
	"errors"
	"slices"
	"strings"

	"graven/internal/sql/pgcatalog"
	"graven/internal/sql/refs"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// A resolver prepares a statement about relations for the definer. In the copy that it returns, every relation has
// its catalogue name and no schema, every type is resolved, and every expression is in the form that is stored.
// The statement itself is left unchanged, because it may run again under another search path.
type resolver struct {
	session *Session
	catalog *tables.Catalog
	err     error // the first one
}

// errSkipped ends a statement whose IF EXISTS found nothing. The notice has been sent.
var errSkipped = errors.New("the statement was skipped")

// resolve returns the resolved copy of a statement. Other statements resolve their own names, and are returned as they are.
func (s *Session) resolve(c *tables.Catalog, st syntax.Statement) (syntax.Statement, error) {
	r := &resolver{session: s, catalog: c}
	switch given := st.(type) {
	case *syntax.CreateTable:
		st = r.createTable(*given)
	case *syntax.Alter:
		st = r.alter(*given)
	case *syntax.CreateIndex:
		st = r.createIndex(*given)
	case *syntax.Sequence:
		st = r.sequence(*given)
	case *syntax.Rename:
		st = r.rename(*given)
	case *syntax.Truncate:
		own := *given
		own.Tables = slices.Clone(own.Tables)
		for i := range own.Tables {
			r.existing(&own.Tables[i], false)
		}
		st = &own
	}
	if r.err == nil {
		r.err = s.pinStatement(c, st)
	}
	return st, r.err
}

func (r *resolver) fail(err error) {
	if r.err == nil {
		r.err = err
	}
}

// existing resolves the name of a relation that must exist, unless optional.
func (r *resolver) existing(n *syntax.Name, optional bool) {
	r.fail(r.session.otherDatabase(*n))
	name := r.session.relationName(r.catalog, *n)
	if name != "" || r.err != nil {
		n.Schema, n.Name = "", name
		return
	}
	err := noSchema(r.catalog, n.Schema)
	switch t := pgcatalog.Tables()[n.Name]; {
	case t != nil && (n.Schema == t.Schema || n.Schema == "" && t.Schema == "pg_catalog"):
		r.fail(sqlstate.New(sqlstate.InsufficientPrivilege, "permission denied: %q is a system catalog", n.Name))
		return
	case optional:
		err = sqlstate.New(sqlstate.UndefinedTable, "relation %q does not exist", n.Name)
	case err == nil:
		err = sqlstate.New(sqlstate.UndefinedTable, "relation %q does not exist", *n)
	}
	r.fail(r.session.unless(optional, err))
	r.fail(errSkipped)
}

// fresh resolves the name of a new relation.
func (r *resolver) fresh(n *syntax.Name, temporary bool) {
	if temporary && n.Schema != "" && tables.TempAlias(n.Schema) != tables.Temp {
		r.fail(sqlstate.New(sqlstate.BadTableDefinition, "cannot create temporary relation in non-temporary schema"))
	}
	if temporary {
		n.Schema = tables.Temp
	}
	name, err := r.session.newName(r.catalog, *n)
	r.fail(err)
	n.Schema, n.Name = "", name
}

// beside resolves a new name for the relation that is called old.
func (r *resolver) beside(old string, to *string) {
	name, err := nameIn(r.catalog, r.catalog.SchemaOf(old), *to)
	r.fail(err)
	*to = name
}

func (r *resolver) expression(text *string) {
	if r.err == nil && *text != "" {
		*text, r.err = r.session.storedText(r.catalog, *text, refs.Expression)
	}
}

func (r *resolver) column(table string, c *syntax.ColumnDef) {
	if c.Like != nil {
		like := *c.Like
		c.Like = &like
		r.existing(&like.Table, false)
		return
	}
	t, domain, err := r.session.userType(r.catalog, c.Type)
	r.fail(err)
	if c.Type = t; domain != nil {
		c.Domain = domain.Name
	}
	r.expression(&c.Default)
	r.expression(&c.Computed)
	if n := c.Sequence.Name; n != nil {
		c.Sequence.Name = &syntax.Name{Name: n.Name}
		r.beside(table, &c.Sequence.Name.Name)
	}
}

func (r *resolver) constraints(table string, list []syntax.Constraint) []syntax.Constraint {
	list = slices.Clone(list)
	schema, local := r.catalog.Split(table)
	for i := range list {
		k := &list[i]
		r.expression(&k.Check)
		switch n := &k.Foreign; {
		case k.Kind != "foreign":
		case n.Name == local && r.catalog.Find(r.session.path(), n.Schema, local, func(name string) bool { return name == table || r.catalog.HasRelation(name) }) == table:
			n.Schema, n.Name = "", table // the table may not exist yet
		default:
			r.existing(n, false)
			if (schema == tables.Temp) != (r.catalog.SchemaOf(n.Name) == tables.Temp) {
				r.fail(sqlstate.New(sqlstate.BadTableDefinition, "a foreign key cannot join a temporary table and a permanent one"))
			}
		}
	}
	return list
}

func (r *resolver) createTable(st syntax.CreateTable) syntax.Statement {
	r.fresh(&st.Name, st.Temporary)
	if st.IfNotExists && r.catalog.HasRelation(st.Name.Name) {
		return &st
	}
	st.Columns = slices.Clone(st.Columns)
	for i := range st.Columns {
		r.column(st.Name.Name, &st.Columns[i])
	}
	st.Constraints = r.constraints(st.Name.Name, st.Constraints)
	return &st
}

func (r *resolver) alter(st syntax.Alter) syntax.Statement {
	r.existing(&st.Table, st.IfExists)
	name := st.Table.Name
	if len(st.Changes) == 1 && st.Changes[0].What == "rename" && r.err == nil && r.catalog.Tables.Get(name) == nil {
		return r.rename(syntax.Rename{Kind: "table", Name: syntax.Name{Schema: r.catalog.SchemaOf(name), Name: r.catalog.Local(name)}, To: st.Changes[0].To})
	}
	st.Changes = slices.Clone(st.Changes)
	for i := range st.Changes {
		c := &st.Changes[i]
		r.column(name, &c.Def)
		c.Rules = r.constraints(name, c.Rules)
		if c.Constraint != nil {
			c.Constraint = &r.constraints(name, []syntax.Constraint{*c.Constraint})[0]
		}
		if c.What == "rename" {
			r.beside(name, &c.To)
		}
	}
	return &st
}

func (r *resolver) rename(st syntax.Rename) syntax.Statement {
	r.existing(&st.Name, st.IfExists)
	r.beside(st.Name.Name, &st.To)
	return &st
}

func (r *resolver) createIndex(st syntax.CreateIndex) syntax.Statement {
	r.existing(&st.Table, false)
	st.Keys = slices.Clone(st.Keys)
	for i := range st.Keys {
		r.expression(&st.Keys[i].Expr)
	}
	r.expression(&st.Where)
	return &st
}

func (r *resolver) sequence(st syntax.Sequence) syntax.Statement {
	switch {
	case st.To != "":
		return r.rename(syntax.Rename{Kind: "sequence", Name: st.Name, To: st.To, IfExists: st.IfThere})
	case st.Alter:
		r.existing(&st.Name, st.IfThere)
	default:
		r.fresh(&st.Name, st.Temporary)
	}
	if owner := st.Sequenced.Owner; owner != nil {
		table := syntax.Name{Schema: st.Sequenced.OwnerSchema, Name: owner.Schema}
		r.existing(&table, false)
		st.Sequenced.Owner = &syntax.Name{Schema: table.Name, Name: owner.Name}
		if r.catalog.SchemaOf(table.Name) != r.catalog.SchemaOf(st.Name.Name) {
			r.fail(sqlstate.New(sqlstate.NotInState, "sequence must be in same schema as table it is linked to"))
		}
	}
	return &st
}

// storedText returns an expression or query in the form that means the same under every search path.
func (s *Session) storedText(c *tables.Catalog, text string, form refs.Form) (string, error) {
	return refs.Replace(text, form, func(r refs.Ref) (string, error) {
		name, suffix := s.referent(c, r)
		switch {
		case name == "" && r.Kind == refs.Type:
			_, _, err := s.userType(c, syntax.UserType(syntax.Name{Schema: r.Schema, Name: r.Name}))
			return "", err
		case name == "" && r.Kind == refs.Regclass && pgcatalog.Tables()[r.Name] == nil:
			return "", sqlstate.New(sqlstate.UndefinedTable, "relation %q does not exist", syntax.Name{Schema: r.Schema, Name: r.Name})
		case name == "", r.Kind != refs.Regclass && c.SchemaOf(name) == tables.Public:
			return "", nil
		case r.Schema == "graven":
			return `graven."` + strings.ReplaceAll(name+suffix, `"`, `""`) + `"`, nil
		}
		return quotedName(c, name+suffix), nil
	})
}

// referent returns the catalogue name of the object that a name in a text means, or "" if it means none. If the text
// reads that table's past, suffix is _history or _diff.
func (s *Session) referent(c *tables.Catalog, r refs.Ref) (name, suffix string) {
	n := syntax.Name{Schema: r.Schema, Name: r.Name}
	switch t := pgcatalog.Tables()[r.Name]; {
	case r.Kind == refs.Type:
		return s.typeName(c, r.Schema, r.Name), ""
	case t != nil && r.Schema == "" && t.Schema == "pg_catalog":
		return "", ""
	case r.Kind == refs.Regclass:
		return s.relationName(c, n), ""
	case r.Kind == refs.Function:
		suffix = "_diff"
	default:
		suffix = "_history"
	}
	name, past := s.readName(c, n, suffix)
	if !past {
		return name, ""
	}
	return strings.TrimSuffix(name, suffix), suffix
}

// skippedTag is the command tag of a statement that ended with errSkipped.
func skippedTag(st syntax.Statement) string {
	switch st := st.(type) {
	case *syntax.Rename:
		return "ALTER " + strings.ToUpper(st.Kind)
	case *syntax.Sequence:
		return "ALTER SEQUENCE"
	}
	return "ALTER TABLE"
}

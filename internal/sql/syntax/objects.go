package syntax

import (
	"slices"
	"strings"
	"unicode/utf8"

	"graven/internal/sql/leftout"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// Statements about schemas, types, extensions and comments.
type (
	// CreateSchema is CREATE SCHEMA.
	CreateSchema struct {
		Name        string
		IfNotExists bool
	}
	// CreateEnum is CREATE TYPE … AS ENUM.
	CreateEnum struct {
		Name   Name
		Labels []string
	}
	// AlterEnum is ALTER TYPE … ADD VALUE, or RENAME VALUE if From is set.
	AlterEnum struct {
		Name          Name
		Label         string
		From          *string
		Before, After *string // the label next to the new one; both nil: it comes last
		IfNotExists   bool
	}
	// CreateDomain is CREATE DOMAIN.
	CreateDomain struct {
		Name   Name
		Def    ColumnDef // its type, default and NOT NULL
		Checks []Constraint
	}
	// AlterDomain is ALTER DOMAIN, with a change that a column or a table could have as well.
	AlterDomain struct {
		Name   Name
		Change Change
	}
	// CreateExtension is CREATE EXTENSION.
	CreateExtension struct {
		Name        string
		Schema      string // empty: the current schema
		IfNotExists bool
	}
	// Move is RENAME TO, SET SCHEMA or OWNER TO of an object. OWNER TO has neither To nor Schema.
	Move struct {
		Kind     string // table, view, sequence, index, type, domain or schema
		Name     Name
		To       string
		Schema   string
		IfExists bool
	}
	// Comment is COMMENT ON.
	Comment struct {
		Kind string // table, view, sequence, index, type, domain, schema, extension, column or constraint
		Name Name   // of a column or constraint, that of its relation
		Part string // the column or constraint
		Text string // empty removes the comment
	}
)

// createObject reads CREATE SCHEMA, TYPE, DOMAIN or EXTENSION after CREATE. It returns nil for anything else.
func (p *parser) createObject() Statement {
	switch at := p.peek().at; {
	case p.takes("schema"):
		s := &CreateSchema{IfNotExists: p.takes("if not exists")}
		if p.takes("authorization") {
			s.Name = p.name()
		} else if s.Name = p.name(); p.takes("authorization") {
			p.label()
		}
		if p.is("create") || p.is("grant") {
			p.refuse(p.peek().at, "CREATE SCHEMA with statements inside it")
		}
		return s
	case p.takes("type"):
		s := &CreateEnum{Name: p.qualified(), Labels: []string{}}
		if !p.takes("as enum") {
			p.refuse(at, "CREATE TYPE other than AS ENUM")
		}
		p.want("(")
		for more := !p.is(")"); more; more = p.takes(",") {
			s.Labels = append(s.Labels, p.quotedString())
		}
		p.want(")")
		return s
	case p.takes("domain"):
		return p.createDomain()
	case p.takes("extension"):
		s := &CreateExtension{IfNotExists: p.takes("if not exists"), Name: p.name()}
		for p.takes("with"); ; {
			switch {
			case p.takes("schema"):
				s.Schema = p.name()
			case p.takes("version"):
				p.next()
			case !p.takes("cascade"):
				return s
			}
		}
	}
	return nil
}

func (p *parser) createDomain() Statement {
	s := &CreateDomain{Name: p.qualified()}
	p.takes("as")
	s.Def = ColumnDef{Name: "value", At: p.peek().at, Type: p.typeName()}
	s.Checks = p.columnRules(&s.Def)
	if s.Def.Identity+s.Def.Computed != "" || slices.ContainsFunc(s.Checks, func(c Constraint) bool { return c.Kind != "check" }) {
		panic(wrongAt(p.text, s.Def.At, sqlstate.Syntax, "a domain can have only a default, NOT NULL and CHECK constraints"))
	}
	return s
}

// quotedString reads a string literal.
func (p *parser) quotedString() string {
	if t := p.peek(); t.kind != literal {
		p.fail(t)
	}
	return p.next().text
}

// move reads ALTER … RENAME TO, SET SCHEMA or OWNER TO after ALTER. For any other ALTER it reads nothing, and returns nil.
// The renaming of relations has statements of its own.
func (p *parser) move() Statement {
	start := p.at
	s := &Move{Kind: p.next().text}
	if slices.Contains([]string{"table", "view", "sequence", "index", "type", "domain", "schema"}, s.Kind) {
		s.IfExists = p.takes("if exists")
		p.takes("only")
		s.Name = p.qualified()
		switch {
		case p.takes("set schema"):
			s.Schema = p.name()
			return s
		case s.Kind != "table" && p.takes("owner to"):
			p.label()
			return s
		case (s.Kind == "type" || s.Kind == "domain" || s.Kind == "schema") && p.takes("rename to"):
			s.To = p.name()
			return s
		}
	}
	p.at = start
	return nil
}

// alterObject reads the forms of ALTER that are not about the contents of a relation. It returns nil for the others.
func (p *parser) alterObject() Statement {
	if s := p.alterDatabase(); s != nil {
		return s
	}
	if s := p.move(); s != nil {
		return s
	}
	switch {
	case p.takes("type"):
		return p.alterEnum()
	case p.takes("domain"):
		return &AlterDomain{Name: p.qualified(), Change: p.domainChange()}
	}
	return nil
}

func (p *parser) alterEnum() Statement {
	s := &AlterEnum{Name: p.qualified()}
	label := func() *string {
		text := p.quotedString()
		return &text
	}
	switch {
	case p.takes("rename value"):
		s.From = label()
		p.want("to")
		s.Label = p.quotedString()
	case p.takes("add value"):
		s.IfNotExists, s.Label = p.takes("if not exists"), p.quotedString()
		if p.takes("before") {
			s.Before = label()
		} else if p.takes("after") {
			s.After = label()
		}
	default:
		p.refuse(p.peek().at, "ALTER TYPE with "+strings.ToUpper(p.peek().text))
	}
	return s
}

func (p *parser) domainChange() Change {
	c := Change{At: p.peek().at}
	for _, what := range []string{"drop default", "set not null", "drop not null"} {
		if p.takes(what) {
			c.What = what
			return c
		}
	}
	switch {
	case p.takes("set default"):
		c.What, c.Def.Default = "set default", p.source(p.expr)
	case p.is("add"), p.is("drop constraint"), p.is("rename constraint"), p.is("validate constraint"):
		c = p.tableChange()
		if c.What == "add column" || c.Constraint != nil && (c.Constraint.Kind != "check" || c.Constraint.NotValid) {
			p.refuse(c.At, "a domain constraint other than a validated CHECK")
		}
	default:
		p.fail(p.peek())
	}
	return c
}

// comment reads COMMENT ON after COMMENT.
func (p *parser) comment() Statement {
	p.want("on")
	t := p.peek()
	s := &Comment{Kind: t.text}
	switch t.text {
	case "table", "view", "sequence", "index", "type", "domain", "schema", "extension":
		p.next()
		s.Name = p.qualified()
	case "column":
		p.next()
		s.Name, s.Part = p.columnName()
	case "constraint":
		p.next()
		s.Part = p.name()
		p.want("on")
		if p.is("domain") && p.ahead(1).text != "is" {
			p.refuse(t.at, "COMMENT ON a constraint of a domain")
		}
		s.Name = p.qualified()
	default:
		p.refuseObject("COMMENT ON")
	}
	if p.want("is"); !p.takes("null") {
		s.Text = p.quotedString()
	}
	return s
}

// columnName reads [schema.]table.column.
func (p *parser) columnName() (table Name, column string) {
	table.At, column = p.peek().at, p.name()
	for p.takes(".") {
		table.Schema, table.Name, column = table.Name, column, p.label()
	}
	if table.Name == "" {
		panic(wrongAt(p.text, table.At, sqlstate.Syntax, "column name must be qualified"))
	}
	return table, column
}

// refuseObject refuses a statement about a kind of object that Graven does not have, and names that kind.
func (p *parser) refuseObject(verb string) {
	t := p.peek()
	if t.kind != word {
		p.fail(t)
	}
	kind := t.text
	for _, words := range []string{"constraint trigger", "event trigger", "materialized view", "foreign table", "text search", "default privileges", "access method", "recursive view"} {
		if p.is(words) {
			kind = words
		}
	}
	err := sqlstate.New(sqlstate.FeatureNotSupported, "%s %s is not supported", verb, strings.ToUpper(kind))
	err.At = utf8.RuneCountInString(p.text[:t.at]) + 1
	switch kind {
	case "trigger", "constraint trigger", "event trigger", "function", "procedure", "routine", "aggregate", "rule", "language", "operator", "cast":
		err.Hint = leftout.StoredCodeHint
	case "text search":
		err.Hint = leftout.TextSearchHint
	case "database":
		err.Advise(leftout.DatabaseHint)
	}
	panic(err)
}

// dropStoredCode reads DROP FUNCTION, PROCEDURE or TRIGGER with IF EXISTS, which migrations run to clean up.
// There never is such an object. It returns nil for anything else.
func (p *parser) dropStoredCode() Statement {
	for _, kind := range []string{"function", "procedure", "trigger"} {
		if p.takes(kind + " if exists") {
			s := &Drop{Kind: kind, IfExists: true, Names: []Name{p.qualified()}}
			for !p.peek().ends() {
				p.next()
			}
			return s
		}
	}
	return nil
}

// UserType returns the type for a name that only the catalogue can explain.
func UserType(n Name) types.Type {
	return types.Type{Kind: types.Unresolved, Def: &types.Definition{Schema: n.Schema, Name: n.Name, At: n.At}}
}

// pathEntry spells a schema's name as the setting search_path holds it.
func pathEntry(name string) string {
	if name != "" && !reserved[name] && !isDigit(name[0]) && strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789_") == "" {
		return name
	}
	return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
}

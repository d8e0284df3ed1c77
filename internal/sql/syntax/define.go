package syntax

import (
	"cmp"
	"slices"
	"strings"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// create reads a CREATE behind that word.
func (p *parser) create() Statement {
	at := p.peek().at
	replace := p.takes("or replace")
	unique := p.takes("unique")
	temporary := slices.ContainsFunc([]string{"temp", "temporary", "local temp", "local temporary", "global temp", "global temporary"}, p.takes)
	if !temporary && !p.takes("unlogged") { // every table is logged; that is never less than was asked for
		if s := p.createObject(); s != nil {
			return s
		}
	}
	switch {
	case p.takes("index"):
		return p.createIndex(unique, at)
	case unique:
		p.fail(p.peek())
	case p.takes("table"):
		return p.createTable(temporary)
	case p.takes("sequence"):
		s := p.sequence(false)
		s.Temporary = temporary
		return s
	case p.takes("view"):
		v := &CreateView{Name: p.qualified(), OrReplace: replace, Temporary: temporary}
		if p.is("(") {
			v.Columns = p.names()
		}
		if p.is("with") {
			p.refuse(p.peek().at, "a view with options")
		}
		p.want("as")
		from := p.peek().at
		v.Query = p.query()
		v.Text = Plain(p.text[from:p.peek().at])
		return v
	}
	p.roles("CREATE")
	if s := p.createDatabase(); s != nil {
		return s
	}
	p.refuseObject("CREATE")
	return nil
}

func (p *parser) createTable(temporary bool) Statement {
	s := &CreateTable{IfNotExists: p.takes("if not exists"), Temporary: temporary}
	s.Name = p.qualified()
	if p.is("of") || p.is("partition") {
		p.refuse(p.peek().at, "CREATE TABLE "+strings.ToUpper(p.peek().text))
	}
	if !p.is("(") || !p.is("( )") && (p.ahead(2).text == "," || p.ahead(2).text == ")") {
		return p.createTableAs(s)
	}
	p.want("(")
	for more := !p.is(")"); more; more = p.takes(",") {
		if at := p.peek().at; p.takes("like") {
			s.Columns = append(s.Columns, ColumnDef{Like: p.like(), At: at})
		} else if c := p.tableConstraint(); c != nil {
			s.Constraints = append(s.Constraints, *c)
		} else {
			def, rules := p.columnDef()
			s.Columns, s.Constraints = append(s.Columns, def), append(s.Constraints, rules...)
		}
	}
	p.want(")")
	s.Options, s.OnCommit = p.tableDetails()
	return s
}

// createTableAs reads the rest of CREATE TABLE name [(columns)] AS query.
func (p *parser) createTableAs(t *CreateTable) Statement {
	s := &CreateTableAs{Name: t.Name, IfNotExists: t.IfNotExists, Temporary: t.Temporary}
	if p.is("(") {
		s.Columns = p.names()
	}
	s.Options, s.OnCommit = p.tableDetails()
	p.want("as")
	s.Query = p.query()
	if s.Empty = p.takes("with no data"); !s.Empty {
		p.takes("with data")
	}
	return s
}

// source reads an expression and returns its text.
func (p *parser) source(read func() Expr) string {
	from := p.peek().at
	p.collations.end(read())
	return Plain(p.text[from:p.peek().at])
}

// columnDef reads a column with the rules that stand at it.
func (p *parser) columnDef() (c ColumnDef, rules []Constraint) {
	c.At = p.peek().at
	c.Name = p.name()
	switch {
	case p.takes("serial"), p.takes("serial4"):
		c.Type, c.NotNull, c.Serial = types.Of(types.Int4), true, true
	case p.takes("bigserial"), p.takes("serial8"):
		c.Type, c.NotNull, c.Serial = types.Of(types.Int8), true, true
	case p.takes("smallserial"), p.takes("serial2"):
		c.Type, c.NotNull, c.Serial = types.Of(types.Int2), true, true
	default:
		c.Type = p.typeName()
	}
	rules = p.columnRules(&c)
	return c, rules
}

// columnRules reads what follows the type of a column or a domain.
func (p *parser) columnRules(c *ColumnDef) (rules []Constraint) {
	nullable := false
	for {
		name := ""
		at := p.peek().at
		if p.takes("constraint") {
			name = p.name()
		}
		rule := Constraint{Name: name, Columns: []string{c.Name}, At: at}
		switch {
		case p.takes("not null"):
			c.NotNull = true
		case p.takes("null"):
			nullable = true
		case p.takes("default"):
			if c.Default != "" {
				panic(wrongAt(p.text, at, sqlstate.Syntax, "multiple default values specified for column %q", c.Name))
			}
			c.Default = p.source(func() Expr {
				x := p.above(bindIn + 1)
				p.collations.take(x) // a COLLATE at its end is the column's, and stays loose
				return x
			})
		case p.is("generated"):
			p.generated(c)
		case p.takes("primary key"):
			rule.Kind = "primary"
			rule.Include, rule.Options = p.indexDetails()
		case p.takes("unique"):
			rule.Kind = "unique"
			rule.Include, rule.Options = p.indexDetails()
		case p.is("check"):
			p.check(&rule)
		case p.takes("references"):
			p.references(&rule)
		case p.takes("collate"):
			p.columnCollation(at)
		default:
			if name != "" {
				p.fail(p.peek())
			}
			if nullable && c.NotNull {
				panic(wrongAt(p.text, c.At, sqlstate.Syntax, "conflicting NULL/NOT NULL declarations for column %q", c.Name))
			}
			return rules
		}
		if rule.Kind != "" {
			p.timing(&rule)
			rules = append(rules, rule)
		}
	}
}

// generated reads what a column gets by itself.
func (p *parser) generated(c *ColumnDef) {
	switch {
	case p.takes("generated always as identity"):
		c.Identity = "always"
	case p.takes("generated by default as identity"):
		c.Identity = "by default"
	default:
		p.want("generated always as")
		c.Computed = p.source(func() Expr {
			p.want("(")
			x := p.expr()
			p.want(")")
			return x
		})
		p.want("stored")
		return
	}
	if c.NotNull = true; p.takes("(") {
		c.Sequence = p.sequenced()
		p.want(")")
	}
}

func (p *parser) check(c *Constraint) {
	p.want("check")
	c.Kind = "check"
	c.Check = p.source(func() Expr {
		p.want("(")
		x := p.expr()
		p.want(")")
		return x
	})
}

func (p *parser) references(c *Constraint) {
	c.Kind, c.Foreign = "foreign", p.qualified()
	if p.is("(") {
		c.Refs = p.names()
	}
	for {
		switch {
		case p.takes("on delete"):
			c.OnDelete = p.action()
		case p.takes("on update"):
			c.OnUpdate = p.action()
		case p.takes("match simple"):
		case p.takes("match full"):
			c.Match = "full"
		case p.is("match"):
			p.refuse(p.peek().at, "MATCH PARTIAL")
		default:
			return
		}
	}
}

// timing reads when a rule is looked at. It is at the end of each statement, but for foreign keys that can be deferred.
func (p *parser) timing(c *Constraint) {
	never := false
	for at := p.peek().at; ; at = p.peek().at {
		switch {
		case p.takes("not deferrable"):
			never = true
		case p.takes("initially immediate"):
		case p.takes("deferrable"):
			c.Deferrable = cmp.Or(c.Deferrable, "immediate")
		case p.takes("initially deferred"):
			c.Deferrable = "deferred"
		default:
			return
		}
		if never && c.Deferrable != "" {
			panic(wrongAt(p.text, at, sqlstate.Syntax, "constraint declared INITIALLY DEFERRED must be DEFERRABLE"))
		}
		if c.Deferrable != "" && c.Kind != "foreign" {
			p.refuse(at, "a DEFERRABLE constraint other than a foreign key")
		}
	}
}

func (p *parser) action() string {
	for _, a := range []string{"cascade", "restrict", "no action", "set null", "set default"} {
		if p.takes(a) {
			if p.is("(") {
				p.refuse(p.peek().at, "a foreign key action with a column list")
			}
			return a
		}
	}
	p.refuse(p.peek().at, "this foreign key action")
	return ""
}

// tableConstraint reads a rule about several columns; nil: what follows is a column.
func (p *parser) tableConstraint() *Constraint {
	c := &Constraint{At: p.peek().at}
	if p.takes("constraint") {
		c.Name = p.name()
	}
	switch {
	case p.takes("primary key"):
		c.Kind, c.Columns = "primary", p.names()
		c.Include, c.Options = p.indexDetails()
	case p.is("unique (") || p.is("unique nulls"):
		p.next()
		p.nullsDistinct()
		c.Kind, c.Columns = "unique", p.names()
		c.Include, c.Options = p.indexDetails()
	case p.is("check ("):
		p.check(c)
	case p.takes("foreign key"):
		c.Columns = p.names()
		p.want("references")
		p.references(c)
	case p.is("exclude (") || p.is("exclude using"):
		p.refuse(c.At, strings.ToUpper(p.peek().text)+" in a table")
	default:
		if c.Name != "" {
			p.fail(p.peek())
		}
		return nil
	}
	if p.timing(c); p.takes("not valid") {
		if c.NotValid = true; c.Kind != "check" && c.Kind != "foreign" {
			p.refuse(c.At, "NOT VALID for a primary key or unique constraint")
		}
	}
	return c
}

// like reads LIKE table [INCLUDING ALL].
func (p *parser) like() *Like {
	l := &Like{Table: p.qualified(), Including: map[string]bool{}}
	kinds := []string{"constraints", "defaults", "generated", "identity", "indexes", "comments", "compression", "statistics", "storage"} // the last ones mean nothing here
	for p.is("including") || p.is("excluding") {
		with := p.next().text == "including"
		if t := p.next(); t.text == "all" {
			for _, kind := range kinds {
				l.Including[kind] = with
			}
		} else if l.Including[t.text] = with; !slices.Contains(kinds, t.text) {
			p.fail(t)
		}
	}
	return l
}

func (p *parser) drop() Statement {
	p.roles("DROP")
	if s := p.dropStoredCode(); s != nil {
		return s
	}
	if !slices.ContainsFunc([]string{"table", "index", "view", "sequence", "schema", "type", "domain", "extension"}, p.is) {
		p.refuseObject("DROP")
	}
	s := &Drop{Kind: p.next().text}
	s.Concurrently = s.Kind == "index" && p.takes("concurrently")
	s.IfExists = p.takes("if exists")
	for {
		s.Names = append(s.Names, p.qualified())
		if !p.takes(",") {
			break
		}
	}
	s.Cascade = p.takes("cascade")
	p.takes("restrict")
	return s
}

func (p *parser) alter() Statement {
	at := p.peek().at
	if s := p.alterObject(); s != nil {
		return s
	}
	if p.takes("sequence") {
		return p.sequence(true)
	}
	for _, kind := range []string{"index", "view"} {
		if p.takes(kind) {
			r := &Rename{Kind: kind, IfExists: p.takes("if exists"), Name: p.qualified()}
			if !p.takes("rename to") {
				p.refuse(at, "ALTER "+strings.ToUpper(kind)+" other than RENAME TO")
			}
			r.To = p.name()
			return r
		}
	}
	if !p.takes("table") {
		p.roles("ALTER")
		p.refuseObject("ALTER")
	}
	s := &Alter{IfExists: p.takes("if exists")}
	p.takes("only")
	s.Table = p.qualified()
	for {
		s.Changes = append(s.Changes, p.tableChange())
		if !p.takes(",") {
			return s
		}
	}
}

func (p *parser) tableChange() Change {
	c := Change{At: p.peek().at}
	if p.otherChange(&c) {
		return c
	}
	switch {
	case p.is("set ("), p.is("reset ("):
		c.What = p.next().text + " options"
		c.Options = p.options()
		return c
	case p.takes("add"):
		if k := p.tableConstraint(); k != nil {
			c.What, c.Constraint = "add constraint", k
			return c
		}
		p.takes("column")
		c.What, c.Optional = "add column", p.takes("if not exists")
		c.Def, c.Rules = p.columnDef()
	case p.takes("rename constraint"):
		c.What, c.Column = "rename constraint", p.name()
		p.want("to")
		c.To = p.name()
		return c
	case p.takes("validate constraint"):
		c.What, c.Column = "validate", p.name()
		return c
	case p.takes("drop constraint"):
		c.What, c.Optional = "drop constraint", p.takes("if exists")
		c.Column = p.name()
	case p.takes("drop"):
		p.takes("column")
		c.What, c.Optional = "drop column", p.takes("if exists")
		c.Column = p.name()
	case p.takes("owner to"):
		p.label()
		return c
	case p.takes("rename to"):
		c.What, c.To = "rename", p.name()
		return c
	case p.takes("rename"):
		p.takes("column")
		c.What, c.Column = "rename column", p.name()
		p.want("to")
		c.To = p.name()
		return c
	case p.takes("alter"):
		p.takes("column")
		c.Column = p.name()
		switch {
		case p.takes("set default"):
			c.What, c.Def.Default = "set default", p.source(p.expr)
		case p.takes("drop default"):
			c.What = "drop default"
		case p.takes("set not null"):
			c.What = "set not null"
		case p.takes("drop not null"):
			c.What = "drop not null"
		case p.takes("add"):
			c.What = "identity"
			p.generated(&c.Def)
		case p.takes("drop identity"):
			c.What, c.Optional = "drop identity", p.takes("if exists")
		case p.takes("drop expression"):
			c.What, c.Optional = "drop expression", p.takes("if exists")
		default:
			p.refuse(c.At, "this change of a column")
		}
	default:
		p.refuse(c.At, "ALTER TABLE with "+strings.ToUpper(p.peek().text))
	}
	c.Cascade = p.takes("cascade")
	p.takes("restrict")
	return c
}

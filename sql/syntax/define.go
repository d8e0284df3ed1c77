package syntax

import (
	"cmp"
	"slices"
	"strings"

	"graven/sql/sqlstate"
	"graven/sql/types"
)

// create reads a CREATE behind that word.
func (p *parser) create() Statement {
	at := p.peek().at
	replace := p.takes("or replace")
	unique := p.takes("unique")
	switch {
	case p.is("temp"), p.is("temporary"), p.is("unlogged"):
		p.refuse(at, "a temporary or unlogged table")
	case p.takes("table"):
		return p.createTable()
	case p.takes("index"):
		return p.createIndex(unique, at)
	case p.takes("sequence"):
		return p.sequence(false)
	case p.takes("view"):
		v := &CreateView{Name: p.qualified(), OrReplace: replace}
		if p.is("(") {
			v.Columns = p.names()
		}
		p.want("as")
		from := p.peek().at
		v.Query = p.query()
		v.Text = Plain(p.text[from:p.peek().at])
		return v
	}
	p.roles("CREATE")
	p.refuse(at, "CREATE "+strings.ToUpper(p.peek().text))
	return nil
}

func (p *parser) createIndex(unique bool, at int) Statement {
	s := &CreateIndex{Unique: unique, At: at, Concurrently: p.takes("concurrently")}
	s.IfNotExists = p.takes("if not exists")
	if !p.is("on") {
		s.Name = p.name()
	}
	p.want("on")
	s.Table = p.qualified()
	if p.takes("using") && !p.takes("btree") {
		p.refuse(p.peek().at, "an index other than btree")
	}
	p.want("(")
	for {
		if t := p.peek(); t.text == "(" || p.ahead(1).text == "(" {
			p.refuse(t.at, "an index on an expression")
		}
		s.Columns = append(s.Columns, p.name())
		_ = p.takes("asc") || p.takes("desc") // it is read both ways
		_ = p.takes("nulls first") || p.takes("nulls last")
		if !p.takes(",") {
			break
		}
	}
	p.want(")")
	p.storage()
	if p.is("where") || p.is("include") {
		p.refuse(p.peek().at, "an index with "+strings.ToUpper(p.peek().text))
	}
	return s
}

func (p *parser) createTable() Statement {
	s := &CreateTable{IfNotExists: p.takes("if not exists")}
	s.Name = p.qualified()
	if p.is("as") || p.is("(") && (p.ahead(2).text == "," || p.ahead(2).text == ")") {
		return p.createTableAs(s)
	}
	if p.is("of") || p.is("partition") {
		p.refuse(p.peek().at, "CREATE TABLE "+strings.ToUpper(p.peek().text))
	}
	p.want("(")
	for !p.is(")") {
		if at := p.peek().at; p.takes("like") {
			s.Columns = append(s.Columns, ColumnDef{Like: p.like(), At: at})
		} else if c := p.tableConstraint(); c != nil {
			s.Constraints = append(s.Constraints, *c)
		} else {
			def, rules := p.columnDef()
			s.Columns, s.Constraints = append(s.Columns, def), append(s.Constraints, rules...)
		}
		if !p.takes(",") {
			break
		}
	}
	p.want(")")
	p.storage()
	if t := p.peek(); t.kind == word {
		p.refuse(t.at, "CREATE TABLE with "+strings.ToUpper(t.text))
	}
	return s
}

// createTableAs reads the rest of CREATE TABLE name [(columns)] AS query.
func (p *parser) createTableAs(t *CreateTable) Statement {
	s := &CreateTableAs{Name: t.Name, IfNotExists: t.IfNotExists}
	if p.is("(") {
		s.Columns = p.names()
	}
	p.want("as")
	s.Query = p.query()
	if s.Empty = p.takes("with no data"); !s.Empty {
		p.takes("with data")
	}
	return s
}

// storage reads WITH (fillfactor = 90) and its like, which say how PostgreSQL is to store something.
func (p *parser) storage() {
	if !p.is("with (") {
		return
	}
	for p.next(); !p.takes(")"); p.next() {
		if p.peek().kind == end {
			p.fail(p.peek())
		}
	}
}

// source reads an expression and returns its text.
func (p *parser) source(read func() Expr) string {
	from := p.peek().at
	read()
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
		case p.takes("default"):
			c.Default = p.source(func() Expr { return p.above(bindIn + 1) })
		case p.is("generated"):
			p.generated(&c)
		case p.takes("primary key"):
			rule.Kind = "primary"
		case p.takes("unique"):
			rule.Kind = "unique"
		case p.is("check"):
			p.check(&rule)
		case p.takes("references"):
			p.references(&rule)
		case p.takes("collate"):
			if n := p.qualified(); n.Name != "C" && n.Name != "default" {
				p.refuse(at, "a collation other than C")
			}
		default:
			if name != "" {
				p.fail(p.peek())
			}
			return c, rules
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
		p.storage()
	case p.is("unique") && p.ahead(1).text == "(":
		p.next()
		c.Kind, c.Columns = "unique", p.names()
	case p.is("check ("):
		p.check(c)
	case p.takes("foreign key"):
		c.Columns = p.names()
		p.want("references")
		p.references(c)
	case p.is("exclude"):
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
	at := p.peek().at
	p.roles("DROP")
	s := &Drop{Kind: p.next().text}
	if s.Kind != "table" && s.Kind != "index" && s.Kind != "view" && s.Kind != "sequence" {
		p.refuse(at, "DROP "+strings.ToUpper(s.Kind))
	}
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
		p.refuse(at, "ALTER "+strings.ToUpper(p.peek().text))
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
	switch {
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
		p.name()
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
		case p.takes("type"), p.takes("set data type"):
			c.What, c.Def.Type = "type", p.typeName()
			if p.takes("using") {
				c.Def.Computed = p.source(p.expr)
			}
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

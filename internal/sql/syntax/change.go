package syntax

import (
	"graven/internal/sql/sqlstate"
)

// insert reads an INSERT behind that word.
func (p *parser) insert() Statement {
	p.want("into")
	s := &Insert{Table: p.qualified()}
	if p.takes("as") {
		s.Alias = p.name()
	}
	if p.is("(") && !p.queryAhead() {
		s.Columns = p.names()
	}
	if s.Overriding = p.takes("overriding system value"); p.is("overriding") {
		p.refuse(p.peek().at, "OVERRIDING USER VALUE")
	}
	if !p.takes("default values") {
		s.Query = p.query()
	}
	if at := p.peek().at; p.takes("on conflict") {
		c := &Conflict{At: at}
		switch {
		case p.is("("):
			c.Keys = p.indexKeys()
			if c.Columns = plainColumns(c.Keys); p.takes("where") {
				c.IndexWhere = p.source(p.expr)
			}
		case p.takes("on constraint"):
			c.Constraint = p.name()
		}
		p.want("do")
		if !p.takes("nothing") {
			p.want("update set")
			c.Update = p.assigns()
			if p.takes("where") {
				c.Where = p.expr()
			}
		}
		s.Conflict = c
	}
	s.Returning = p.returning()
	return s
}

func (p *parser) returning() []Item {
	if p.takes("returning") {
		return p.items()
	}
	return nil
}

func (p *parser) assigns() (list []Assign) {
	for {
		at := p.peek().at
		if p.is("(") {
			names := p.names()
			p.want("=")
			p.takes("row")
			p.want("(")
			if p.is("select") {
				p.refuse(at, "assigning a row from a subquery in SET")
			}
			values := p.exprs()
			p.want(")")
			if len(values) != len(names) {
				panic(wrongAt(p.text, at, sqlstate.Syntax, "number of columns does not match number of values"))
			}
			for i, name := range names {
				list = append(list, Assign{name, values[i], at})
			}
		} else {
			name := p.name()
			if p.is("[") {
				p.refuse(at, "assigning to a subscript in SET")
			}
			p.want("=")
			list = append(list, Assign{name, p.expr(), at})
		}
		if !p.takes(",") {
			return list
		}
	}
}

func (p *parser) update() Statement {
	p.takes("only")
	s := &Update{Table: p.qualified()}
	if !p.is("set") {
		s.Alias, _ = p.alias()
	}
	p.want("set")
	s.Set = p.assigns()
	if p.takes("from") {
		s.From = p.from()
	}
	if p.takes("where") {
		s.Where = p.expr()
	}
	s.Returning = p.returning()
	return s
}

func (p *parser) delete() Statement {
	p.want("from")
	p.takes("only")
	s := &Delete{Table: p.qualified()}
	if !p.is("using") {
		s.Alias, _ = p.alias()
	}
	if p.takes("using") {
		s.Using = p.from()
	}
	if p.takes("where") {
		s.Where = p.expr()
	}
	s.Returning = p.returning()
	return s
}

func (p *parser) truncate() Statement {
	p.takes("table")
	s := &Truncate{}
	for {
		p.takes("only")
		s.Tables = append(s.Tables, p.qualified())
		if !p.takes(",") {
			break
		}
	}
	s.Restart = p.takes("restart identity")
	p.takes("continue identity")
	s.Cascade = p.takes("cascade")
	p.takes("restrict")
	return s
}

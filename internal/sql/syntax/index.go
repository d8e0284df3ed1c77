package syntax

import "strings"

// IndexKey is one key of an index, or of the index that ON CONFLICT means.
type IndexKey struct {
	Column string // empty if the key is another expression
	Expr   string // as it was written
	Class  string // the operator class; empty: the default
	Order  string // "desc", "nulls first", "desc nulls last", or empty for ascending with NULL last
}

// Option is a storage parameter in WITH (name = value). One without a value has the value "true".
type Option struct{ Name, Value string }

func (p *parser) createIndex(unique bool, at int) Statement {
	s := &CreateIndex{Unique: unique, At: at, Concurrently: p.takes("concurrently")}
	s.IfNotExists = p.takes("if not exists")
	if !p.is("on") {
		s.Name = p.name()
	}
	p.want("on")
	p.takes("only")
	s.Table = p.qualified()
	if p.takes("using") {
		s.Method = p.name()
	}
	s.Keys = p.indexKeys()
	s.Columns = plainColumns(s.Keys)
	s.Include, s.Options = p.indexDetails()
	if p.takes("where") {
		s.Where = p.source(p.expr)
	}
	return s
}

// plainColumns returns the columns of keys, or nil if one of them is another expression.
func plainColumns(keys []IndexKey) (columns []string) {
	for _, k := range keys {
		if k.Column == "" {
			return nil
		}
		columns = append(columns, k.Column)
	}
	return columns
}

func (p *parser) indexKeys() (keys []IndexKey) {
	p.want("(")
	for more := true; more; more = p.takes(",") {
		keys = append(keys, p.indexKey())
	}
	p.want(")")
	return keys
}

func (p *parser) indexKey() (k IndexKey) {
	var x Expr
	switch {
	case p.takes("("):
		k.Expr = p.source(func() Expr { x = p.expr(); return x })
		p.want(")")
	case p.ahead(1).text == "(" || p.ahead(1).text == ".":
		k.Expr = p.source(func() Expr { x = p.collations.follow(p.primary()); return x })
	default:
		k.Expr = p.source(func() Expr { x = &Column{Name: Name{Name: p.name()}}; return x })
	}
	if c, ok := x.(*Column); ok {
		k.Column = c.Name.Name
	}
	if at := p.peek().at; p.takes("collate") {
		p.collation(at)
	}
	if t := p.peek(); t.kind == quoted || t.kind == word && !reserved[t.text] && !p.is("nulls first") && !p.is("nulls last") {
		k.Class = p.qualified().Name
	}
	desc := p.takes("desc")
	if !desc {
		p.takes("asc")
	}
	first, last := p.takes("nulls first"), p.takes("nulls last")
	switch {
	case desc && last:
		k.Order = "desc nulls last"
	case desc:
		k.Order = "desc"
	case first:
		k.Order = "nulls first"
	}
	return k
}

// indexDetails reads what may follow the keys of an index, a primary key or a UNIQUE constraint.
func (p *parser) indexDetails() (include []string, options []Option) {
	if p.takes("include") {
		include = p.names()
	}
	p.nullsDistinct()
	if p.is("with (") {
		p.next()
		options = p.options()
	}
	p.takes("using index tablespace pg_default")
	p.tablespace()
	return include, options
}

func (p *parser) nullsDistinct() {
	if p.is("nulls not distinct") {
		p.refuse(p.peek().at, "NULLS NOT DISTINCT")
	}
	p.takes("nulls distinct")
}

func (p *parser) tablespace() {
	if at := p.peek().at; p.takes("tablespace") && p.name() != "pg_default" {
		p.refuse(at, "a tablespace other than pg_default")
	}
}

// options reads (name [= value], …).
func (p *parser) options() (list []Option) {
	p.want("(")
	for more := true; more; more = p.takes(",") {
		o := Option{Name: p.label(), Value: "true"}
		if p.takes(".") {
			o.Name += "." + p.label()
		}
		if p.takes("=") {
			sign := ""
			if p.takes("-") {
				sign = "-"
			}
			t := p.peek()
			if t.kind != word && t.kind != quoted && t.kind != literal && t.kind != number {
				p.fail(t)
			}
			o.Value = sign + p.next().text
		}
		list = append(list, o)
	}
	p.want(")")
	return list
}

// tableDetails reads what may follow the columns of CREATE TABLE.
func (p *parser) tableDetails() (options []Option, onCommit string) {
	p.takes("using heap")
	if !p.takes("without oids") && p.is("with (") {
		p.next()
		options = p.options()
	}
	if p.takes("on commit") {
		switch {
		case p.takes("drop"):
			onCommit = "drop"
		case p.takes("delete rows"):
			onCommit = "delete rows"
		default:
			p.want("preserve rows")
		}
	}
	p.tablespace()
	if t := p.peek(); t.kind == word && !p.is("as") {
		p.refuse(t.at, "CREATE TABLE with "+strings.ToUpper(t.text))
	}
	return options, onCommit
}

package syntax

import (
	"strings"

	"graven/sql/sqlstate"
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
			c.Columns = p.names()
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

// copy reads COPY table|(query) FROM STDIN|TO STDOUT with its options.
func (p *parser) copy() Statement {
	s := &Copy{Delimiter: "\t"}
	if p.is("binary") && p.ahead(1).kind == word && !p.is("binary from") && !p.is("binary to") {
		p.next()
		s.Binary = true
	}
	if p.takes("(") {
		s.Query = p.query()
		p.want(")")
	} else {
		s.Table = p.qualified()
		if p.is("(") {
			s.Columns = p.names()
		}
	}
	if at := p.peek().at; p.takes("from") {
		s.From = true
		if !p.takes("stdin") {
			p.refuse(at, "COPY FROM a file or a program on the server")
		}
	} else {
		p.want("to")
		if !p.takes("stdout") {
			p.refuse(at, "COPY TO a file or a program on the server")
		}
	}
	p.takes("with")
	parentheses := p.takes("(")
	delimiter := false
	for p.peek().kind == word {
		t := p.next()
		switch t.text {
		case "format":
			switch f := p.next(); f.text {
			case "csv":
				s.CSV = true
			case "binary":
				s.Binary = true
			case "text":
			default:
				p.refuse(f.at, "COPY in format "+f.text)
			}
		case "csv":
			s.CSV = true
		case "binary":
			s.Binary = true
		case "header":
			if s.Match = p.takes("match"); s.Match {
				s.Header = true
			} else {
				s.Header = p.switched()
			}
		case "freeze":
			p.switched() // rows are not stamped by transactions here, so there is nothing to freeze
		case "quote", "escape":
			p.takes("as")
			sign := p.next()
			if sign.kind != literal || len(sign.text) != 1 {
				panic(wrongAt(p.text, sign.at, sqlstate.FeatureNotSupported, "COPY %s must be a single one-byte character", t.text))
			}
			if t.text == "quote" {
				s.Quote = sign.text
			} else {
				s.Escape = sign.text
			}
		case "force_quote", "force":
			if t.text == "force" && !p.takes("quote") {
				p.refuse(t.at, "COPY with FORCE "+strings.ToUpper(p.peek().text))
			}
			switch {
			case p.takes("*"):
				s.ForceQuote = []string{"*"}
			case p.is("("):
				s.ForceQuote = p.names()
			default:
				s.ForceQuote = []string{p.name()}
			}
		case "delimiter":
			p.takes("as")
			s.Delimiter, delimiter = p.next().text, true
		case "null":
			p.takes("as")
			text := p.next().text
			s.Null = &text
		case "encoding":
			if e := p.next(); !strings.EqualFold(e.text, "utf8") && !strings.EqualFold(e.text, "utf-8") {
				p.refuse(e.at, "encoding "+e.text)
			}
		default:
			p.refuse(t.at, "COPY with "+t.text)
		}
		p.takes(",")
	}
	if parentheses {
		p.want(")")
	}
	if s.CSV && !delimiter {
		s.Delimiter = ","
	}
	if !s.CSV && s.Quote+s.Escape != "" || s.ForceQuote != nil && (!s.CSV || s.From) {
		panic(sqlstate.New(sqlstate.FeatureNotSupported, "COPY quote, escape and force_quote require CSV format, and force_quote requires COPY TO"))
	}
	if s.Quote == "" {
		s.Quote = `"`
	}
	if s.Escape == "" {
		s.Escape = s.Quote
	}
	switch {
	case s.Binary && (s.CSV || delimiter || s.Null != nil || s.Header):
		panic(sqlstate.New(sqlstate.Syntax, "COPY in binary format cannot have DELIMITER, NULL or HEADER"))
	case len(s.Delimiter) != 1:
		panic(sqlstate.New(sqlstate.FeatureNotSupported, "COPY delimiter must be a single one-byte character"))
	case strings.ContainsAny(s.Delimiter, "\r\n") || !s.CSV && strings.Contains("\\.abcdefghijklmnopqrstuvwxyz0123456789", s.Delimiter) || s.CSV && s.Delimiter == s.Quote:
		panic(sqlstate.New(sqlstate.InvalidParameter, "COPY delimiter cannot be %q", s.Delimiter))
	}
	return s
}

// switched reads what may stand behind an option that is on or off.
func (p *parser) switched() bool {
	switch t := p.peek(); t.text {
	case "false", "off", "0":
		p.next()
		return false
	case "true", "on", "1":
		p.next()
	}
	return true
}

// Selection is the query whose rows a COPY TO sends.
func (s *Copy) Selection() Parsed {
	if s.Query != nil {
		return Parsed{Statement: s.Query}
	}
	sel := &Select{From: []From{&TableRef{Name: s.Table}}}
	for _, name := range s.Columns {
		sel.Items = append(sel.Items, Item{Expr: &Column{Name{Name: name}}})
	}
	if s.Columns == nil {
		sel.Items = []Item{{Star: true}}
	}
	return Parsed{Statement: &Query{Body: sel}}
}

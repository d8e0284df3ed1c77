package syntax

import (
	"graven/sql/sqlstate"
	"strings"
)

// Copy moves rows between a table, or a query, and the client.
type Copy struct {
	Table     Name
	Columns   []string
	Query     *Query
	From      bool
	CSV       bool
	Binary    bool
	Header    bool
	Match     bool // the header must name the columns
	Delimiter string
	Quote     string // of CSV
	Escape    string // what stands before a quote within quotes
	// ForceQuote are columns of CSV that are always in quotes; "*": all.
	ForceQuote []string
	Null       *string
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

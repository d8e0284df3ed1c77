package syntax

import (
	"slices"
	"unicode/utf8"

	"graven/internal/sql/sqlstate"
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

	Change       Statement // an INSERT, UPDATE or DELETE with RETURNING, in place of Query; nil: there is none
	Where        Expr      // selects the rows that COPY FROM inserts; nil: all
	ForceNull    []string  // columns of CSV in which the NULL string is NULL even in quotes
	ForceNotNull []string  // columns of CSV in which the NULL string is text
	Encoding     *string   // of the data; nil: the client's
	Freeze       bool
}

// copy reads COPY table|(query) FROM STDIN|TO STDOUT with its options.
func (p *parser) copy() Statement {
	s := &Copy{}
	var options []copyOption
	if at := p.peek().at; p.takes("binary") {
		options = append(options, copyOption{name: "format", at: at, value: &token{kind: word, text: "binary"}})
	}
	if len(options) == 0 && p.takes("(") {
		p.copySource(s)
		p.want(") to")
	} else {
		s.Table = p.qualified()
		if p.is("(") {
			s.Columns = p.names()
		}
		if s.From = p.takes("from"); !s.From {
			p.want("to")
		}
	}
	p.copyFile(s.From)
	if at := p.peek().at; s.Table.Name != "" && (p.takes("using delimiters") || p.takes("delimiters")) {
		options = append(options, copyOption{name: "delimiter", at: at, value: p.copyString()})
	}
	if p.takes("with"); p.is("(") {
		options = append(options, p.copyOptions()...)
	} else {
		options = append(options, p.oldCopyOptions()...)
	}
	if at := p.peek().at; s.Table.Name != "" && p.takes("where") {
		if s.Where = p.expr(); !s.From {
			panic(wrongAt(p.text, at, sqlstate.Syntax, "WHERE clause not allowed with COPY TO"))
		}
	}
	p.applyCopyOptions(s, options)
	return s
}

// copySource reads the statement in the parentheses of COPY (…) TO.
func (p *parser) copySource(s *Copy) {
	defer p.deeper()()
	first := p.peek()
	if !slices.ContainsFunc([]string{"select", "values", "table", "with", "(", "insert", "update", "delete", "merge"}, p.is) {
		p.fail(first)
	}
	switch st := p.statement().(type) {
	case *Query:
		s.Query = st
	case *CreateTableAs:
		p.refuse(first.at, "COPY (SELECT INTO)")
	default:
		s.Change = st
	}
}

// copyFile reads where the data is. As in PostgreSQL, STDIN and STDOUT both mean the client.
func (p *parser) copyFile(from bool) {
	t := p.peek()
	if p.takes("stdin") || p.takes("stdout") {
		return
	}
	p.takes("program")
	p.copyString()
	direction := "TO"
	if from {
		direction = "FROM"
	}
	err := sqlstate.New(sqlstate.FeatureNotSupported, "COPY %s a file or a program on the server is not supported", direction)
	err.At = utf8.RuneCountInString(p.text[:t.at]) + 1
	err.Hint = `For a file on your machine, write \copy instead of COPY, in psql or graven sql.`
	panic(err)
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
	if s.Change != nil {
		return Parsed{Statement: s.Change}
	}
	sel := &Select{From: []From{&TableRef{Name: s.Table}}}
	for _, name := range s.Columns {
		sel.Items = append(sel.Items, Item{Expr: &Column{Name: Name{Name: name}}})
	}
	if s.Columns == nil {
		sel.Items = []Item{{Star: true}}
	}
	return Parsed{Statement: &Query{Body: sel}}
}

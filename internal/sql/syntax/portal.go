package syntax

import (
	"strings"

	"graven/internal/sql/types"
)

// Statements about cursors and prepared statements.
type (
	// Declare makes a cursor.
	Declare struct {
		Name  string
		Query Parsed
		Hold  bool // WITH HOLD: the cursor stays open after its transaction commits
	}
	// Fetch gives the next rows of a cursor; Move leaves them out.
	Fetch struct {
		Name string
		N    int64 // below 0: all
		Move bool
	}
	// Close ends a cursor; empty: all.
	Close struct{ Name string }
	// Prepare gives a statement a name, Execute runs it, and Deallocate forgets it; empty: all.
	Prepare struct {
		Name  string
		Types []types.Type
		Of    Parsed
	}
	Execute struct {
		Name string
		Args []Expr
	}
	Deallocate struct{ Name string }
)

// portal reads the statements about cursors and prepared statements; nil: it is none.
func (p *parser) portal() Statement {
	at := p.peek().at
	switch {
	case p.takes("declare"):
		return p.declare()
	case p.takes("fetch"):
		return p.fetch("FETCH", at)
	case p.takes("move"):
		return p.fetch("MOVE", at)
	case p.takes("close"):
		return &Close{p.nameOrAll()}
	case p.takes("deallocate"):
		p.takes("prepare")
		return &Deallocate{p.nameOrAll()}
	case p.is("prepare transaction"):
		p.refuse(at, "PREPARE TRANSACTION")
	case p.takes("prepare"):
		s := &Prepare{Name: p.name()}
		if p.takes("(") {
			for {
				s.Types = append(s.Types, p.typeName())
				if !p.takes(",") {
					break
				}
			}
			p.want(")")
		}
		p.want("as")
		if t := p.peek(); p.is("prepare") {
			p.fail(t)
		}
		s.Of = p.inner(p.statement)
		return s
	case p.takes("execute"):
		s := &Execute{Name: p.name()}
		if p.takes("(") && !p.takes(")") {
			s.Args = p.exprs()
			p.want(")")
		}
		return s
	}
	return nil
}

func (p *parser) nameOrAll() string {
	if p.takes("all") {
		return ""
	}
	return p.name()
}

// inner reads a statement that stands in another one.
func (p *parser) inner(read func() Statement) Parsed {
	from := p.peek().at
	s := read()
	return Parsed{s, strings.TrimSpace(p.text[from:p.peek().at]), p.params, p.needsInference, false, false}
}

func (p *parser) declare() Statement {
	s := &Declare{Name: p.name()}
	for !p.takes("cursor") {
		switch t := p.next(); t.text {
		case "insensitive", "asensitive":
		case "no":
			p.want("scroll")
		case "scroll", "binary":
			p.refuse(t.at, "a cursor with "+strings.ToUpper(t.text))
		default:
			p.at--
			p.fail(t)
		}
	}
	if s.Hold = p.takes("with hold"); !s.Hold {
		p.takes("without hold")
	}
	p.want("for")
	s.Query = p.inner(func() Statement { return p.query() })
	return s
}

// fetch reads what stands behind FETCH or MOVE. Cursors only go forward.
func (p *parser) fetch(verb string, at int) Statement {
	s := &Fetch{N: 1, Move: verb == "MOVE"}
	forward := p.takes("forward")
	switch t := p.peek(); {
	case p.takes("all"):
		s.N = -1
	case t.kind == number:
		if s.N = p.integer(); s.N == 0 {
			p.refuse(at, verb+" 0")
		}
	case !forward && p.takes("next"):
	case !forward && (p.is("-") || t.kind == word && strings.Contains(" prior first last absolute relative backward ", " "+t.text+" ") && p.ahead(1).kind != end && !p.ahead(1).ends()):
		p.refuse(at, verb+" other than forward")
	}
	_ = p.takes("from") || p.takes("in")
	s.Name = p.name()
	return s
}

// ends reports whether a statement ends there.
func (t token) ends() bool { return t.kind == end || t.kind == punctuation && t.text == ";" }

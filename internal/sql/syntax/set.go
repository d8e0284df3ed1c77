package syntax

import (
	"strings"

	"graven/internal/sql/datetime"
	"graven/internal/sql/sqlstate"
)

// Set gives a setting a value; Value "" with Default is the usual one. "transaction" is the one that runs, and has
// the Access of a Begin.
type Set struct {
	Name    string
	Value   string
	Default bool
	Local   bool
	Reset   bool // it was written as RESET, which is then its command tag
	// Isolation is the level in SET TRANSACTION or SET SESSION CHARACTERISTICS. It is empty if none is named.
	Isolation string
}

// Show tells a setting.
type Show struct{ Name string }

// setting reads the name of a setting; some have names of several words.
func (p *parser) setting() string {
	switch {
	case p.takes("time zone"):
		return "timezone"
	case p.takes("transaction isolation level"):
		return "transaction_isolation"
	case p.takes("session authorization"):
		return "session_authorization"
	}
	parts := []string{p.label()}
	for p.takes(".") {
		parts = append(parts, p.label())
	}
	return strings.ToLower(strings.Join(parts, ".")) // even in quotes
}

func (p *parser) set() Statement {
	s := &Set{}
	if p.takes("local") {
		s.Local = true
	} else if !p.is("session authorization") && !p.is("session characteristics") {
		p.takes("session")
	}
	if p.setTransaction(s) {
		return s
	}
	assigned := p.ahead(1).text == "=" || p.ahead(1).text == "to" || p.ahead(1).text == "."
	switch {
	case p.takes("time zone"):
		s.Name = "timezone"
		if p.is("interval") {
			s.Value = p.zoneInterval()
			return s
		}
		if s.Default = p.takes("local"); s.Default {
			return s
		}
		_ = p.takes("to") || p.takes("=")
	case p.takes("xml option"):
		s.Name = "xmloption"
	case p.takes("session authorization"):
		s.Name = "session_authorization"
	case !assigned && p.takes("names"):
		s.Name = "client_encoding"
	case !assigned && p.takes("role"):
		s.Name = "role"
	case !assigned && p.takes("schema"):
		s.Name = "search_path"
	default:
		if s.Name = p.setting(); !p.takes("to") {
			p.want("=")
		}
	}
	if p.takes("default") {
		s.Default = true
		return s
	}
	var values []string
	for {
		sign := ""
		if p.takes("-") {
			sign = "-"
		} else {
			p.takes("+")
		}
		t := p.next()
		if t.kind != word && t.kind != literal && t.kind != number && t.kind != quoted {
			p.at--
			p.fail(t)
		}
		if s.Name == "search_path" {
			t.text = pathEntry(t.text)
		}
		values = append(values, sign+t.text)
		if !p.takes(",") {
			break
		}
	}
	if len(values) > 1 && !strings.Contains(" datestyle search_path temp_tablespaces restrict_nonsystem_relation_kind ", " "+s.Name+" ") {
		panic(sqlstate.New(sqlstate.InvalidParameter, "SET %s takes only one argument", s.Name))
	}
	s.Value = strings.Join(values, ", ")
	return s
}

// zoneInterval reads the interval of SET TIME ZONE, and returns it without its qualifier, as in INTERVAL '02:00:00'.
func (p *parser) zoneInterval() string {
	at := p.peek()
	cast, ok := p.typedLiteral().(*Cast)
	if !ok {
		p.fail(p.ahead(1))
	}
	if fields := cast.Type.IntervalFields(); fields != "" && fields != "hour" && fields != "minute" && fields != "hour to minute" {
		panic(wrongAt(p.text, at.at, sqlstate.Syntax, "time zone interval must be HOUR or HOUR TO MINUTE"))
	}
	v, err := datetime.Style{}.Parse(cast.Type, cast.X.(*Const).Text)
	if err != nil {
		panic(err)
	}
	return "INTERVAL '" + datetime.Pin(cast.Type, v) + "'"
}

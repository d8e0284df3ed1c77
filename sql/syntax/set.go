package syntax

import "strings"

// Set gives a setting a value; Value "" with Default is the usual one. "transaction" is the one that runs, and has
// the Access of a Begin.
type Set struct {
	Name    string
	Value   string
	Default bool
	Local   bool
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
	name := p.label()
	for p.takes(".") {
		name += "." + p.label()
	}
	return name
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
	s.Name = p.setting()
	if s.Name != "timezone" || p.is("to") || p.is("=") {
		if !p.takes("to") {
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
	s.Value = strings.Join(values, ", ")
	return s
}

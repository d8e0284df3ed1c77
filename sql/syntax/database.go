package syntax

import "graven/sql/sqlstate"

// AlterDatabase is ALTER DATABASE name SET lc_ctype, or RESET lc_ctype, whose Locale is "C".
type AlterDatabase struct{ Name, Locale string }

// alterDatabase reads nothing and returns nil unless the statement is an [AlterDatabase].
func (p *parser) alterDatabase() Statement {
	start := p.at
	if p.takes("database") && !p.peek().ends() {
		s := &AlterDatabase{Name: p.name(), Locale: "C"}
		if p.is("-") { // many vaults have such a name
			panic(wrongAt(p.text, p.peek().at, sqlstate.Syntax, `syntax error at or near "-"; write a name with a hyphen in double quotes`))
		}
		if p.takes("reset lc_ctype") {
			return s
		}
		if p.is("set lc_ctype =") || p.is("set lc_ctype to") {
			p.want("set")
			if set := p.set().(*Set); !set.Default {
				s.Locale = set.Value
			}
			return s
		}
	}
	p.at = start
	return nil
}

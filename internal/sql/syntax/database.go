package syntax

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"graven/internal/sql/sqlstate"
)

// AlterDatabase is ALTER DATABASE name SET lc_ctype, or RESET lc_ctype, whose Locale is "C.UTF-8". With Create, it is a
// CREATE DATABASE that names a locale, as pg_dump --create writes it.
type AlterDatabase struct {
	Name, Locale string
	Create       bool
}

// createDatabase reads nothing and returns nil unless the statement is such a CREATE DATABASE.
func (p *parser) createDatabase() Statement {
	start := p.at
	if p.takes("database") && !p.peek().ends() {
		s, options := &AlterDatabase{Name: p.name(), Create: true}, map[string]string{}
		for p.takes("with"); !p.peek().ends(); {
			name := p.next().text
			p.takes("=")
			options[name] = p.next().text
		}
		s.Locale = cmp.Or(options["lc_ctype"], options["locale"])
		order := strings.ToUpper(cmp.Or(options["lc_collate"], options["locale"], "C"))
		maps.DeleteFunc(options, func(name, value string) bool {
			return name == "locale" || name == "lc_ctype" || name == "lc_collate" ||
				slices.Contains([]string{"template=template0", "encoding=UTF8", "locale_provider=libc"}, name+"="+value)
		})
		if s.Locale != "" && len(options) == 0 && slices.Contains([]string{"C", "POSIX", "C.UTF-8", "C.UTF8"}, order) {
			return s
		}
	}
	p.at = start
	return nil
}

// alterDatabase reads nothing and returns nil unless the statement is an [AlterDatabase].
func (p *parser) alterDatabase() Statement {
	start := p.at
	if p.takes("database") && !p.peek().ends() {
		s := &AlterDatabase{Name: p.name(), Locale: "C.UTF-8"}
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

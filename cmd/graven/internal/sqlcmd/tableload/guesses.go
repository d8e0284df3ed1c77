package tableload

import (
	"net/netip"
	"slices"
	"strings"

	"graven/cmd/graven/internal/sqlcmd/spelling"
	"graven/cmd/graven/internal/sqlcmd/tabular"
)

// lookalikes are the values of one column of the file that read as numbers, but may be something else.
type lookalikes struct {
	first     spelling.Example // of all values that JSON does not declare to be numbers
	addresses int              // how many values are IPv4 addresses
	code      spelling.Example // such as 007, +49, (030) or Nan
	tenth     spelling.Example // such as 1.10, which as a number equals 1.1
	onePlace  bool             // some value is like 1.9
}

func (p *lookalikes) add(c tabular.Cell, value spelling.Example, traits [2]spelling.Traits) {
	if c.Kind == tabular.Number {
		return
	}
	p.first.Keep(value)
	if c.Kind == tabular.String { // which is doubtful whatever it holds
		_, traits = numbersOf(tabular.Cell{}, value.Text)
	}
	if (traits[0]|traits[1])&spelling.Doubtful != 0 {
		p.code.Keep(value)
	}
	switch _, minor, _ := strings.Cut(value.Text, "."); {
	case len(minor) == 1:
		p.onePlace = true
	case len(minor) == 2 && minor[0] != '0' && minor[1] == '0':
		p.tenth.Keep(value)
	case strings.Count(minor, ".") == 2:
		if _, err := netip.ParseAddr(value.Text); err == nil {
			p.addresses++
		}
	}
}

// codeWords occur in the names of columns whose digits are not quantities.
var codeWords = strings.Fields("version ver release firmware section phone telephone telefon tel mobile fax msisdn ip ids codes isbn ean")

// guess returns a value of a column of numbers or dates that may be neither.
func (l *Load) guess(c *column) spelling.Example {
	p, numbers := &c.profile.lookalikes, &c.profile.numbers
	named := slices.ContainsFunc(strings.Split(c.name, "_"), func(word string) bool { return slices.Contains(codeWords, word) })
	switch {
	case isDate(c.typ) && c.inferred && named:
		return c.profile.dates.With(c.convention, spelling.ShortYear)
	case !isNumber(c.typ):
	case numbers.With(c.convention, spelling.Parts).Line > 0:
		return numbers.With(c.convention, spelling.Parts)
	case p.code.Line > 0:
		return p.code
	case c.convention == spelling.Comma && numbers.Ambiguity().Line > 0 && (c.inferred || l.opts.Decimal == ""):
		return numbers.Ambiguity()
	case !c.inferred:
	case p.onePlace && p.tenth.Line > 0:
		return p.tenth
	case named:
		return p.first
	case c.convention == spelling.Comma && l.opts.Decimal == "" && (l.file.Delimiter == ',' || l.hasFractions(spelling.Point)):
		return numbers.Invalid(spelling.Point)
	}
	return spelling.Example{}
}

// noteGuess reports a column that may hold lists, versions, addresses or codes, unless --type has settled that.
func (l *Load) noteGuess(c *column) {
	value := l.guess(c)
	if value.Line == 0 || c.typeText != "" {
		return
	}
	noun, advice := "number", "use a column of type text, or set --ignore "+c.name
	if isDate(c.typ) {
		noun = "date"
	}
	if c.inferred {
		advice = "set --type " + c.name + "=text"
	}
	l.note("column %q: %.40q on line %d is read as the %s %.40s; if it is not a %s, %s",
		c.name, value.Text, value.Line, noun, l.respell(c, tabular.Cell{}, value.Text), noun, advice)
}

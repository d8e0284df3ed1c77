package tableload

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"graven/cmd/graven/internal/sqlcmd/spelling"
	"graven/cmd/graven/internal/sqlcmd/tabular"
	"graven/internal/format/shellword"
	"graven/internal/util/lazy"
)

// lookalikes tell the numbers in one column of the file from lists, versions, addresses and codes.
type lookalikes struct {
	figures   int // how many values have digits and read as numbers
	doubtful  int // of those: with [spelling.Doubtful]
	addresses int // of those: IPv4 addresses
	strings   int // of those: JSON strings without a unit
	declared  int // of those: JSON numbers

	whole  bool // a value has no point
	zeroed bool // a value is like 1.200

	lists bool // another value is like 1,2,3 or 1.2.3
	codes bool // another value is like 14a or B-12

	unit      string           // the first currency or percent sign
	otherUnit spelling.Example // a value with another one

	minors  map[string]spelling.Example // values like 1.9 and 1.10, by their first number and their length
	version spelling.Example            // like 1.10 beside 1.9: as numbers, their order is reversed
}

var (
	listOfNumbers = regexp.MustCompile(`^\d+((, ?\d+)+|(\.\d+){2,}\S*)$`)
	// remarkedNumber matches a number with a remark, such as "ca. 100", "<5" or "12 kg".
	remarkedNumber = lazy.Regexp(`^(\D*[^\pL\d-])?[\d.,]+([^\pL\d]\D*)?$`)
)

func (p *lookalikes) add(c tabular.Cell, value spelling.Example, numbers [2]string, traits [2]spelling.Traits) {
	switch {
	case !hasDigit(value.Text):
	case numbers != [2]string{}:
		p.addFigure(c, value, traits[0]|traits[1])
	case listOfNumbers.MatchString(value.Text):
		p.lists = true
	case !p.codes:
		p.codes = !remarkedNumber().MatchString(value.Text)
	}
}

func (p *lookalikes) addFigure(c tabular.Cell, value spelling.Example, traits spelling.Traits) {
	if p.figures++; traits&spelling.Doubtful != 0 {
		p.doubtful++
	}
	switch _, unit := spelling.CutUnit(value.Text); {
	case c.Kind == tabular.Number:
		p.declared++
	case unit != "" && p.unit == "":
		p.unit = unit
	case unit != "" && unit != p.unit:
		p.otherUnit.Keep(value)
	case unit == "" && c.Kind == tabular.String:
		p.strings++
	case strings.Count(value.Text, ".") == 3:
		if _, err := netip.ParseAddr(value.Text); err == nil {
			p.addresses++
		}
	case unit == "":
		p.addMinor(value)
	}
}

// addMinor looks for a value like 1.10 beside one like 1.9. No program writes both for numbers.
func (p *lookalikes) addMinor(value spelling.Example) {
	major, minor, _ := strings.Cut(value.Text, ".")
	p.whole, p.zeroed = p.whole || major == value.Text, p.zeroed || len(minor) == 3 && minor[2] == '0'
	tenth := len(minor) == 2 && minor[0] != '0' && minor[1] == '0'
	if len(major) > 4 || len(minor) != 1 && !tenth || p.version.Line > 0 {
		return
	}
	if p.minors == nil {
		p.minors = map[string]spelling.Example{}
	}
	p.minors[major+".."[:len(minor)]] = value
	if p.minors[major+"."].Line > 0 {
		p.version = p.minors[major+".."]
	}
}

// mayGroupByPoints reports whether 1.200 is unlikely to be a program's way to write a fraction in this column.
func (c *column) mayGroupByPoints() bool {
	return c.typ.IsInteger() || c.profile.lookalikes.whole && c.profile.lookalikes.zeroed
}

// codeName matches the names of columns whose digits are not quantities.
var codeName = lazy.Regexp(`(^|_)(versions?|ver|release|firmware|(tele)?phone|telefon|tel|fax|msisdn|ip|ids|codes|isbn|ean)(_?(number|no|nr))?$`)

// has reports whether a number of the column has a trait, with either decimal mark.
func (c *column) has(trait spelling.Traits) bool {
	return c.profile.numbers.With(spelling.Point, trait).Line+c.profile.numbers.With(spelling.Comma, trait).Line > 0
}

// holdsNumbers reports whether a new column is one of numbers, perhaps with some mistakes.
func (c *column) holdsNumbers() bool {
	p, like := c.profile, &c.profile.lookalikes
	amounts := c.has(spelling.Marked) || like.unit != ""
	switch {
	case like.figures == like.strings, like.figures == like.addresses, c.has(spelling.Padded):
		return false
	case like.unit != "":
	case like.lists, like.codes && !amounts:
		return false
	case codeName().MatchString(c.name) && c.has(spelling.Doubtful):
		return false
	case like.doubtful == like.figures && !amounts: // +49, 12E3, (212)
		return false
	}
	return p.numbers.Valid*2 > p.values || p.numbers.Valid*2 == p.values && amounts || like.figures+p.markers == p.values
}

// holdsDates reports whether a new column is one of dates, perhaps with some mistakes.
func (c *column) holdsDates() bool {
	p := c.profile
	has := func(trait spelling.Traits) bool {
		return slices.ContainsFunc([]int{spelling.DMY, spelling.MDY, spelling.YMD}, func(order int) bool { return p.dates.With(order, trait).Line > 0 })
	}
	if p.dates.Valid == 0 || has(spelling.Doubtful) || has(spelling.ShortYear) && codeName().MatchString(c.name) {
		return false
	}
	// Among versions, 1.2.10 reads as a date and 1.2.3 does not.
	return p.dates.Valid+p.markers == p.values || p.dates.Valid*2 > p.values && !has(spelling.ShortYear)
}

// checkNumbers refuses a column of numbers whose values may mean something else, unless a flag has settled that.
func (l *Load) checkNumbers(c *column) error {
	like, e := &c.profile.lookalikes, &c.profile.numbers
	with := func(trait spelling.Traits) spelling.Example { return e.With(c.convention, trait) }
	doubt := func(value spelling.Example, what, flag string) error {
		if !c.inferred {
			what += ", which needs a column of type text"
		}
		return wrongValue(c, value, "may be %s; to load it as the number %.40s, set %s", what, l.respell(c, tabular.Cell{}, value.Text), flag)
	}
	asType := "--type " + shellword.Quote(c.name+"="+c.typ.String())
	marked, ambiguous := with(spelling.Marked).Line > 0, e.Ambiguity()
	switch {
	case !isNumber(c.typ):
	case like.otherUnit.Line > 0:
		return wrongValue(c, like.otherUnit, "and a value in %s are in one column; put the unit into a column of its own", like.unit)
	case c.typeText != "":
	case like.unit == "%":
		value := with(spelling.Percent)
		return wrongValue(c, value, "has a percent sign, which the column would drop; to load it as the number %.40s, set %s", l.respell(c, tabular.Cell{}, value.Text), asType)
	case c.inferred && c.profile.markers > 0: // NaN
		return notValue(c, c.profile.marker, "number")
	case like.unit != "":
		l.note("column %q has amounts in %s", c.name, like.unit)
	case !marked && with(spelling.Padded).Line > 0:
		return doubt(with(spelling.Padded), "a code", asType)
	case !marked && with(spelling.Doubtful).Line > 0 && with(spelling.Negative).Line == 0:
		return doubt(with(spelling.Doubtful), "a code", asType)
	case !marked && with(spelling.Parts).Line > 0 && (l.opts.Decimal == "" || c.inferred && len(e.Fitting()) < 2):
		return doubt(with(spelling.Parts), "a list or a code", asType)
	case c.inferred && like.version.Line > 0:
		return doubt(like.version, "a version", asType)
	case c.inferred && marked && like.declared == 0 && codeName().MatchString(c.name):
		return doubt(with(spelling.Marked), "a version or a code", asType)
	case c.convention != spelling.Comma || l.opts.Decimal != "":
	case ambiguous.Line > 0:
		return doubt(ambiguous, "a list", "--decimal comma")
	case c.inferred && marked && with(spelling.Grouped).Line == 0 && (l.file.Delimiter == ',' || l.hasFractions(spelling.Point)):
		return doubt(with(spelling.Marked), "a list", "--decimal comma")
	}
	return nil
}

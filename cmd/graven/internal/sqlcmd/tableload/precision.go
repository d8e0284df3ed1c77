package tableload

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"
	"time"

	"graven/cmd/graven/internal/sqlcmd/spelling"
	"graven/sql/types"
)

// losses are the values of one column of the file that a table's column might not keep as they are.
type losses struct {
	decimals   [2]int              // the most that a value has, by decimal mark
	finest     [2]spelling.Example // a value with that many
	shortened  spelling.Example    // an integer that a spreadsheet has cut to six digits
	withUnit   spelling.Example    // a number with a currency or percent sign
	units      int                 // how many values have one
	unclear    [3]spelling.Example // by date order: a local time that the zone skips or repeats
	seconds    int                 // the most decimal places that the seconds of a time have
	finestTime spelling.Example    // a value with that many
}

var (
	shortenedNumber = regexp.MustCompile(`^\d[.,]\d{1,5}E\+1[1-9]$`)
	unit            = regexp.MustCompile(`[\s\x{a0}]*(\p{Sc}|%|EUR|USD|GBP|CHF)[\s\x{a0}]*`)
)

func (p *losses) addNumber(value spelling.Example, readings [2]string) {
	for mark, number := range readings {
		if n := decimalsOf(number); n > p.decimals[mark] {
			p.decimals[mark], p.finest[mark] = n, value
		}
	}
	if strings.Contains(value.Text, "E+") && shortenedNumber.MatchString(value.Text) {
		p.shortened.Keep(value)
	}
}

// addText notes a value that may be a number with a unit.
func (p *losses) addText(value spelling.Example) {
	if len(value.Text) < 30 && strings.ContainsAny(value.Text, "0123456789") && hasUnit(value.Text) {
		p.units++
		p.withUnit.Keep(value)
	}
}

func hasUnit(text string) bool {
	bare := unit.ReplaceAllString(text, "")
	point, _ := spelling.Number(bare, spelling.Point)
	comma, _ := spelling.Number(bare, spelling.Comma)
	return bare != text && point+comma != ""
}

// decimalsOf counts the decimal places of a number up to its last digit that is not zero.
func decimalsOf(number string) int {
	digits, exponent, _ := strings.Cut(strings.ToLower(number), "e")
	_, fraction, _ := strings.Cut(digits, ".")
	places := len(strings.TrimRight(fraction, "0"))
	if shift, err := strconv.Atoi(exponent); exponent != "" && err == nil {
		places -= shift
	}
	return places
}

func (p *losses) addTime(value spelling.Example, readings [3]string) {
	_, fraction, _ := strings.Cut(cmp.Or(readings[:]...), ".")
	offset := strings.TrimLeft(fraction, "0123456789")
	if n := len(strings.TrimRight(strings.TrimSuffix(fraction, offset), "0")); n > p.seconds {
		p.seconds, p.finestTime = n, value
	}
}

func (p *losses) addLocalTime(value spelling.Example, readings [3]string, zone *time.Location) {
	for order, text := range readings {
		if len(text) >= len(time.DateTime) && !occursOnce(text[:len(time.DateTime)], zone) {
			p.unclear[order].Keep(value)
		}
	}
}

// occursOnce reports whether the clocks of a zone show a time at exactly one instant.
func occursOnce(clock string, zone *time.Location) bool {
	wall, err := time.Parse(time.DateTime, clock)
	if err != nil {
		return true // 24:00 or a leap second
	}
	_, before := wall.Add(-24 * time.Hour).In(zone).Zone()
	_, after := wall.Add(24 * time.Hour).In(zone).Zone()
	shows := func(offset int) bool {
		_, then := wall.Add(-time.Duration(offset) * time.Second).In(zone).Zone()
		return then == offset
	}
	return before == after || shows(before) != shows(after)
}

// checkLosses refuses values that the column would change, and notes those whose seconds it rounds.
func (l *Load) checkLosses(c *column) error {
	p := &c.profile.losses
	switch scale := int(c.typ.Mod-1) & 0xffff; {
	case c.typ.Array:
	case c.typ.Kind == types.TimestampTZ && p.unclear[c.convention].Line > 0:
		return wrongValue(c, p.unclear[c.convention], "does not exist or occurs twice in %s, where the clocks change then; add its UTC offset in the file", l.opts.TimeZone)
	case p.shortened.Line > 0 && (c.typ.IsInteger() || c.inferred && isNumber(c.typ)):
		return wrongValue(c, p.shortened, "looks like a long number that a spreadsheet has shortened; format the column as text and save "+
			"the file again, or load it into a column of type numeric (--type)")
	case c.typ.Kind == types.Numeric && c.typ.Mod != 0 && p.decimals[c.convention] > scale && !l.opts.Round:
		return wrongValue(c, p.finest[c.convention], "has more decimal places than the %d that the column keeps; correct it, or set --round", scale)
	case c.typ.Kind == types.Timestamp || c.typ.Kind == types.TimestampTZ:
		if c.typ.Mod == 0 {
			scale = 6
		}
		if p.seconds > scale && !l.opts.Round {
			l.note("column %q: the seconds of %.40q on line %d are rounded to %d decimal places; a column of type text keeps them (--type, --round)",
				c.name, p.finestTime.Text, p.finestTime.Line, scale)
		}
	}
	return nil
}

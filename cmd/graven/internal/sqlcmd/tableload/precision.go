package tableload

import (
	"regexp"
	"strconv"
	"strings"
	"time"

	"graven/cmd/graven/internal/sqlcmd/spelling"
	"graven/cmd/graven/internal/sqlcmd/tabular"
	"graven/internal/sql/types"
)

// losses are the values of one column of the file that a table's column might not keep as they are.
type losses struct {
	decimals   [2]int                 // the most that a value has, by decimal mark
	finest     [2]spelling.Example    // a value with that many
	shortened  spelling.Example       // an integer that a spreadsheet has cut to six digits
	inexact    [2][2]spelling.Example // by decimal mark: a value with digits that real, and that double precision, would change
	withNUL    spelling.Example       // a value with the character U+0000
	unclear    [3]spelling.Example    // by date order: a local time that the zone skips or repeats
	seconds    int                    // the most decimal places that the seconds of a time have
	finestTime spelling.Example       // a value with that many
}

var (
	shortenedNumber = regexp.MustCompile(`^\d[.,]\d{1,5}E\+1[1-9]$`)
	partOfSecond    = regexp.MustCompile(`:\d\d[.,](\d+)`)
)

func (p *losses) addNumber(value spelling.Example, readings [2]string) {
	for mark, number := range readings {
		if n := decimalsOf(number); n > p.decimals[mark] {
			p.decimals[mark], p.finest[mark] = n, value
		}
		for i, bits := range [...]int{32, 64} {
			if p.inexact[mark][i].Line == 0 && !fitsFloat(number, bits) {
				p.inexact[mark][i] = value
			}
		}
	}
	if strings.Contains(value.Text, "E+") && shortenedNumber.MatchString(value.Text) {
		p.shortened.Keep(value)
	}
}

// fitsFloat reports whether the nearest floating-point number of this size has all the digits of a number.
func fitsFloat(number string, bits int) bool {
	if len(number) <= 6 || bits == 64 && len(number) <= 15 {
		return true
	}
	significant := func(number string) string {
		mantissa, _, _ := strings.Cut(strings.ToLower(number), "e")
		return strings.Trim(strings.Replace(mantissa, ".", "", 1), "-0")
	}
	digits := significant(number)
	value, err := strconv.ParseFloat(number, bits)
	return err != nil || !hasDigit(digits) || significant(strconv.FormatFloat(value, 'e', len(digits)-1, bits)) == digits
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

func (p *losses) addSeconds(value spelling.Example) {
	const longest = 60 // of a timestamp or an interval
	if len(value.Text) > longest || !strings.Contains(value.Text, ":") {
		return
	}
	if m := partOfSecond.FindStringSubmatch(value.Text); m != nil {
		if n := len(strings.TrimRight(m[1], "0")); n > p.seconds {
			p.seconds, p.finestTime = n, value
		}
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

// checkLosses refuses values that the column would change.
func (l *Load) checkLosses(c *column) error {
	p := &c.profile.losses
	switch scale := int(c.typ.Mod-1) & 0xffff; {
	case p.withNUL.Line > 0:
		return tabular.Errorf(p.withNUL.Line, c.name, "the value has a NUL character, which SQL text cannot hold; remove it")
	case c.typ.Array:
	case c.typ.Kind == types.TimestampTZ && p.unclear[c.convention].Line > 0:
		return wrongValue(c, p.unclear[c.convention], "does not exist or occurs twice in %s, where the clocks change then; add its UTC offset in the file", l.opts.TimeZone)
	case p.shortened.Line > 0 && (c.typ.IsInteger() || c.inferred && isNumber(c.typ)):
		return wrongValue(c, p.shortened, "looks like a long number that a spreadsheet has shortened; format the column as text and save "+
			"the file again, or load it into a column of type numeric (--type)")
	case c.typ.Kind == types.Numeric && c.typ.Mod != 0 && p.decimals[c.convention] > scale && !l.opts.Round:
		return wrongValue(c, p.finest[c.convention], "has more decimal places than the %d that the column keeps; correct it, or set --round", scale)
	case l.opts.Round:
	case c.typ.Kind == types.Float4 || c.typ.Kind == types.Float8:
		if value := p.inexact[c.convention][c.typ.Kind-types.Float4]; value.Line > 0 {
			return wrongValue(c, value, "has more digits than the type %s keeps; use a column of type numeric, or set --round", c.typ)
		}
	case c.typ.Kind == types.Timestamp || c.typ.Kind == types.TimestampTZ || c.typ.Kind == types.Time64 || c.typ.Kind == types.IntervalKind:
		if c.typ.Mod == 0 {
			scale = 6
		}
		if p.seconds > scale {
			return wrongValue(c, p.finestTime, "has seconds with more decimal places than the %d that the column keeps; correct it, or set --round", scale)
		}
	}
	return nil
}

package tableload

import (
	"cmp"
	"slices"
	"strings"

	"graven/cmd/graven/internal/sqlcmd/spelling"
	"graven/cmd/graven/internal/sqlcmd/tabular"
	"graven/internal/format/shellword"
	"graven/internal/sql/types"
	"graven/internal/util/slicex"
)

func isNumber(t types.Type) bool {
	return !t.Array && slices.Contains([]types.Kind{types.Int2, types.Int4, types.Int8, types.Float4, types.Float8, types.Numeric}, t.Kind)
}

func isDate(t types.Type) bool {
	return !t.Array && (t.Kind == types.Date || t.Kind == types.Timestamp || t.Kind == types.TimestampTZ)
}

// question is the choice among the conventions for one kind of value.
type question struct {
	noun, flag string
	names      []string // of the conventions
	given      int      // by the flag; -1: none
	applies    func(types.Type) bool
	evidence   func(*column) *spelling.Evidence
}

// fitting returns the conventions that read all values of a column, within what the flag allows.
func (q *question) fitting(c *column) []int {
	if e := q.evidence(c); q.given < 0 {
		return e.Fitting()
	} else if e.Invalid(q.given).Line == 0 {
		return []int{q.given}
	}
	return nil
}

func (q *question) misfit(c *column) spelling.Example {
	if q.given >= 0 {
		return q.evidence(c).Invalid(q.given)
	}
	return q.evidence(c).Misfit()
}

func wrongValue(c *column, value spelling.Example, format string, args ...any) error {
	if c.inferred {
		format, args = format+"; to keep the values as they are, set --type %s=text", append(args, c.name)
	}
	return tabular.Errorf(value.Line, c.name, "%.80q "+format, append([]any{value.Text}, args...)...)
}

// settleSpellings chooses the convention of each column, and the types of a new table.
func (l *Load) settleSpellings() error {
	numbers := &question{"number", "--decimal", decimalMarks, slices.Index(decimalMarks, l.opts.Decimal), isNumber, func(c *column) *spelling.Evidence { return &c.profile.numbers }}
	dates := &question{"date", "--date-order", dateOrders, slices.Index(dateOrders, l.opts.DateOrder), isDate, func(c *column) *spelling.Evidence { return &c.profile.dates }}
	var open []*column
	for _, c := range l.columns {
		if c.typ.Kind == types.Unknown {
			c.typ, c.inferred, open = broadType(c), true, append(open, c)
		}
	}
	for _, q := range []*question{numbers, dates} {
		if err := l.answer(q); err != nil {
			return err
		}
	}
	for _, c := range open {
		l.narrowType(c)
	}
	for _, c := range l.columns {
		if isDate(c.typ) {
			if err := l.checkDates(c); err != nil {
				return err
			}
		}
		if err := cmp.Or(l.checkLosses(c), l.checkNumbers(c)); err != nil {
			return err
		}
	}
	return nil
}

// broadType chooses among numbers, dates and the other types for a new column. A few values that do not fit the
// others do not make it text, which would sort the others wrongly. They are refused later.
func broadType(c *column) types.Type {
	switch p := c.profile; {
	case p.nested > 0 && p.nested == p.values:
		return types.Of(types.JSONB)
	case p.booleans > 0 && p.booleans == p.values:
		return types.Of(types.Bool)
	case c.holdsNumbers():
		return types.Of(types.Numeric)
	case c.holdsDates():
		return types.Of(types.Timestamp)
	}
	return types.Of(types.Text)
}

// answer gives each column its convention. A column whose own values leave it open follows the other columns.
func (l *Load) answer(q *question) error {
	var proven []int
	var open []*column
	for _, c := range l.columns {
		if !q.applies(c.typ) {
			continue
		}
		fitting, e := q.fitting(c), q.evidence(c)
		if len(fitting) == 0 {
			return l.unreadable(q, c)
		}
		if c.convention = fitting[0]; len(fitting) > 1 && e.Ambiguity().Line > 0 {
			open = append(open, c)
		} else if proof := e.Misfit(); q.given < 0 && len(fitting) == 1 && proof.Line > 0 && !slices.Contains(proven, c.convention) {
			proven = append(proven, c.convention)
			if q.names[c.convention] != "point" {
				l.note("%s %s, because of %.40q on line %d", q.flag, q.names[c.convention], proof.Text, proof.Line)
			}
		}
	}
	for _, c := range open {
		value := q.evidence(c).Ambiguity()
		choices := slicex.Map(q.fitting(c), func(i int) string { return q.flag + " " + q.names[i] })
		switch {
		case len(proven) == 1 && slices.Contains(q.fitting(c), proven[0]):
			c.convention = proven[0]
		case len(proven) == 0 && q.noun == "number" && l.file.Delimiter == ',' && !strings.Contains(value.Text, ",") && !c.has(spelling.Money) && !c.mayGroupByPoints():
			// Where the comma is the decimal mark, spreadsheets separate values with semicolons.
			c.convention = spelling.Point
			l.note("--decimal point for %.40q on line %d, because commas separate the values", value.Text, value.Line)
		case q.noun == "number" && strings.Contains(value.Text, ",") && slices.Contains([]string{"$", "£"}, c.profile.lookalikes.unit):
			c.convention = spelling.Point // nobody writes three decimal places of these after a comma
		default:
			return wrongValue(c, value, "is ambiguous; set %s", strings.Join(choices, " or "))
		}
	}
	return nil
}

// unreadable explains why no convention reads a column.
func (l *Load) unreadable(q *question, c *column) error {
	value := q.misfit(c)
	dates, _ := l.datesOf(value.Text)
	numbers, _ := numbersOf(tabular.Cell{}, value.Text)
	switch other := q.noun == "date" && dates != [3]string{} || q.noun == "number" && numbers != [2]string{}; {
	case other && q.given >= 0:
		return wrongValue(c, value, "is not a %s under %s %s", q.noun, q.flag, q.names[q.given])
	case other:
		return wrongValue(c, value, "is not written like the %ss above it; correct the file, and set %s to find the values that differ", q.noun, q.flag)
	case q.noun == "date" && numbers != [2]string{}:
		return wrongValue(c, value, "is a number, not a date; if a spreadsheet wrote it, format the column as dates and save the file again")
	}
	return notValue(c, value, q.noun)
}

func notValue(c *column, value spelling.Example, noun string) error {
	return wrongValue(c, value, "is not a %s; correct it, or if it stands for a missing value, set --null=%.80s", noun, shellword.Quote(value.Text))
}

// narrowType finishes the type of a new column, now that its convention is known.
func (l *Load) narrowType(c *column) {
	has := func(e *spelling.Evidence, trait spelling.Traits) bool { return e.With(c.convention, trait).Line > 0 }
	switch numbers, dates := &c.profile.numbers, &c.profile.dates; {
	case isDate(c.typ) && has(dates, spelling.Offset), isDate(c.typ) && has(dates, spelling.Timed) && l.opts.TimeZone != "":
		c.typ = types.Of(types.TimestampTZ)
	case isDate(c.typ) && !has(dates, spelling.Timed):
		c.typ = types.Of(types.Date)
	case !isNumber(c.typ) || has(numbers, spelling.Fraction):
	case !has(numbers, spelling.Long):
		c.typ = types.Of(types.Int8)
	}
}

// hasFractions reports whether any column has numbers with this decimal mark.
func (l *Load) hasFractions(mark int) bool {
	return slices.ContainsFunc(l.columns, func(c *column) bool {
		return isNumber(c.typ) && c.convention == mark && c.profile.numbers.With(mark, spelling.Fraction).Line > 0
	})
}

// checkDates refuses dates of which the column would lose a part, or for which a part would be guessed.
func (l *Load) checkDates(c *column) error {
	kind := c.typ.Kind
	for _, rule := range []struct {
		applies bool
		trait   spelling.Traits
		message string
	}{
		{l.opts.FirstYear == 0, spelling.ShortYear, "has a year of two digits; set --first-year, for example to 1950 for the years 1950 to 2049"},
		{kind == types.TimestampTZ && l.opts.TimeZone == "", spelling.Local, "has no UTC offset; set --time-zone, for example to UTC or Europe/Berlin"},
		{kind != types.TimestampTZ, spelling.Shifted, "has a UTC offset, which the column would drop; use a column of type timestamptz"},
		{kind == types.Date, spelling.Daytime, "has a time of day, which the column would drop; use a column of type timestamp"},
	} {
		if value := c.profile.dates.With(c.convention, rule.trait); rule.applies && value.Line > 0 {
			return wrongValue(c, value, "%s", rule.message)
		}
	}
	return nil
}

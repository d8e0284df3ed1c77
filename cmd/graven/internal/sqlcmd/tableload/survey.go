package tableload

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"graven/cmd/graven/internal/sqlcmd/spelling"
	"graven/cmd/graven/internal/sqlcmd/tabular"
	"graven/internal/sql/syntax"
)

// The values of --decimal and --date-order, in the order of package spelling's conventions.
var (
	decimalMarks = []string{"point", "comma"}
	dateOrders   = []string{"dmy", "mdy", "ymd"}
)

func (l *Load) checkOptions() (err error) {
	o := &l.opts
	if l.table, err = syntax.ParseName(o.Table); err != nil {
		return mistake("%q is not a table name; put a name with spaces in double quotes", o.Table)
	}
	switch {
	case o.Decimal != "" && !slices.Contains(decimalMarks, o.Decimal):
		return mistake("--decimal %q: expected point or comma", o.Decimal)
	case o.DateOrder != "" && !slices.Contains(dateOrders, o.DateOrder):
		return mistake("--date-order %q: expected dmy, mdy or ymd", o.DateOrder)
	case o.FirstYear != 0 && (o.FirstYear < 100 || o.FirstYear > 9900):
		return mistake("--first-year %d: expected a year such as 1950", o.FirstYear)
	case o.HeaderLine < 0 || o.FirstLine < 0 || o.LastLine < 0:
		return mistake("--header-line, --first-line and --last-line count lines from 1")
	case o.BatchRows < 0:
		return mistake("--batch %d: expected a positive number of rows", o.BatchRows)
	case o.NoHeader && o.HeaderLine > 0:
		return mistake("--no-header and --header-line exclude each other")
	case o.Again && o.Resume:
		return mistake("--again and --resume exclude each other")
	case !o.Create && len(o.Key) > 0:
		return mistake("--key describes a new table, so it requires --create")
	case o.SubjectColumn != "" && o.Class == "":
		return mistake("--subject-column requires --class")
	case o.TimeZone == "":
		return nil
	}
	if err := l.session.Configure("timezone", o.TimeZone); err != nil {
		return mistake("--time-zone %q: expected a name such as UTC or Europe/Berlin", o.TimeZone)
	}
	l.zone, _ = time.LoadLocation(l.session.Setting("timezone")) // nil for an offset, which has no changes of the clock
	return nil
}

// profile is what the values of one column of the file have in common.
type profile struct {
	values, booleans, nested int
	markers                  int // how many values seem to stand for a missing one
	marker                   spelling.Example
	numbers, dates           spelling.Evidence
	losses                   losses
	lookalikes               lookalikes
}

// isNull reports whether a cell holds no value, whatever the type of its column.
func (l *Load) isNull(c tabular.Cell) bool {
	return c.Kind == tabular.Missing || c.Kind == tabular.Null || c.Kind == tabular.Plain && c.Text == "" || slices.Contains(l.opts.Nulls, strings.TrimSpace(c.Text))
}

// numbersOf reads a cell with each decimal mark.
func numbersOf(c tabular.Cell, text string) (numbers [2]string, traits [2]spelling.Traits) {
	for mark := range numbers {
		if c.Kind == tabular.Number { // JSON has one spelling
			numbers[mark], traits[mark] = spelling.Number(text, spelling.Point)
			traits[mark] &^= spelling.Doubtful
		} else {
			numbers[mark], traits[mark] = spelling.Number(text, mark)
		}
	}
	return numbers, traits
}

func (l *Load) datesOf(text string) ([3]string, spelling.Traits) {
	return spelling.Dates(text, cmp.Or(l.opts.FirstYear, 2000))
}

func (l *Load) observe(profiles []*profile, row tabular.Row) {
	for i, c := range row.Cells {
		p, text := profiles[i], strings.TrimSpace(c.Text)
		if text == "" || l.isNull(c) {
			continue
		}
		value := spelling.Example{Line: row.Line, Text: text}
		if p.values++; c.Kind == tabular.Nested {
			p.nested++
		} else if c.Kind != tabular.String && isBoolean(text) {
			p.booleans++
		}
		if strings.Contains(text, "\x00") {
			p.losses.withNUL.Keep(value)
		}
		if spelling.IsMarker(text) {
			p.markers++
			p.marker.Keep(value)
		}
		// Once a column is clearly of another kind, more values add nothing.
		const patience = 20
		seen := p.values - p.markers
		if p.numbers.Valid > 0 || seen < patience {
			numbers, traits := numbersOf(c, text)
			if !hasDigit(text) { // NaN and Infinity say nothing about the other values
				traits = [2]spelling.Traits{spelling.Fraction, spelling.Fraction}
			}
			p.numbers.Add(value, numbers[:], traits[:])
			p.losses.addNumber(value, numbers)
			p.lookalikes.add(c, value, numbers, traits)
		}
		p.losses.addSeconds(value)
		if p.dates.Valid*2 >= seen-patience || len(p.dates.Fitting()) > 0 {
			dates, traits := l.datesOf(text)
			p.dates.Add(value, dates[:], []spelling.Traits{traits, traits, traits})
			if l.zone != nil && traits&spelling.Timed != 0 && traits&spelling.Local != 0 {
				p.losses.addLocalTime(value, dates, l.zone)
			}
		}
	}
}

// survey reads the whole file, and returns a profile of each column.
func (l *Load) survey(ctx context.Context) (profiles []*profile, err error) {
	grow := func() {
		for len(profiles) < len(l.file.Header) {
			profiles = append(profiles, &profile{})
		}
	}
	var first tabular.Row
	sums := &totals{json: l.file.JSON, isNull: l.isNull}
	lastLine := 0
	observe := func(row tabular.Row) (tabular.Row, error) {
		if grow(); l.Rows == 0 {
			first = row // it is compared with the others below
		} else {
			l.observe(profiles, row)
		}
		l.Rows++
		return row, nil
	}
	rows, err := each(ctx, l, "checking", observe, func(row tabular.Row) error {
		sums.add(row)
		lastLine = row.Line
		return nil
	})
	if err != nil {
		return nil, err
	}
	grow()
	if l.checksum = rows.Checksum(); rows.Skipped > 0 {
		l.note("empty rows are skipped: %d", rows.Skipped)
	}
	if rows.Headers > 0 {
		l.note("repetitions of the header are skipped: %d", rows.Headers)
	}
	if l.Rows > 1 {
		if l.Rows > 2 && !l.file.JSON && l.opts.FirstLine == 0 && l.isSubheading(profiles, first) {
			return nil, tabular.Errorf(first.Line, "", "this row has text where all others have numbers or dates, like a row of units; "+
				"skip it with --first-line %d, load it with --first-line %d, or if it is the header, set --header-line %[2]d", first.Line+1, first.Line)
		}
		if err := l.checkTotals(sums, lastLine, rows.Cut); err != nil {
			return nil, err
		}
	}
	l.observe(profiles, first)
	return profiles, nil
}

// isSubheading reports whether a row has no number or date in any column where all other rows have
// one, and has text in at least one of them.
func (l *Load) isSubheading(others []*profile, row tabular.Row) (found bool) {
	for i, c := range row.Cells {
		p, text := others[i], strings.TrimSpace(c.Text)
		if p.values == 0 || max(p.numbers.Valid, p.dates.Valid) < p.values || text == "" || l.isNull(c) || spelling.IsMarker(text) {
			continue
		}
		if strings.ContainsAny(text, "0123456789") {
			return false
		}
		found = true
	}
	return found
}

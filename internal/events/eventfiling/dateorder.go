package eventfiling

// The rules do not read a date whose day and month could be swapped. Such a line is read once for each order, with its dates
// rewritten to a form that has only one meaning.

import (
	"regexp"

	"graven/internal/format/record/events"
)

// dateOrder is a set of the orders that dates may have. The zero value allows both.
type dateOrder uint8

const (
	monthFirst dateOrder = 1 << iota
	dayFirst
)

var swappableDate = regexp.MustCompile(`\b(\d\d?)(?:\\?/|-)(\d\d?)(?:\\?/|-)(\d{4})\b`)

// mayHaveSwappable spares most lines the pattern. It looks for two separators and a year, as in /3/2021.
func mayHaveSwappable(line []byte) bool {
	isSeparator := func(at int) bool { return line[at] == '/' || line[at] == '-' }
	for at := 3; at+4 < len(line); at++ {
		if isSeparator(at) && (isSeparator(at-2) || isSeparator(at-3) || line[at-1] == '\\') && hasDigits(line[at+1:at+5]) {
			return swappableDate.Match(line)
		}
	}
	return false
}

// inOrder dates a line as if its dates had an order.
func (c *chooser) inOrder(rules *events.Batch, line []byte, order dateOrder) events.Event {
	template := "$3-$1-$2"
	if order == dayFirst {
		template = "$3-$2-$1"
	}
	return c.read(*rules, swappableDate.ReplaceAll(line, []byte(template)))
}

// inEachOrder returns the times that the possible orders give a line. The one that is nearer to the arrival comes first.
func (c *chooser) inEachOrder(rules *events.Batch, line []byte) (t timing) {
	if !mayHaveSwappable(line) {
		return t
	}
	for _, order := range []dateOrder{monthFirst, dayFirst} {
		if c.order != 0 && c.order&order == 0 {
			continue
		}
		if e := c.inOrder(rules, line, order); !e.Untimed {
			own := bounded(rules, &e)
			if t.known() && own.at.Sub(rules.Arrived).Abs() < t.at.Sub(rules.Arrived).Abs() {
				t, own = own, t
			}
			t.add(own)
		}
	}
	return t
}

package tableload

// Times of day, intervals and arrays go to SQL as they are written. This file refuses those of which it would drop or guess a part.

import (
	"regexp"
	"strings"

	"graven/cmd/graven/internal/sqlcmd/spelling"
	"graven/internal/sql/types"
)

var (
	// dateOrZone matches a time of day with something before its hour, or an offset or a name other than that of UTC after it.
	dateOrZone   = regexp.MustCompile(`^[^:]*\d[ T]\d+:|:.*([+-]0*[1-9]|[+-]00:?[1-9]|\b[A-TV-Za-tv-z][A-Za-z/_]{2})`)
	decimalComma = regexp.MustCompile(`\d,\d`)
)

// doubtOf says what is wrong with a value for a column of one of those types, or returns "".
func (l *Load) doubtOf(t types.Type, text string) string {
	switch {
	case t.Array:
		for element := range strings.FieldsFuncSeq(text, func(r rune) bool { return strings.ContainsRune(`{},"`, r) }) {
			if doubt := l.doubtOfElement(t.Elem(), strings.TrimSpace(element)); doubt != "" {
				return "has an element that " + doubt
			}
		}
	case t.Kind == types.Time64 && dateOrZone.MatchString(text):
		return "has a date or a zone, which the column would drop; use a column of type timestamptz or text"
	case t.Kind == types.IntervalKind && decimalComma.MatchString(text):
		return "has a comma between digits, where an interval has a point; correct it"
	}
	return ""
}

func (l *Load) doubtOfElement(t types.Type, text string) string {
	places, scale := 0, int(t.Mod-1)&0xffff
	if isNumber(t) {
		number, traits := spelling.Number(text, spelling.Point)
		if traits&spelling.Padded != 0 {
			return "may be a code, which needs a column of type text[]"
		}
		places = decimalsOf(number)
	} else if m := partOfSecond.FindStringSubmatch(text); m != nil && (isDate(t) || t.Kind == types.Time64 || t.Kind == types.IntervalKind) {
		places = len(strings.TrimRight(m[1], "0"))
	}
	if t.Mod != 0 && places > scale && !l.opts.Round {
		return "is more precise than the column; correct it, or set --round"
	}
	if !isDate(t) {
		return l.doubtOf(t, text)
	}
	switch dates, traits := l.datesOf(text); {
	case dates[spelling.DMY] != dates[spelling.MDY] || traits&spelling.ShortYear != 0:
		return "is not written like 2021-03-04, as a date in an array must be"
	case t.Kind != types.TimestampTZ && traits&spelling.Shifted != 0, t.Kind == types.Date && traits&spelling.Daytime != 0:
		return "has a UTC offset or a time of day, which the column would drop; use a column of type timestamptz[]"
	case t.Kind == types.TimestampTZ && traits&spelling.Local != 0 && l.opts.TimeZone == "":
		return "has no UTC offset; set --time-zone, for example to UTC or Europe/Berlin"
	}
	return ""
}

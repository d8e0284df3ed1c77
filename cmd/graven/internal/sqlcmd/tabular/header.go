package tabular

import (
	"regexp"
	"slices"
	"strings"
	"sync"
)

// dataShapes match values, other than numbers and dates, that rarely name a column of such values.
var dataShapes = sync.OnceValue(func() (list []*regexp.Regexp) {
	for _, shape := range []string{
		`\d:\d\d:\d\d`, `\d{4}[-/]\d\d[-/]\d\d`, `\d\.\d+\.\d`, // a time, a date, an address or a version within text
		`\w@[\w-]+\.\w`, `\w://\w`, `(?i)[\da-f]{12}`, // an email address, a URL, a hash or a UUID
		`^\+?[\d ()/-]{10,}$`, `(?i)^(true|false)$`, // a phone number, a boolean
		`^[\w.]+=\S`, // a field of a structured log
	} {
		list = append(list, regexp.MustCompile(shape))
	}
	return list
})

const logAdvice = "to load each line of a log as one value, set --no-header --delimiter none"

// RepeatsHeader reports whether a row has the names of the header, as in files that were joined.
func (f *File) RepeatsHeader(row Row) bool {
	return !f.JSON && !f.opts.NoHeader && slices.EqualFunc(row.Cells, f.Header, func(c Cell, name string) bool {
		return strings.Trim(c.Text, "\uFEFF\" \t") == name // a byte order mark hides the quotes after it
	})
}

// logLine matches text that begins with a date and a time in seconds, and goes on; or with pairs of logfmt.
var logLine = regexp.MustCompile(`^\[?(\d{4}[-/]\d\d[-/]\d\d[T ]|[A-Z][a-z]{2} +\d\d? )\d\d:\d\d:\d\d\S* +\S|^\w+=\S+ \w+=\S`)

// judgeHeader examines a header that only its position suggests. It refuses the first line of a log. Any other row of
// text can be a header or data, since dates, versions and addresses also name columns. So a note reports the choice.
func (f *File) judgeHeader(s *sample, at int) error {
	header, below := s.rows[at], s.rows[at+1:]
	distinct, data := false, ""
	for i, c := range header.Cells {
		name := strings.TrimSpace(c.Text)
		for _, shape := range dataShapes() {
			alike := func(row Row) bool { return shape.MatchString(strings.TrimSpace(row.Cell(i).Text)) }
			if data == "" && shape.MatchString(name) && slices.ContainsFunc(below, alike) {
				data = name
			}
		}
		distinct = distinct || name != "" && len(below) > 0 && valueIn(Row{Cells: []Cell{below[0].Cell(i)}}) != ""
	}
	logged := func(row Row) bool { return logLine.MatchString(row.Cell(0).Text) }
	switch {
	case !distinct && logged(header) && slices.ContainsFunc(below, logged):
		return Errorf(header.Line, "", "expected the names of the columns, found %.80q, which is like the values below it; "+
			"set --no-header, or --header-line %d if this is the header", header.Cell(0).Text, header.Line)
	case data != "":
		f.note("line %d is taken as the header, although %.80q is like the values below it; if it is data, set --no-header", header.Line, data)
	case at == 0 || !distinct:
		f.note("line %d is taken as the header; if it is data, set --no-header", header.Line)
	}
	return nil
}

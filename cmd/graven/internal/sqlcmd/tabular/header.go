package tabular

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"graven/cmd/graven/internal/sqlcmd/spelling"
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

// folded is a name without what can differ between two exports. A byte order mark hides the quotes after it.
func folded(name string) string { return strings.ToLower(strings.Trim(name, "\uFEFF\" \t")) }

// repeatsHeader reports whether a row is the header again, as in files that were joined. It is an error if
// skipping the row may not be enough: the columns have changed, a title has come with it, or it may be a value.
func (f *File) repeatsHeader(row Row) (bool, error) {
	named, inPlace := 0, 0
	for i, c := range row.Cells {
		if place, found := f.keys[folded(c.Text)]; found {
			if named++; place == i {
				inPlace++
			}
		}
	}
	switch same := inPlace == len(f.keys) && inPlace == filled(row); {
	case named == 0, !same && (named < 2 || named*2 <= filled(row)):
		return false, nil
	case same && named > 1 && !f.titled && f.spellsHeader(row):
		return true, nil
	}
	return false, Errorf(row.Line, "", "this row looks like another header; if files were joined, load each by itself; "+
		"if the row is data, set --no-header --first-line %d, and name the columns with --columns", f.above+1)
}

// spellsHeader reports whether a row has the header's letter case. If not, it may be data, as Key,Value is below key,value.
func (f *File) spellsHeader(row Row) bool {
	for i, name := range f.Header {
		if strings.Trim(row.Cell(i).Text, "\uFEFF\" \t") != strings.Trim(name, "\" \t") {
			return false
		}
	}
	return true
}

// logLine matches text that begins with a date and a time in seconds, and goes on; or with pairs of logfmt.
var logLine = regexp.MustCompile(`^\[?(\d{4}[-/]\d\d[-/]\d\d[T ]|[A-Z][a-z]{2} +\d\d? )\d\d:\d\d:\d\d\S* +\S|^\w+=\S+ \w+=\S`)

var digitRuns = regexp.MustCompile(`\d+`)

// alike reports whether a name in a header has the form of a value below it.
func alike(name, value string) bool {
	if logLine.MatchString(name) && logLine.MatchString(value) {
		return true
	}
	return slices.ContainsFunc(dataShapes(), func(shape *regexp.Regexp) bool { return shape.MatchString(name) && shape.MatchString(value) })
}

// checkHeader refuses a header that only its position suggests, if the row may be data.
func (f *File) checkHeader(s *sample, at int) error {
	header, below := s.rows[at], s.rows[at+1:]
	doubt := func(format string, args ...any) error {
		return Errorf(header.Line, "", format+"; if this line is data, set --no-header; if it is the header, set --header-line %d", append(args, header.Line)...)
	}
	distinct, given := false, false // it has a name above a number or date; it has one of Options.Columns
	for i, c := range header.Cells {
		name := folded(c.Text)
		distinct = distinct || name != "" && !spelling.IsMarker(name) && slices.ContainsFunc(below, func(row Row) bool { return isValue(strings.TrimSpace(row.Cell(i).Text)) })
		given = given || i < len(f.opts.Columns) && folded(f.opts.Columns[i]) == name
	}
	if distinct || given {
		return nil
	}
	if s.misquoted > 0 && s.misquoted < header.Line {
		return Errorf(s.misquoted, "", "this line has a misplaced quote; if it is a title, set --header-line %d; %s", header.Line, quoteAdvice)
	}
	if len(below) > 1 && valueIn(below[0]) == "" {
		endsTitle := below[0].Line > s.ends[at]+1 && below[1].Line == s.ends[at+1]+1
		if endsTitle || strings.HasPrefix(header.Cells[0].Text, "# ") {
			return Errorf(header.Line, "", "this line may be a title; if it is, set --header-line %d; if it is the header, set --header-line %d", below[0].Line, header.Line)
		}
	}
	for i, c := range header.Cells {
		name := strings.TrimSpace(c.Text)
		pattern := digitRuns.ReplaceAllString(name, "0")
		if len(below) == 0 && alike(name, name) {
			return doubt("expected the names of the columns, found %.80q", name)
		}
		if name != "" && slices.ContainsFunc(below, func(row Row) bool {
			value := strings.TrimSpace(row.Cell(i).Text)
			if slices.EqualFunc(row.Cells, header.Cells, func(a, b Cell) bool { return folded(a.Text) == folded(b.Text) }) {
				return false // joined files
			}
			return alike(name, value) || digitRuns.ReplaceAllString(value, "0") == pattern || spelling.IsMarker(name) && isValue(value)
		}) {
			return doubt("expected the names of the columns, found %.80q, which is like the values below it", name)
		}
	}
	if f.opts.Columns != nil {
		return doubt("--columns does not say whether the file has a header")
	}
	if at == 0 {
		f.note("the header is on line %d (--no-header)", header.Line)
	}
	return nil
}

// checkTitle refuses to skip the line directly above the header, if it has the form of the row below the header.
func (s *sample) checkTitle(at int) error {
	if at == 0 || s.rows[at].Line > s.ends[at-1]+1 {
		return nil
	}
	above, header, below := s.rows[at-1], s.rows[at], s.rows[min(at+1, len(s.rows)-1)]
	if filled(above) < filled(header) || strings.HasSuffix(strings.TrimSpace(above.Cells[0].Text), ":") ||
		(valueIn(above) == "") != (valueIn(below) == "") {
		return nil
	}
	return Errorf(header.Line, "", "this line looks like the header, but the line above it looks like data; "+
		"if that is a title, set --header-line %d; if the file has no header, set --no-header", header.Line)
}

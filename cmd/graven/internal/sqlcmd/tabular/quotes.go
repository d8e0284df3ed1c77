package tabular

import (
	"slices"
	"strings"
)

// A ditto mark is a quote at the start of a value. By RFC 4180 it opens a value that runs to the next ditto or inch
// mark, and the lines between them become one row, which can have the right number of values.

const quoteAdvice = "if quotes are ditto or inch marks in this file, set --quote none"

// record reads the next record. Unless the quote was chosen, it refuses a record in which ditto marks may join rows.
func (r *Rows) record() (Row, error) {
	row, err := r.lines.record()
	r.doubled = r.doubled || slices.ContainsFunc(row.Cells, func(c Cell) bool { return c.Kind == Quoted && strings.Contains(c.Text, `"`) })
	if err != nil || r.doubled || r.lines.line == row.Line || r.file.opts.Quote != "" {
		return row, err
	}
	for i, c := range row.Cells {
		if r.file.betweenMarks(c.Text) && r.file.spansRows(c.Text, i, len(row.Cells)) {
			return row, Errorf(row.Line, "", `quotes join lines %d to %d into one row, although each is a complete row; %s, or else --quote '"'`,
				row.Line, r.lines.line, quoteAdvice)
		}
	}
	return row, nil
}

// spansRows reports whether each line of the quoted value in a column would be part of a complete row without the quotes.
func (f *File) spansRows(text string, column, columns int) bool {
	lines := strings.Split(strings.ReplaceAll(text, "\r", "\n"), "\n")
	for i, line := range lines {
		delimiters := columns - 1
		switch {
		case i == 0:
			delimiters -= column
		case i == len(lines)-1:
			delimiters = column
		case strings.TrimSpace(line) == "":
			continue
		}
		if strings.Count(line, string(f.Delimiter)) != delimiters {
			return false
		}
	}
	return len(lines) > 1
}

// betweenMarks reports whether the quote before a value could be a ditto mark, and the one after it a ditto or inch mark.
func (f *File) betweenMarks(text string) bool {
	text = strings.Trim(text, " ")
	ends := "\r\n" + string(f.Delimiter)
	return text != "" && strings.Contains(ends, text[:1]) && strings.Contains(ends+"0123456789", text[len(text)-1:])
}

// adviceOnQuotes extends the error for a row of the wrong width, if ditto marks can be the cause.
func (f *File) adviceOnQuotes(row Row) string {
	for _, c := range row.Cells {
		if c.Kind == Quoted && f.betweenMarks(c.Text) {
			return "; " + quoteAdvice
		}
	}
	return ""
}

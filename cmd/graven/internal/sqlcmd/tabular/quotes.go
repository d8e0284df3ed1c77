package tabular

import (
	"fmt"
	"slices"
	"strings"
)

// A ditto mark is a quote at the start of a value. By RFC 4180 it opens a value that runs to the next ditto or inch
// mark, and the lines between them become one row, which can have the right number of values.

const quoteAdvice = "if quotes are ditto or inch marks in this file, set --quote none"

// record reads the next record. Unless the quote was chosen, it refuses a record in which ditto marks almost certainly join
// rows, and notes others that have several lines.
func (r *Rows) record() (Row, error) {
	row, err := r.lines.record()
	r.quotes = r.quotes || slices.ContainsFunc(row.Cells, func(c Cell) bool {
		return c.Kind == Quoted && (strings.Contains(c.Text, `"`) || !r.file.betweenMarks(c.Text))
	})
	if err != nil || r.lines.line == row.Line || r.file.opts.Quote != "" {
		return row, err
	}
	joined := fmt.Sprintf("quotes join lines %d to %d into one row", row.Line, r.lines.line)
	if r.Joined == "" {
		r.Joined = joined + "; " + quoteAdvice
	}
	for i, c := range row.Cells {
		if !r.file.spansRows(c.Text, i, len(row.Cells)) {
			continue
		}
		const complete = ", although each is a complete row; " + quoteAdvice
		if !r.quotes && r.file.betweenDittos(c.Text, row.Cells[:i]) {
			return row, Errorf(row.Line, "", `%s, or else --quote '"'`, joined+complete)
		}
		r.Joined = joined + complete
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
	return len(lines) > 1 && (columns > 1 || f.betweenMarks(text))
}

// betweenDittos reports whether a value is almost certainly the text between two ditto marks: each quote would be a value
// of its own, in rows with at least three columns. Real text can be indented, or end with a comma or a line break.
// The last of those rows must have numbers and dates where the cells before the value have them.
func (f *File) betweenDittos(text string, before []Cell) bool {
	lines := strings.Split(strings.ReplaceAll(strings.Trim(text, " "), "\r", "\n"), "\n")
	first, last, delimiter := lines[0], lines[len(lines)-1], string(f.Delimiter)
	for i, below := range strings.Split(last, delimiter) {
		if i < len(before) && valueIn(Row{Cells: before[i : i+1]}) != "" && valueIn(Row{Cells: []Cell{{Text: below}}}) == "" {
			return false
		}
	}
	return (first == "" || strings.HasPrefix(first, delimiter)) && (last == "" || strings.HasSuffix(last, delimiter)) &&
		strings.Trim(first+last, " "+delimiter) != "" && strings.Count(first+last, delimiter) > 1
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

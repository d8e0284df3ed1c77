package main

import (
	"fmt"
	"io"
	"strings"
)

// csvAnnotation marks a command that prints a listing, so that it accepts -o csv.
func csvAnnotation() map[string]string { return map[string]string{"csv": "yes"} }

// csv reports whether output is to be CSV.
func (a *app) csv() bool { return a.conf.Output == "csv" }

// A listing prints items in the chosen output format. As CSV it follows RFC 4180 and begins with a
// header row.
type listing struct {
	a        *app
	columns  []string
	terminal bool // standard output is a terminal
	begun    bool // the header row is written
}

// listing starts a listing with these CSV columns. Call it before output is buffered.
func (a *app) listing(columns ...string) *listing {
	return &listing{a: a, columns: columns, terminal: reachesTerminal(a.out)}
}

// print writes one item: v as JSON, what text writes, or cells as a CSV row.
func (l *listing) print(v any, text func(io.Writer), cells ...any) error {
	if l.a.csv() {
		return l.row(cells...)
	}
	return l.a.print(v, text)
}

// end takes the result of the command. If a CSV listing succeeded without rows, it writes the header.
func (l *listing) end(err error) error {
	if err != nil || !l.a.csv() {
		return err
	}
	return l.header()
}

func (l *listing) header() error {
	if l.begun {
		return nil
	}
	l.begun = true
	names := make([]any, len(l.columns))
	for i, name := range l.columns {
		names[i] = name
	}
	return l.row(names...)
}

// row writes a CSV row. Missing cells at its end are empty.
func (l *listing) row(cells ...any) error {
	if err := l.header(); err != nil {
		return err
	}
	fields := make([]string, len(l.columns))
	for i, cell := range cells {
		fields[i] = l.field(cell)
	}
	line := strings.Join(fields, ",")
	if line == "" {
		line = `""` // many readers skip an empty line
	}
	_, err := io.WriteString(l.a.out, line+"\r\n")
	return err
}

// csvNumber is a cell that a spreadsheet is to read as a number, so that its minus sign is not escaped.
type csvNumber string

// field encodes one cell. A *string is a value of SQL: as in PostgreSQL's CSV, NULL is an empty field
// and the empty string is "". Package encoding/csv cannot make that distinction, and it changes the
// line endings inside a field.
func (l *listing) field(cell any) string {
	var text string
	quoted := false
	switch v := cell.(type) {
	case nil:
	case csvNumber:
		return string(v)
	case *string:
		if v != nil {
			text, quoted = *v, *v == ""
		}
	default:
		text = fmt.Sprint(v)
	}
	text = spreadsheetText(text)
	if l.terminal {
		text = escapeText(text, "\t\n")
	}
	// Spreadsheets in many locales split an unquoted field at a semicolon or tab.
	if quoted || strings.ContainsAny(text, ",\"\r\n;\t") {
		return `"` + strings.ReplaceAll(text, `"`, `""`) + `"`
	}
	return text
}

// spreadsheetText puts an apostrophe before text that a spreadsheet would take for a formula. Text that
// already looks like the result gets one too, so that removing one apostrophe restores every cell.
func spreadsheetText(text string) string {
	if rest := strings.TrimLeft(text, "'"); rest != "" && strings.IndexByte("=+-@\t\r", rest[0]) >= 0 {
		return "'" + text
	}
	return text
}

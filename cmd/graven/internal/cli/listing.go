package cli

import (
	"cmp"
	"fmt"
	"io"
	"strings"
)

// CSVAnnotation marks a command that prints a listing, so that it accepts -o csv.
func CSVAnnotation() map[string]string { return map[string]string{"csv": "yes"} }

// CSV reports whether output is to be CSV.
func (a *App) CSV() bool { return a.Conf.Output == "csv" }

// A Listing prints items in the chosen output format. As CSV it follows RFC 4180 and begins with a
// header row.
type Listing struct {
	App      *App
	Columns  []string
	Terminal bool   // standard output is a terminal
	Table    *Table // for a person, items go here instead of to Print; see [Listing.Titled]
	begun    bool   // the header row is written
}

// Listing starts a listing with these CSV columns. Call it before output is buffered.
func (a *App) Listing(columns ...string) *Listing {
	return &Listing{App: a, Columns: columns, Terminal: ReachesTerminal(a.Out)}
}

// Print writes one item: v as JSON, what text writes, or cells as a CSV row.
func (l *Listing) Print(v any, text func(io.Writer), cells ...any) error {
	if l.App.CSV() {
		return l.Row(cells...)
	}
	if err := l.Table.Flush(); err != nil {
		return err
	}
	return l.App.Print(v, text)
}

// End takes the result of the command, and prints the rest of a table. If a CSV listing succeeded without rows, it
// writes the header.
func (l *Listing) End(err error) error {
	if err != nil || !l.App.CSV() {
		return cmp.Or(err, l.Table.print(true))
	}
	return l.Header()
}

func (l *Listing) Header() error {
	if l.begun {
		return nil
	}
	l.begun = true
	names := make([]any, len(l.Columns))
	for i, name := range l.Columns {
		names[i] = name
	}
	return l.Row(names...)
}

// Row writes a CSV row. Missing cells at its end are empty.
func (l *Listing) Row(cells ...any) error {
	if err := l.Header(); err != nil {
		return err
	}
	fields := make([]string, len(l.Columns))
	for i, cell := range cells {
		fields[i] = l.field(cell)
	}
	line := strings.Join(fields, ",")
	if line == "" {
		line = `""` // many readers skip an empty line
	}
	_, err := io.WriteString(l.App.Out, line+"\r\n")
	return err
}

// csvNumber is a cell that a spreadsheet is to read as a number, so that its minus sign is not escaped.
type csvNumber string

// field encodes one cell. A *string is a value of SQL: as in PostgreSQL's CSV, NULL is an empty field
// and the empty string is "". Package encoding/csv cannot make that distinction, and it changes the
// line endings inside a field.
func (l *Listing) field(cell any) string {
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
	if l.Terminal {
		text = EscapeText(text, "\t\n")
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

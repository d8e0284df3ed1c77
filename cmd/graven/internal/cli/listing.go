package cli

import (
	"cmp"
	"fmt"
	"io"
	"reflect"
	"strings"

	"graven/internal/format/csvcell"
	"graven/internal/util/slicex"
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
	names := slicex.Map(l.Columns, func(name string) any { return name })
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
	_, err := io.WriteString(l.App.Out, strings.Join(fields, ",")+"\r\n")
	return err
}

// CSVCell is a cell whose kind its Go type does not show.
type CSVCell struct {
	Text string
	Kind csvcell.Kind
}

// field encodes one cell as audit packages do. A *string is a value of SQL: as in PostgreSQL's CSV, NULL is an
// empty field and the empty string is "".
func (l *Listing) field(cell any) string {
	var c CSVCell
	switch v := cell.(type) {
	case nil:
		return ""
	case CSVCell:
		c = v
	case *string:
		if v == nil {
			return ""
		}
		c = CSVCell{*v, csvcell.Text}
	default:
		if c = (CSVCell{fmt.Sprint(v), csvcell.Text}); c.Text == "" {
			return ""
		}
		if value := reflect.ValueOf(v); value.CanInt() || value.CanUint() || value.CanFloat() || value.Kind() == reflect.Bool {
			c.Kind = csvcell.Number
		}
	}
	if l.Terminal {
		c.Text = EscapeText(c.Text, "\t\n")
	}
	return string(c.Kind.Append(nil, c.Text))
}

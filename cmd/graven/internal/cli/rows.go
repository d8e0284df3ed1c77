package cli

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"graven/internal/format/csvcell"
	"graven/internal/util/slicex"
)

// PrintRowsCSV writes rows of a query as CSV, after the column names if they are the first. nil is NULL.
func (a *App) PrintRowsCSV(names []string, rows [][]*string, kinds []csvcell.Kind, first bool) error {
	l := a.Listing(names...)
	l.begun = !first
	return a.Buffered(func() error {
		cells := make([]any, len(names))
		for _, row := range rows {
			for i, v := range row {
				if cells[i] = v; v != nil {
					cells[i] = CSVCell{*v, kinds[i]}
				}
			}
			if err := l.Row(cells...); err != nil {
				return err
			}
		}
		return l.End(nil)
	})
}

// PrintRows writes rows under their names, each on one line. nil is NULL; the text NULL stands in quotation marks, and
// so does that which has some already.
func PrintRows(w io.Writer, names []string, rows [][]*string) {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, strings.Join(slicex.Map(names, OneLine), "\t"))
	for _, row := range rows {
		parts := make([]string, len(row))
		for i, v := range row {
			if parts[i] = "NULL"; v != nil {
				parts[i] = OneLine(*v)
				if strings.Trim(*v, `"`) == "NULL" {
					parts[i] = `"` + *v + `"`
				}
			}
		}
		fmt.Fprintln(t, strings.Join(parts, "\t"))
	}
	_ = t.Flush() // w says the same when it is written to
}

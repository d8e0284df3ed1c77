package cli

import (
	"bufio"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode"

	"golang.org/x/text/width"
)

const (
	// tableBatch is how many rows are held back to find the widths of the columns.
	tableBatch = 500
	// maxColumnWidth keeps one long cell from widening every row. No cell is ever cut.
	maxColumnWidth = 60
)

// ByteCount is a cell of a [Table] that is shown with a unit.
type ByteCount uint64

// A Table shows a listing to a person, in aligned columns under a header. Its memory does not grow with the number of
// rows. If a table is short enough to be printed at once, its empty columns are left out.
type Table struct {
	app     *App
	columns []tableColumn
	rows    [][]string // not printed yet
	begun   bool       // the header is printed
}

type tableColumn struct {
	title   string
	width   int // of the widest cell so far; 0 while all were empty
	numeric bool
}

// ForPerson reports whether the output is text on a terminal. Its layout may then differ from the one that scripts
// rely on.
func (a *App) ForPerson() bool {
	out := a.Out
	if buffer, ok := out.(*bufio.Writer); ok && buffer == a.root().screenBuffer {
		out = Screen{buffer}
	}
	return !a.JSON() && !a.CSV() && ReachesTerminal(out)
}

// Titled gives a listing a [Table] with these columns if it is for a person. Call it before output is buffered, and call
// [Listing.End] also after a failure.
func (l *Listing) Titled(titles ...string) *Listing {
	if l.App.ForPerson() {
		l.Table = newTable(l.App, titles)
	}
	return l
}

func newTable(a *App, titles []string) *Table {
	t := &Table{app: a}
	for _, title := range titles {
		t.columns = append(t.columns, tableColumn{title: OneLine(title)})
	}
	return t
}

// Add adds a row. Numbers are aligned to the right, and times are shown in UTC. nil and the zero time are empty cells.
// Text may be untrusted.
func (t *Table) Add(cells ...any) error {
	row := make([]string, len(t.columns))
	for i, cell := range cells {
		row[i] = t.columns[i].format(cell)
	}
	t.rows = append(t.rows, row)
	if len(t.rows) < tableBatch {
		return nil
	}
	return t.Flush()
}

// format returns the text of a cell, and makes the column wide enough for it.
func (c *tableColumn) format(cell any) (text string) {
	switch v := cell.(type) {
	case nil:
	case ByteCount:
		text, c.numeric = FormatBytes(int64(v)), true
	case int, int64, uint64:
		text, c.numeric = fmt.Sprint(v), true
	case time.Time:
		if !v.IsZero() {
			text = v.UTC().Format(time.DateTime)
		}
	default:
		text = readableLine(fmt.Sprint(v))
	}
	if text != "" {
		c.width = max(c.width, min(screenWidth(text), maxColumnWidth), 1)
	}
	return text
}

// Flush prints the rows so far. More may follow. It does nothing if t is nil.
func (t *Table) Flush() error { return t.print(false) }

func (t *Table) print(last bool) error {
	if t == nil || len(t.rows) == 0 {
		return nil
	}
	var text strings.Builder
	if !t.begun {
		text.WriteString(t.header(last))
	}
	for _, row := range t.rows {
		text.WriteString(t.line(row))
	}
	t.rows, t.begun = t.rows[:0], true
	_, err := io.WriteString(t.app.Out, text.String())
	return err
}

// header decides which columns are shown. Unless all rows are known, a later one may need a column that is empty so far.
func (t *Table) header(complete bool) string {
	titles := make([]string, len(t.columns))
	for i := range t.columns {
		if c := &t.columns[i]; c.width > 0 || !complete {
			titles[i] = c.format(c.title)
		}
	}
	return t.line(titles)
}

func (t *Table) line(row []string) string {
	var cells []string
	for i, c := range t.columns {
		padding := strings.Repeat(" ", max(c.width-screenWidth(row[i]), 0))
		if c.numeric {
			cells = append(cells, padding+row[i])
		} else if c.width > 0 {
			cells = append(cells, row[i]+padding)
		}
	}
	return strings.TrimRight(strings.Join(cells, "  "), " ") + "\n"
}

// Clip returns a line for a terminal that fills at most so many columns, and ends with … if it was longer.
func Clip(line string, columns int) string {
	if line = readableLine(line); screenWidth(line) <= columns {
		return line
	}
	used := 0
	for i, r := range line {
		if used += screenWidth(string(r)); used >= columns {
			return line[:i] + "…"
		}
	}
	return line
}

// screenWidth counts the cells of a terminal that a text fills, after Unicode Standard Annex 11.
func screenWidth(text string) (n int) {
	for _, r := range text {
		switch kind := width.LookupRune(r).Kind(); {
		case unicode.In(r, unicode.Mn, unicode.Me), r == zeroWidthJoiner:
		case kind == width.EastAsianWide, kind == width.EastAsianFullwidth:
			n += 2
		default:
			n++
		}
	}
	return n
}

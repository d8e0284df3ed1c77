package tableload

import (
	"fmt"
	"strings"

	"graven/cmd/graven/internal/sqlcmd/tabular"
)

const (
	// footerRows is how many rows may follow a total, such as a date or a signature.
	footerRows = 3
	// convincing is the weight from which figures are hardly sums by chance. See [sum.weigh].
	convincing = 4
)

// content ranks what a cell holds. A total often has less than the other rows: no date, or a label in place of an id.
type content int

const (
	nothing content = iota
	words
	digits
)

// totals finds the rows that add up other rows. Loading them would double every sum over the table.
type totals struct {
	json   bool
	isNull func(tabular.Cell) bool

	columns  []columnSums
	rows     int
	first    figureRow // the first row with figures; only the end of the file shows whether it is a total
	headed   bool      // its label says so
	data     int       // how many ordinary rows have figures
	lastData int       // the line of the last one
	closing  int       // that line, if no figures follow it and it would be a total at the end of the file
	named    int       // the line of the last row with the exact label
	namedAt  int       // that row's number
	footnote int       // the line from which all rows so far are footnotes

	earliest int // the line of the first total; 0: none
}

// columnSums has the sums that a total may repeat, by decimal mark.
type columnSums struct {
	all   [2]sum  // of every row
	data  [2]sum  // of the ordinary rows
	rest  [2]sum  // of those after the first
	group [2]sum  // of those since the last total
	least content // that one of the rest has
	units bool    // some figure has one
}

// figureRow is a row with what its cells hold.
type figureRow struct {
	tabular.Row
	cells   []figureCell
	figures int
}

type figureCell struct {
	content content
	figures [2]figure
}

func (r figureRow) cell(i int) figureCell {
	if i < len(r.cells) {
		return r.cells[i]
	}
	return figureCell{}
}

func (t *totals) read(row tabular.Row) figureRow {
	r := figureRow{Row: row, cells: make([]figureCell, len(row.Cells))}
	for i, c := range row.Cells {
		if i == len(t.columns) {
			t.columns = append(t.columns, columnSums{})
		}
		text := strings.TrimSpace(c.Text)
		figures, found := figuresOf(c, text)
		switch {
		case text == "" || text == "-" || t.isNull(c):
		case !hasDigit(text):
			r.cells[i].content = words
		default:
			r.cells[i].content = digits
			if bare := withoutUnit(text); !found && bare != text {
				figures, found = figuresOf(c, bare)
				t.columns[i].units = t.columns[i].units || found
			}
		}
		if found {
			r.cells[i].figures, r.figures = figures, r.figures+1
		}
	}
	return r
}

func (t *totals) add(row tabular.Row) {
	if r := t.read(row); r.figures > 0 {
		e := t.compareWithEarlier(r)
		total := t.isPlainTotal(r) || t.judge(r, e)
		if t.closing = 0; total {
			t.record(row.Line)
		} else if t.couldClose(r, e) {
			t.closing = row.Line
		}
		t.addUp(r, total)
	}
	t.rows++
	if label := firstText(row); !t.json && len(label) < 20 && totalLabel().MatchString(label) {
		t.named, t.namedAt = row.Line, t.rows
	}
	if t.json || !isFootnote(row) {
		t.footnote = 0
	} else if t.footnote == 0 {
		t.footnote = row.Line
	}
}

func (t *totals) addUp(r figureRow, total bool) {
	if !total {
		t.data, t.lastData = t.data+1, r.Line
	}
	if t.first.Line == 0 {
		t.first, t.headed = r, saysTotal(r.Row)
	}
	for i := range t.columns {
		c, cell := &t.columns[i], r.cell(i)
		for mark, f := range cell.figures {
			c.all[mark].add(f)
			if total {
				c.group[mark] = sum{}
				continue
			}
			c.data[mark].add(f)
			c.group[mark].add(f)
			if t.data > 1 {
				c.rest[mark].add(f)
			}
		}
		if lowers := t.data <= 2 || cell.content < c.least; lowers && !total {
			c.least = cell.content
		}
	}
}

// isPlainTotal reports whether a row of a spreadsheet has the exact sum of all rows above it, and either begins with a
// usual label, or begins with an empty cell and has nothing but such sums.
func (t *totals) isPlainTotal(r figureRow) bool {
	filled, sums := 0, 0
	for i, cell := range r.cells {
		if strings.TrimSpace(r.Cells[i].Text) != "" {
			filled++
		}
		c := &t.columns[i]
		if exact := c.all[0].equals(cell.figures[0]) || c.all[1].equals(cell.figures[1]); exact && !c.units {
			sums++
		}
	}
	if t.json || t.rows < 2 || sums == 0 {
		return false
	}
	unlabelled := sums == filled && strings.TrimSpace(r.Cell(0).Text) == ""
	return unlabelled || totalPrefix().MatchString(firstText(r.Row))
}

// evidence is what a row has of a total, apart from its label.
type evidence struct {
	sums    int  // the weight of its figures that add up several rows
	best    int  // of the best of them
	repeats int  // of those that repeat the only row of a group
	several int  // of the best that adds up at least three rows
	others  int  // how many other cells it fills
	figures int  // how many of those have digits, as an id or a date has
	sparse  bool // it lacks something that every ordinary row has
	undated bool // it has an empty cell where they have dates or numbers
}

// add compares a cell with the least content of its column, and with some sums.
func (e *evidence) add(cell figureCell, least content, candidates ...[2]sum) {
	sums, repeats := 0, 0
	for mark, f := range cell.figures {
		for i := 0; f.value != 0 && i < len(candidates); i++ {
			if s := candidates[i][mark]; s.terms > 1 {
				weight := s.weigh(f)
				if sums = max(sums, weight); s.terms > 2 && s.equals(f) {
					e.several = max(e.several, weight)
				}
			} else {
				repeats = max(repeats, s.weigh(f))
			}
		}
	}
	if sums+repeats == 0 && cell.content != nothing {
		if e.others++; cell.content == digits {
			e.figures++
		}
	}
	e.sums, e.best, e.repeats = e.sums+sums, max(e.best, sums), e.repeats+repeats
	if cell.content < least {
		e.sparse = true
	}
	if cell.content == nothing && least == digits {
		e.undated = true
	}
}

func (t *totals) compareWithEarlier(r figureRow) (e evidence) {
	for i := range t.columns {
		c := &t.columns[i]
		least, data := min(c.least, t.first.cell(i).content), c.data
		if t.headed {
			least, data = c.least, c.rest
		}
		var half [2]sum // what a grand total is after subtotals that nothing marks
		for mark, s := range c.all {
			if s.terms > 4 {
				half[mark] = sum{s.value / 2, s.magnitude / 2, s.step, s.terms / 2}
			}
		}
		e.add(r.cell(i), least, c.all, data, c.group, half)
	}
	return e
}

// judge reports whether the figures of a row, and its label or its shape, suggest a total. A payee may be called
// Total, small figures add up by chance, and an optional column may have been filled so far.
func (t *totals) judge(r figureRow, e evidence) bool {
	if e.sums+e.repeats == 0 {
		return false
	}
	onlySums := e.others <= 1 // besides a label
	if !saysTotal(r.Row) {
		unnamed := e.sparse && e.figures == 0 && (e.best > 2 || e.undated && e.best > 1)
		return unnamed || e.several >= convincing && onlySums && e.figures == 0
	}
	switch {
	case e.sums > 0 && (e.undated || onlySums && e.figures == 0), e.best > 2 && e.sparse, e.best >= convincing:
		return true
	}
	return onlySums && e.figures == 0 && (e.undated || e.repeats > 2 && !t.headed) // of a group with one row
}

// couldClose reports whether a row is a total if no figures follow it. The end of a file requires less evidence.
func (t *totals) couldClose(r figureRow, e evidence) bool {
	if e.undated && t.data > 2 && saysTotal(r.Row) { // its figures may include rows that the file lacks
		return true
	}
	return e.figures == 0 && (e.several > 1 && e.others <= 1 || e.several > 0 && e.undated)
}

func (t *totals) record(line int) {
	if line > 0 && (t.earliest == 0 || line < t.earliest) {
		t.earliest = line
	}
}

// finish judges the first row and the last ones. Near the end of a spreadsheet, the exact label is enough.
func (t *totals) finish() {
	if t.namedAt > 2 && t.rows-t.namedAt <= footerRows {
		t.record(t.named)
	}
	t.record(t.footnote)
	if t.record(t.closing); t.data > 2 {
		var e evidence
		for i, c := range t.columns {
			e.add(t.first.cell(i), c.least, c.rest)
		}
		if t.judge(t.first, e) {
			t.record(t.first.Line)
		}
	}
}

// checkTotals refuses a file with a total, unless --last-line includes every row. One that cuts off a footer says
// nothing about the rows above it. Skipping is offered only at either end of the figures: elsewhere, ordinary rows would go too.
func (l *Load) checkTotals(t *totals, lastLine int, cut bool) error {
	if t.finish(); t.earliest == 0 || l.opts.LastLine > 0 && !cut {
		return nil
	}
	skip, keep := "", fmt.Sprintf("load all rows with --last-line %d", lastLine)
	if t.earliest >= t.lastData {
		skip = fmt.Sprintf(" stop before it with --last-line %d,", t.earliest-1)
	} else if t.earliest == t.first.Line {
		skip = fmt.Sprintf(" start after it with --first-line %d,", t.earliest+1)
	}
	if cut {
		keep = fmt.Sprintf("load it too by removing the lines after line %d", l.opts.LastLine)
	}
	return tabular.Errorf(t.earliest, "", "this row looks like a total or a footnote; remove such rows,%s or %s", skip, keep)
}

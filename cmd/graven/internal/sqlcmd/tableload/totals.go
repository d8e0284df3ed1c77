package tableload

import (
	"fmt"
	"slices"
	"strings"

	"graven/cmd/graven/internal/sqlcmd/tabular"
)

const (
	// footerRows is how many rows may follow a total, such as a date or a signature.
	footerRows = 3
	// listedTotals is how many totals are reported by their lines.
	listedTotals = 10
	// convincing is the weight from which figures are hardly sums by chance. See [sum.weigh].
	convincing = 4
)

// verdict says whether a row is a total.
type verdict int

const (
	ordinary verdict = iota
	likely           // it gets a note
	certain          // the file is refused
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
	first    figureRow   // the first row with figures; only the end of the file shows whether it is a total
	headed   bool        // its label says so
	data     int         // how many ordinary rows have figures
	lastData int         // the line of the last one
	closing  tabular.Row // that row, if no figures follow it and it is [evidence.undated]
	named    int         // the line of the last row with the exact label
	namedAt  int         // that row's number

	lines   []int // of the first totals, in order
	count   int   // of all totals
	certain int   // the line of the first that is certain; 0: none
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
		v, e := certain, t.compareWithEarlier(r)
		if !t.isPlainTotal(r) {
			v = t.judge(r, e)
		}
		t.closing = tabular.Row{}
		if v == ordinary && e.undated {
			t.closing = row
		}
		t.record(row.Line, v)
		t.addUp(r, v)
	}
	t.rows++
	if label := firstText(row); !t.json && len(label) < 20 && totalLabel.MatchString(label) {
		t.named, t.namedAt = row.Line, t.rows
	}
}

func (t *totals) addUp(r figureRow, v verdict) {
	if v == ordinary {
		t.data, t.lastData = t.data+1, r.Line
	}
	if t.first.Line == 0 {
		t.first, t.headed = r, saysTotal(r.Row)
	}
	for i := range t.columns {
		c, cell := &t.columns[i], r.cell(i)
		for mark, f := range cell.figures {
			c.all[mark].add(f)
			if v != ordinary {
				c.group[mark] = sum{}
				continue
			}
			c.data[mark].add(f)
			c.group[mark].add(f)
			if t.data > 1 {
				c.rest[mark].add(f)
			}
		}
		if lowers := t.data <= 2 || cell.content < c.least; lowers && v == ordinary {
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
	return unlabelled || totalPrefix.MatchString(firstText(r.Row))
}

// evidence is what a row has of a total, apart from its label.
type evidence struct {
	sums    int  // the weight of its figures that add up several rows
	best    int  // of the best of them
	repeats int  // of those that repeat the only row of a group
	others  int  // how many other cells it fills
	sparse  bool // it lacks something that every ordinary row has
	undated bool // it has an empty cell where they have dates or numbers
}

// add compares a cell with the least content of its column, and with some sums.
func (e *evidence) add(cell figureCell, least content, candidates ...[2]sum) {
	sums, repeats := 0, 0
	for mark, f := range cell.figures {
		for i := 0; f.value != 0 && i < len(candidates); i++ {
			if s := candidates[i][mark]; s.terms > 1 {
				sums = max(sums, s.weigh(f))
			} else {
				repeats = max(repeats, s.weigh(f))
			}
		}
	}
	if sums+repeats == 0 && cell.content != nothing {
		e.others++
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

// judge is certain only if the figures, the label and the shape of a row agree. A payee may be called Total.
func (t *totals) judge(r figureRow, e evidence) verdict {
	amongTotals := e.sparse && t.certain > 0
	if e.sums+e.repeats == 0 && !amongTotals {
		return ordinary
	}
	onlySums := e.others <= 1 // besides a label
	// Small figures add up by chance, and an optional column may have been filled so far.
	telling := e.sums > 0 && (onlySums || e.best > 2)
	if !saysTotal(r.Row) {
		sparseSum := e.sparse && telling && (e.best > 1 || e.others == 0 || e.undated)
		if e.sums >= convincing || sparseSum {
			return likely
		}
		return ordinary
	}
	shaped := onlySums || e.sparse
	repeatsFigure := e.repeats > 2 && !t.headed
	switch {
	case telling && e.undated, shaped && e.best >= convincing:
		return certain
	case telling, e.sums > 1, e.sums > 0 && e.undated, amongTotals:
		return likely
	case onlySums && e.sparse, onlySums && repeatsFigure: // of a group with one row
		return likely
	}
	return ordinary
}

func (t *totals) record(line int, v verdict) {
	if v == ordinary {
		return
	}
	if earliest := t.certain == 0 || line < t.certain; earliest && v == certain {
		t.certain = line
	}
	if at, known := slices.BinarySearch(t.lines, line); !known {
		t.count++
		t.lines = slices.Insert(t.lines, at, line)[:min(t.count, listedTotals)]
	}
}

// finish judges the first row and the last ones. Near the end of a spreadsheet, the exact label is enough.
func (t *totals) finish() {
	if t.certain == 0 && t.namedAt > 2 && t.rows-t.namedAt <= footerRows {
		t.record(t.named, certain)
	} else if t.data > 3 && saysTotal(t.closing) { // its figures may include rows that the file lacks
		t.record(t.closing.Line, likely)
	}
	if t.data > 2 {
		var e evidence
		for i, c := range t.columns {
			e.add(t.first.cell(i), c.least, c.rest)
		}
		t.record(t.first.Line, t.judge(t.first, e))
	}
}

// refusal offers to skip a total only at either end of the figures. Elsewhere, ordinary rows would go with it.
func (t *totals) refusal(lastLine int) error {
	skip := ""
	if t.lines[0] == t.certain && t.certain >= t.lastData {
		skip = fmt.Sprintf(" stop before it with --last-line %d,", t.certain-1)
	} else if t.certain == t.first.Line {
		skip = fmt.Sprintf(" start after it with --first-line %d,", t.certain+1)
	}
	return tabular.Errorf(t.certain, "", "this row looks like a total; remove such rows,%s or load all rows with --last-line %d", skip, lastLine)
}

// reportTotals refuses a file with a certain total, unless --last-line says where to end. It points to all others.
func (l *Load) reportTotals(t *totals, lastLine int) error {
	t.finish()
	if t.certain == 0 || l.opts.LastLine > 0 {
		l.noteTotals(t, ", and is loaded as a row")
		return nil
	}
	if t.count > 1 {
		l.noteTotals(t, "")
	}
	return t.refusal(lastLine)
}

func (l *Load) noteTotals(t *totals, outcome string) {
	for _, line := range t.lines {
		l.note("line %d looks like a total%s", line, outcome)
	}
	if more := t.count - len(t.lines); more > 0 {
		l.note("later rows that look like totals: %d", more)
	}
}

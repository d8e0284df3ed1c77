package tableload

import (
	"math"
	"regexp"
	"strconv"
	"strings"

	"graven/cmd/graven/internal/sqlcmd/tabular"
)

const totalWords = `(?i)^((grand |sub)?totals?|sum|(zwischen)?summe|gesamt(summe|ergebnis)?|totale|totaal|somme|suma|итого|合计|合計)`

var (
	totalLabel  = regexp.MustCompile(totalWords + `:?$`)
	totalPrefix = regexp.MustCompile(totalWords + `(:| |$)`)
)

// footerRows is how many rows may follow a total, such as a date or a signature.
const footerRows = 3

// totals finds the first row that adds up other rows. Loading it would double every sum over the table.
//
// A row is a total if its label begins like one and a number in it is the sum of its column, or if it has only
// numbers, each of them such a sum, and none in the first column. Near the end of a file the exact label is enough.
type totals struct {
	sums    [][2]float64 // by column and decimal mark
	rows    int
	summed  int // the line of the first total that the sums prove; 0: none
	named   int // the line of the last row with the exact label
	namedAt int // that row's number
}

func (t *totals) add(row tabular.Row) {
	label, numbers, sums := "", 0, 0
	for i, c := range row.Cells {
		if i == len(t.sums) {
			t.sums = append(t.sums, [2]float64{})
		}
		text := strings.TrimSpace(c.Text)
		if text == "" {
			continue
		}
		readings, _ := numbersOf(c, text)
		if readings == [2]string{} {
			if label == "" {
				label = text
			}
			continue
		}
		if numbers++; t.addNumber(i, readings) {
			sums++
		}
	}
	unlabelled := label == "" && sums == numbers && strings.TrimSpace(row.Cell(0).Text) == ""
	if t.summed == 0 && t.rows >= 2 && sums > 0 && (unlabelled || totalPrefix.MatchString(label) && label == firstText(row)) {
		t.summed = row.Line
	}
	if t.rows++; len(label) < 20 && label == firstText(row) && totalLabel.MatchString(label) {
		t.named, t.namedAt = row.Line, t.rows
	}
}

// addNumber adds a value to its column, and reports whether it equals the sum of those before it.
func (t *totals) addNumber(column int, readings [2]string) (isSum bool) {
	for mark, text := range readings {
		if v, err := strconv.ParseFloat(text, 64); err == nil {
			sum := &t.sums[column][mark]
			isSum = isSum || v != 0 && math.Abs(*sum-v) < 1e-9*math.Abs(v)
			*sum += v
		}
	}
	return isSum
}

func firstText(row tabular.Row) string {
	for _, c := range row.Cells {
		if text := strings.TrimSpace(c.Text); text != "" {
			return text
		}
	}
	return ""
}

// line returns the line of the first total, or 0.
func (t *totals) line() int {
	if t.summed == 0 && t.named > 0 && t.namedAt > 2 && t.rows-t.namedAt <= footerRows {
		return t.named
	}
	return t.summed
}

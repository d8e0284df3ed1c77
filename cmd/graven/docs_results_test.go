package main

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// figure is a measured number.
type figure float64

// Per divides a figure by another, or by a factor between units.
func (f figure) Per(other figure) figure { return f / other }

// String has two significant digits below 100, and three from there on.
func (f figure) String() string {
	if f < 9.95 {
		return fmt.Sprintf("%#.2g", float64(f))
	}
	step := math.Pow10(max(0, int(math.Log10(float64(f)))-2))
	return docsCount(int(math.Round(float64(f)/step) * step))
}

// resultRow has the medians of one line of a step's output, by column. An empty cell is NaN.
type resultRow struct {
	Workload, Name string
	cells          []figure
}

// Cell returns a column after the unit, counted from 0: first the peers, then the ratios.
func (r resultRow) Cell(column int) (figure, error) {
	if column >= len(r.cells) || math.IsNaN(float64(r.cells[column])) {
		return 0, fmt.Errorf("the row %q has no figure in column %d", r.Name, column)
	}
	return r.cells[column], nil
}

// stepResults is the output of one step of bench/figures.
type stepResults []resultRow

// At returns a figure of the one row that is called "NAME" or "WORKLOAD: NAME".
func (s stepResults) At(name string, column int) (figure, error) {
	rows := slices.DeleteFunc(slices.Clone(s), func(r resultRow) bool { return r.Name != name && r.Workload+": "+r.Name != name })
	if len(rows) != 1 {
		return 0, fmt.Errorf("%d rows are called %q", len(rows), name)
	}
	return rows[0].Cell(column)
}

// Of is At for the first column.
func (s stepResults) Of(name string) (figure, error) { return s.At(name, 0) }

// ranking summarises one column of several rows.
type ranking struct {
	Count               int
	Least, Median, Most figure
	NameOfMost          string
}

// Rank summarises the rows whose names match a regular expression, or with a leading "!" those that do not.
func (s stepResults) Rank(pattern string, column int) (ranking, error) {
	pattern, negated := strings.CutPrefix(pattern, "!")
	matches := regexp.MustCompile(pattern).MatchString
	rows := slices.DeleteFunc(slices.Clone(s), func(r resultRow) bool { return matches(r.Name) == negated })
	if len(rows) == 0 {
		return ranking{}, fmt.Errorf("no row matches %q", pattern)
	}
	for _, r := range rows {
		if _, err := r.Cell(column); err != nil {
			return ranking{}, err
		}
	}
	slices.SortStableFunc(rows, func(a, b resultRow) int { return cmp.Compare(a.cells[column], b.cells[column]) })
	at, n := func(i int) figure { return rows[i].cells[column] }, len(rows)
	return ranking{n, at(0), (at((n-1)/2) + at(n/2)) / 2, at(n - 1), rows[n-1].Name}, nil
}

// parseResults reads the tables of bench, and the lines of Go's benchmarks. Each figure of those is a row "BENCHMARK UNIT".
func parseResults(text string) (rows stepResults) {
	var workload string
	var starts []int // of the columns
	for line := range strings.Lines(text) {
		switch fields := strings.Fields(line); {
		case strings.HasPrefix(line, "Benchmark"):
			name := regexp.MustCompile(`^Benchmark|-\d+$`).ReplaceAllString(fields[0], "")
			for i := 2; i+1 < len(fields); i += 2 {
				rows = append(rows, resultRow{Name: name + " " + fields[i+1], cells: []figure{parseFigure(fields[i])}})
			}
		case len(fields) > 2 && fields[1] == "unit":
			workload, starts = fields[0], nil
			for _, at := range regexp.MustCompile(`\S+`).FindAllStringIndex(line, -1) {
				starts = append(starts, at[0])
			}
		case strings.HasPrefix(line, "  ") && starts != nil:
			letters := []rune(line)
			row := resultRow{Workload: workload, Name: strings.TrimSpace(string(letters[:starts[1]]))}
			for _, start := range starts[2:] {
				median, _, _ := strings.Cut(string(letters[min(start, len(letters)):]), " ")
				row.cells = append(row.cells, parseFigure(strings.TrimSpace(median)))
			}
			rows = append(rows, row)
		}
	}
	return rows
}

func parseFigure(text string) figure {
	f, err := strconv.ParseFloat(strings.NewReplacer("k", "e3", "M", "e6").Replace(text), 64)
	if err != nil {
		return figure(math.NaN())
	}
	return figure(f)
}

func TestDocsReadResults(t *testing.T) {
	t.Parallel()
	s := parseResults(`cores: 2

get     unit  graven           other  graven/other
  one   µs    1.25M (1M-1.3M)  9996   0.937 -
  peak  MB                     15.5k

load    unit  graven
  peak  MB    99.96
BenchmarkReads/strict-2   704   1440029 ns/op   1345 p50-us
`)
	for _, c := range []struct {
		name   string
		column int
		want   string // empty for an error
	}{
		{"one", 0, "1,250,000"},
		{"one", 1, "10,000"},
		{"one", 2, "0.94"},
		{"one", 3, ""},
		{"peak", 1, ""},
		{"get: peak", 0, ""},
		{"get: peak", 1, "15,500"},
		{"load: peak", 0, "100"},
		{"Reads/strict p50-us", 0, "1,350"},
		{"missing", 0, ""},
	} {
		if got, err := s.At(c.name, c.column); (err != nil) != (c.want == "") || err == nil && got.String() != c.want {
			t.Errorf("%q, column %d: got %v, %v; expected %q", c.name, c.column, got, err, c.want)
		}
	}
	want := ranking{3, 1345, 1250000, 1440029, "Reads/strict ns/op"}
	if got, err := s.Rank("!peak", 0); err != nil || got != want {
		t.Errorf("got %v, %v; expected %v", got, err, want)
	}
}

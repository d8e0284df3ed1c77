package tabular

import (
	"bufio"
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"graven/cmd/graven/internal/sqlcmd/spelling"
)

// The layout is detected from so many bytes and records.
const (
	sampleBytes   = 1 << 20
	sampleRecords = 200
)

// sample is the beginning of a file, split with one delimiter.
type sample struct {
	delimiter byte
	rows      []Row // that are not empty
	ends      []int // the last line of each
	columns   int   // the most frequent number of cells
	regular   int   // rows that have that number
	known     int   // the most expected names in one row
	knownAt   int   // the first such row
	misquoted int   // the first line that was left out for its quotes; 0: none
}

// separatorLine is Excel's way to name the delimiter.
var separatorLine = regexp.MustCompile(`^"?(?i:sep)=([\t -~])"?[,;\t]*(\r|\n|$)`)

func character(flag, text string) (byte, error) {
	switch {
	case text == "none":
		return 0, nil
	case text == "tab" || text == `\t`:
		return '\t', nil
	case len(text) != 1 || text[0] >= 0x80 || text == "\n" || text == "\r":
		return 0, Errorf(0, "", "%s %q: expected one ASCII character, tab or none", flag, text)
	}
	return text[0], nil
}

// findLayout finds the delimiter and the header of CSV or TSV.
func (f *File) findLayout(head string) (err error) {
	o := f.opts
	if f.quote = '"'; o.Quote != "" {
		if f.quote, err = character("--quote", o.Quote); err != nil {
			return err
		}
	}
	candidates := []byte("\t,;|")
	if m := separatorLine.FindStringSubmatch(head); m != nil {
		candidates, f.above = []byte(m[1]), 1
	}
	if o.Delimiter != "" {
		if candidates[0], err = character("--delimiter", o.Delimiter); err != nil {
			return err
		}
		candidates = candidates[:1]
	} else if o.Format == "tsv" {
		candidates = []byte{'\t'}
	}
	s, err := f.bestSample(head, candidates)
	if err != nil {
		return err
	}
	if f.Delimiter = s.delimiter; s.delimiter == 0 && o.Delimiter == "" {
		f.note("one column (--delimiter)")
	} else if o.Delimiter == "" {
		f.note("values separated by %s (--delimiter)", strings.Replace(strconv.Quote(string(s.delimiter)), `"\t"`, "tabs", 1))
	}
	if o.NoHeader {
		f.Header = make([]string, max(len(s.rows[0].Cells), s.columns))
		return f.checkWidth(s.rows[0].Line, width(s.rows[0]))
	}
	s = f.withPadding(head, s)
	at, err := f.findHeader(s)
	if err != nil {
		return err
	}
	header := s.rows[at]
	f.titled, f.above = at > 0 || f.above > 0 || o.HeaderLine > 1, s.ends[at]
	if f.padded = width(header) > 1 && isPadded(header); f.padded {
		f.note("a space follows each delimiter, and is not part of the value")
		padded := f.split(head, f.Delimiter, header.Line-1)
		if len(padded.rows) > 0 {
			header = padded.rows[0]
		}
	}
	for i, c := range header.Cells {
		f.Header = append(f.Header, strings.TrimSpace(c.Text))
		if name := folded(c.Text); name != "" {
			f.keys[name] = i
		}
	}
	if o.HeaderLine == 0 && at > 0 {
		f.note("the header is on line %d; the lines above it are skipped (--header-line)", header.Line)
	}
	return f.checkWidth(header.Line, filled(header))
}

// withPadding splits a sample again if its rows are wider than the first only because spaces hide their quotes.
func (f *File) withPadding(head string, s *sample) *sample {
	first := s.rows[0]
	if s.known > 0 || s.columns <= len(first.Cells) || width(first) < 2 || !isPadded(first) {
		return s
	}
	trial := *f
	trial.padded = true
	padded := trial.split(head, s.delimiter, first.Line-1)
	if padded.misquoted > 0 || padded.columns != len(first.Cells) {
		return s
	}
	padded.rows[0], padded.misquoted = first, s.misquoted // the header keeps the spaces that show the padding
	return padded
}

// isPadded reports whether every name of a header but the first begins with a space.
func isPadded(header Row) bool {
	return !slices.ContainsFunc(header.Cells[1:width(header)], func(c Cell) bool { return c.Kind != Plain || !strings.HasPrefix(c.Text, " ") })
}

// split reads the records of head that follow so many lines. It leaves out those with wrong quotes.
func (f *File) split(head string, delimiter byte, skip int) *sample {
	s := &sample{delimiter: delimiter}
	in := &splitter{in: bufio.NewReader(strings.NewReader(head)), delimiter: delimiter, quote: f.quote, padded: f.padded}
	for err := error(nil); in.line < skip && err == nil; {
		_, err = in.wholeLine()
	}
	counts := map[int]int{}
	for len(s.rows) < sampleRecords {
		row, err := in.record()
		if isEOF(err) {
			break
		} else if err != nil {
			s.misquoted = cmp.Or(s.misquoted, row.Line)
			_, _ = in.wholeLine()
			in.line--
			continue
		} else if filled(row) == 0 {
			continue
		}
		known, n := 0, len(row.Cells)
		for _, c := range row.Cells {
			if f.opts.Known != nil && f.opts.Known(strings.TrimSpace(c.Text)) {
				known++
			}
		}
		if known > s.known {
			s.known, s.knownAt = known, len(s.rows)
		}
		if counts[n]++; counts[n] > s.regular || counts[n] == s.regular && n > s.columns {
			s.columns, s.regular = n, counts[n]
		}
		s.rows, s.ends = append(s.rows, row), append(s.ends, in.line)
	}
	return s
}

// bestSample chooses the delimiter that reveals the most expected names, and then the one that gives
// the most rows of equal width.
func (f *File) bestSample(head string, candidates []byte) (*sample, error) {
	skip := max(f.above, f.opts.HeaderLine-1)
	if f.opts.NoHeader {
		skip = max(skip, f.opts.FirstLine-1)
	}
	score := func(s *sample) []int {
		if s.columns < 2 && s.known < 2 {
			return []int{0, 0}
		}
		if s.known < 2 { // one name may be anywhere
			return []int{0, s.regular}
		}
		return []int{s.known, s.regular}
	}
	var best, rival *sample
	for _, delimiter := range candidates {
		s := f.split(head, delimiter, skip)
		if best == nil || slices.Compare(score(s), score(best)) > 0 {
			best, rival = s, nil
		} else if slices.Equal(score(s), score(best)) && s.columns > 1 && best.delimiter != '\t' {
			rival = s
		}
	}
	if len(candidates) > 1 {
		single := f.split(head, 0, skip)
		// A header without any delimiter, above values such as 1,5.
		alone := len(best.rows) > 1 && len(best.rows[0].Cells) == 1 && best.known < 2 && !f.opts.NoHeader &&
			(single.known == 1 && single.knownAt == 0 || best.rows[1].Line == best.ends[0]+1 && valueIn(best.rows[1]) != "")
		if score(best)[1] == 0 || alone {
			best, rival = single, nil
		}
	}
	if rival != nil {
		return nil, Errorf(0, "", "both %q and %q could separate the values; choose one with --delimiter", string(best.delimiter), string(rival.delimiter))
	}
	if len(best.rows) == 0 {
		return nil, Errorf(0, "", "the file has no header and no rows; check --header-line, and that each quote is closed")
	}
	return best, nil
}

// findHeader returns the index of the header among the rows of a sample.
func (f *File) findHeader(s *sample) (int, error) {
	switch {
	case f.opts.HeaderLine > 0 && s.rows[0].Line != f.opts.HeaderLine:
		return 0, Errorf(f.opts.HeaderLine, "", "--header-line names a line that is empty or has a misplaced quote")
	case f.opts.HeaderLine > 0:
		return 0, nil
	case s.known > 0:
		return s.knownAt, s.checkTitle(s.knownAt)
	}
	used := 0
	for _, row := range s.rows {
		if len(row.Cells) == s.columns {
			used = max(used, filled(row))
		}
	}
	isTitle := func(row Row) bool {
		return filled(row)*2 <= used && (width(row) < used || used > 2) || len(row.Cells) < used || strings.HasSuffix(strings.TrimSpace(row.Cells[0].Text), ":")
	}
	at := max(0, slices.IndexFunc(s.rows, func(row Row) bool { return !isTitle(row) }))
	// An empty row after a few short lines also ends a title.
	for i := at + 1; i < min(len(s.rows), at+10) && filled(s.rows[i-1]) < used; i++ {
		if s.rows[i].Line > s.ends[i-1]+1 && filled(s.rows[i]) == used && valueIn(s.rows[i]) == "" {
			at = i
		}
	}
	header := s.rows[at]
	if value := valueIn(header); value != "" {
		return 0, Errorf(header.Line, "", "expected the names of the columns, found the value %q; name the header's line with --header-line, or set --no-header; %s", value, logAdvice)
	}
	// Without a gap or a change from names to values, a row of text could as well be data.
	gap := at == 0 || header.Line > s.ends[at-1]+1
	if !gap && (at+1 == len(s.rows) || valueIn(s.rows[at+1]) == "") {
		return 0, Errorf(header.Line, "", "this line or one above it could be the header; name the right one with --header-line; %s", logAdvice)
	}
	return at, cmp.Or(s.checkTitle(at), f.checkHeader(s, at))
}

// valueIn returns the first cell of a row that is a number or a date, or "".
func valueIn(row Row) string {
	for _, c := range row.Cells {
		if text := strings.TrimSpace(c.Text); isValue(text) {
			return text
		}
	}
	return ""
}

// isValue reports whether text is a number or a date. Percentages also name columns.
func isValue(text string) bool {
	point, _ := spelling.Number(text, spelling.Point)
	comma, _ := spelling.Number(text, spelling.Comma)
	dates, _ := spelling.Dates(text, 2000)
	return (point+comma != "" || dates != [3]string{}) && strings.ContainsAny(text, "0123456789") && !strings.Contains(text, "%")
}

// Package tabular reads the rows of CSV, TSV and JSON Lines files as spreadsheets and people save them.
//
// [Open] finds the format, the delimiter and the header, and lists what it has found in
// [File.Notes]. Each finding has an option that replaces it. If the file does not settle a question,
// the error names the flag of graven load that does. The package does not interpret values.
//
// A file can be read any number of times. A reader holds one row, of at most 64 MiB.
//
//	file, err := tabular.Open(section, tabular.Options{})
//	for rows := file.Rows(); ; {
//		row, err := rows.Next() // io.EOF after the last row
//		…
//	}
package tabular

import (
	"bufio"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"regexp"
	"strings"

	"golang.org/x/text/encoding"
)

// maxRow limits the bytes of one row.
const maxRow = 64 << 20

// tableColumns is the most columns that an SQL table has.
const tableColumns = 1600

// Options replace what [Open] would detect. The zero value detects everything.
type Options struct {
	Format    string // csv, tsv or jsonl
	Encoding  string // a name of the WHATWG Encoding Standard
	Delimiter string // one ASCII character, "tab" or "none"
	Quote     string // one ASCII character, or "none"
	Trim      bool   // remove white space around every value

	HeaderLine int
	NoHeader   bool
	// FirstLine and LastLine limit the rows to those that start on these lines; 0: no limit.
	FirstLine, LastLine int

	Columns []string // names for the file's columns, in place of its header
	Ignore  []string // columns of the file that the caller leaves out

	// Known reports whether a name is that of a column which the caller expects; nil: none is expected.
	Known func(name string) bool
}

// Error is a mistake in a file, or a question that the file leaves open.
type Error struct {
	Line   int    // 0: it is about the whole file
	Column string // empty: it is about the whole line
	Err    error
}

// Errorf returns an [*Error].
func Errorf(line int, column, format string, args ...any) error {
	return &Error{line, column, fmt.Errorf(format, args...)}
}

func (e *Error) Unwrap() error { return e.Err }

func (e *Error) Error() string {
	switch {
	case e.Line == 0:
		return e.Err.Error()
	case e.Column == "":
		return fmt.Sprintf("line %d: %v", e.Line, e.Err)
	}
	return fmt.Sprintf("line %d, column %q: %v", e.Line, e.Column, e.Err)
}

// Kind says how a cell was written.
type Kind uint8

// The kinds of cells. Those from Null on occur only in JSON.
const (
	Missing Kind = iota // a JSON object does not have the key
	Plain
	Quoted
	Null
	String
	Number
	Boolean
	Nested // an object or an array; the text is its JSON
)

// Cell is one value.
type Cell struct {
	Text string
	Kind Kind
}

// Row is one row that is not empty.
type Row struct {
	Line  int    // on which it starts
	Cells []Cell // in the order of the header
}

// Cell returns the cell of a column. A JSON row may have fewer cells than later rows have keys.
func (r Row) Cell(column int) Cell {
	if column < len(r.Cells) {
		return r.Cells[column]
	}
	return Cell{}
}

// File is a file whose layout is known.
type File struct {
	// Header has the names of the columns; a name may be empty. In JSON it grows as rows bring new keys.
	Header    []string
	JSON      bool
	Delimiter byte     // 0: there is one column, or the file is JSON
	Notes     []string // what was detected

	data     *io.SectionReader
	opts     Options
	encoding encoding.Encoding // of the options; nil: UTF-8
	quote    byte              // 0: none
	padded   bool              // a space follows each delimiter
	above    int               // the last line that is not data
	titled   bool              // text precedes the header
	keys     map[string]int    // places in Header: by key in JSON, and otherwise by [folded] name
}

// looksLikeJSON matches an object, also after comment lines, which are then reported as errors.
var looksLikeJSON = regexp.MustCompile(`^(?:(?://|#|/\*)[^\r\n]*\s+)*\{\s*["}]`)

// Open examines a file.
func Open(data *io.SectionReader, o Options) (*File, error) {
	f := &File{data: data, opts: o, keys: map[string]int{}}
	if err := f.checkEncoding(); err != nil {
		return nil, err
	}
	head, err := io.ReadAll(io.LimitReader(f.text(f.raw()), sampleBytes))
	if err != nil {
		return nil, err
	}
	start := strings.TrimSpace(string(head))
	switch {
	case o.Format != "" && o.Format != "csv" && o.Format != "tsv" && o.Format != "jsonl":
		return nil, Errorf(0, "", "--format %q: expected csv, tsv or jsonl", o.Format)
	case start == "":
		return nil, Errorf(0, "", "the file is empty")
	case strings.HasPrefix(start, "```"):
		return nil, Errorf(0, "", "the file begins with a Markdown code fence; remove the lines with ```")
	case o.Format != "csv" && strings.HasPrefix(start, "[") && strings.HasPrefix(strings.TrimSpace(start[1:]), "{"):
		return nil, Errorf(0, "", "the file is one JSON array; convert it to one object a line, for example with jq -c '.[]'")
	case o.Format == "jsonl" || o.Format == "" && looksLikeJSON.MatchString(start):
		if o.Delimiter+o.Quote != "" || o.HeaderLine != 0 || o.NoHeader {
			return nil, Errorf(0, "", "the file is JSON Lines, which has no delimiter, quote or header; remove those flags")
		}
		f.JSON = true
		f.note("JSON Lines (--format)")
		return f, nil
	}
	return f, f.findLayout(string(head))
}

func (f *File) note(format string, args ...any) {
	f.Notes = append(f.Notes, fmt.Sprintf(format, args...))
}

func (f *File) raw() io.Reader { return io.NewSectionReader(f.data, 0, f.data.Size()) }

// Rows reads a file from its first row to its last.
type Rows struct {
	Skipped int  // empty rows so far
	Headers int  // repetitions of the header so far
	Cut     bool // the rows have ended at [Options.LastLine], and text follows

	file    *File
	source  *tally
	lines   *splitter
	doubled bool // a value has a doubled quote, so its writer would have doubled a ditto mark
	begun   bool // a row has fitted the header
}

// tally counts and checksums what is read.
type tally struct {
	io.Reader
	size int64
	sum  hash.Hash32
}

func (t *tally) Read(p []byte) (int, error) {
	n, err := t.Reader.Read(p)
	t.size += int64(n)
	t.sum.Write(p[:n])
	return n, err
}

// Rows starts at the first row.
func (f *File) Rows() *Rows {
	source := &tally{Reader: f.raw(), sum: crc32.NewIEEE()}
	in := bufio.NewReaderSize(f.text(source), 64<<10)
	return &Rows{file: f, source: source, lines: &splitter{in: in, delimiter: f.Delimiter, quote: f.quote, padded: f.padded}}
}

// Offset is about how many bytes of the file were read.
func (r *Rows) Offset() int64 { return r.source.size }

// Checksum is that of the bytes read so far. It tells whether two readings saw the same file.
func (r *Rows) Checksum() uint32 { return r.source.sum.Sum32() }

// Next returns the next row, or [io.EOF].
func (r *Rows) Next() (Row, error) {
	f := r.file
	for {
		if last := f.opts.LastLine; last > 0 && r.lines.line >= last {
			r.Cut = r.textFollows()
			return Row{}, io.EOF
		}
		if skipped := r.lines.line < max(f.above, f.opts.FirstLine-1); skipped || f.JSON {
			if f.JSON || r.lines.line < f.above {
				line, err := r.lines.wholeLine()
				if err != nil {
					return Row{}, err
				}
				if skipped || strings.TrimSpace(line) == "" {
					continue
				}
				return f.object(r.lines.line, line)
			}
			if _, err := r.record(); err != nil { // as a record, because it may have line breaks
				return Row{}, err
			}
			continue
		}
		row, err := r.record()
		if err != nil {
			return row, err
		}
		if repeats, err := f.repeatsHeader(row); err != nil {
			return row, err
		} else if repeats {
			r.Headers++
			continue
		}
		if filled(row) > 0 || len(f.Header) == 1 && row.Cells[0].Kind == Quoted {
			return row, r.fit(&row)
		}
		r.Skipped++
	}
}

// textFollows reads on until it finds a line that is not an empty row.
func (r *Rows) textFollows() bool {
	for {
		line, err := r.lines.wholeLine()
		if err != nil || strings.Trim(line, " \t"+string(r.file.Delimiter)) != "" {
			return !isEOF(err)
		}
	}
}

// checkWidth refuses more names than a table can take, before rows of that width are read.
func (f *File) checkWidth(line, names int) error {
	if names > tableColumns+len(f.opts.Ignore) {
		return Errorf(line, "", "the file has more than %d columns or keys, which is the most that a table can have; "+
			"split the file, or nest the keys in one object", tableColumns)
	}
	return nil
}

// fit checks that a row has the columns of the header. Empty cells without a name may be added or missing.
func (r *Rows) fit(row *Row) error {
	f := r.file
	named := len(f.Header)
	for named > 0 && f.Header[named-1] == "" && !f.opts.NoHeader {
		named--
	}
	if len(row.Cells) < named {
		return Errorf(row.Line, f.Header[len(row.Cells)], "the row has %d of %d values; %s%s",
			len(row.Cells), named, r.adviceOnShort(*row, named), f.adviceOnQuotes(*row))
	}
	if n := width(*row); n > len(f.Header) {
		return Errorf(row.Line, "", "the row has %d values, expected at most %d; put a value that contains %q in quotes, or set --delimiter%s",
			n, len(f.Header), string(f.Delimiter), f.adviceOnQuotes(*row))
	}
	for len(row.Cells) < len(f.Header) {
		row.Cells = append(row.Cells, Cell{Kind: Plain})
	}
	row.Cells, r.begun = row.Cells[:len(f.Header)], true
	for i := 0; f.opts.Trim && i < len(row.Cells); i++ {
		row.Cells[i].Text = strings.TrimSpace(row.Cells[i].Text)
	}
	return nil
}

// adviceOnShort says what to do about a row with too few values. It reads ahead, because ending the load at a row
// that is no footer would lose the rows after it.
func (r *Rows) adviceOnShort(row Row, columns int) string {
	advice := "complete or remove it"
	if !r.begun {
		advice += fmt.Sprintf(", or skip it with --first-line %d", r.lines.line+1)
	} else if line := r.nextComplete(columns); line > 0 {
		advice += fmt.Sprintf("; --last-line would also leave out the complete row on line %d", line)
	} else {
		advice = fmt.Sprintf("complete it, or if it is a footer, end before it with --last-line %d", row.Line-1)
	}
	if r.file.opts.NoHeader {
		return advice + "; " + logAdvice
	} else if !r.begun {
		return advice + fmt.Sprintf("; if line %d is not the header, set --header-line", r.file.above)
	}
	return advice
}

// nextComplete returns the line of a nearby later row that has so many values, or 0.
func (r *Rows) nextComplete(columns int) int {
	for range sampleRecords {
		row, err := r.lines.record()
		if err != nil {
			break
		}
		if len(row.Cells) >= columns && filled(row) > 0 {
			return row.Line
		}
	}
	return 0
}

// filled counts the cells that are not blank.
func filled(row Row) (n int) {
	for _, c := range row.Cells {
		if strings.TrimSpace(c.Text) != "" {
			n++
		}
	}
	return n
}

// width counts the cells up to the last one that is not blank.
func width(row Row) int {
	n := len(row.Cells)
	for n > 0 && strings.TrimSpace(row.Cells[n-1].Text) == "" {
		n--
	}
	return n
}

func isEOF(err error) bool { return errors.Is(err, io.EOF) }

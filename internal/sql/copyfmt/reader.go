package copyfmt

import (
	"bufio"
	"cmp"
	"errors"
	"io"

	"graven/internal/sql/sqlstate"
)

// Row is one row of COPY data.
type Row struct {
	// Values has nil for NULL. In the text formats it may be shorter than the list of columns:
	// PostgreSQL reports a missing value only after it has converted the values before it.
	Values []*string
	Text   string // the row without its line end; empty in the binary format
	// Line is the number that PostgreSQL gives the row in an error, from 1. In the binary format it
	// counts rows.
	Line int
	// Start is the line on which the row starts, as an editor counts; 0 in the binary format.
	Start int
	Size  int // in bytes
}

// A Reader splits COPY data into rows.
type Reader struct {
	in      *bufio.Reader
	opts    Options
	special [256]bool // the bytes that readLine must look at

	started bool
	ended   bool   // the data has ended, perhaps at its end marker
	ending  string // the line end that the first line had; empty before that
	line    int    // as Row.Line
	passed  int    // the line ends before the current row
	buf     []byte
}

// NewReader returns a reader of the data in r.
func NewReader(r io.Reader, o Options) *Reader {
	reader := &Reader{in: bufio.NewReaderSize(r, 64<<10), opts: o}
	for _, c := range []byte{'\n', '\r', '\\', o.Quote, o.Escape} {
		reader.special[c] = true
	}
	return reader
}

// Read returns the next row, or [io.EOF] after the last one. With any other error, the row has what
// is known of its position and text, and the Reader must not be used again. Errors in the data are
// of type [*sqlstate.Error]; those of the underlying reader are returned unchanged.
func (r *Reader) Read() (Row, error) {
	first := !r.started
	r.started = true
	if r.opts.Binary {
		if first {
			if err := r.binaryHeader(); err != nil {
				return Row{}, err
			}
		}
		return r.binaryRow()
	}
	if first && r.opts.Header {
		if row, err := r.header(); err != nil {
			return row, err
		}
	}
	row, err := r.nextLine()
	if err != nil {
		return row, err
	}
	if r.ended && row.Text == "" {
		return row, cmp.Or(r.checkRest(), io.EOF)
	}
	if len(r.opts.Columns) == 0 && row.Text == "" {
		return row, nil
	}
	if row.Values, err = r.split(row.Text); err != nil {
		return row, err
	}
	if len(row.Values) > len(r.opts.Columns) {
		return row, badData("extra data after last expected column")
	}
	for i, v := range row.Values {
		switch {
		case v == nil && forced(r.opts.ForceNotNull, i):
			row.Values[i] = &r.opts.Null
		case v != nil && forced(r.opts.ForceNull, i) && *v == r.opts.Null:
			row.Values[i] = nil
		}
	}
	return row, nil
}

// checkRest reads what follows the end of the data, which must be white space.
func (r *Reader) checkRest() error {
	for {
		c, err := r.in.ReadByte()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		} else if c > ' ' {
			err := badData(`data follows the end-of-copy marker \.`)
			err.Hint = `Remove the marker. If it is a value, write it as "\." in CSV, or as \\. in the text format.`
			return err
		}
	}
}

// nextLine returns a row that is not yet split.
func (r *Reader) nextLine() (Row, error) {
	r.line++
	start := r.passed + 1
	r.buf = r.buf[:0]
	var err error
	if !r.ended {
		err = r.readLine()
	}
	row := Row{Line: r.line, Start: start, Size: len(r.buf) + 1}
	if err != nil && sqlstate.Of(err) != sqlstate.BadCopy {
		return row, err
	}
	// A bad character comes before the bad line end at which readLine has stopped.
	text, bad := r.opts.Encoding.decode(r.buf)
	if bad != nil {
		return row, bad
	}
	if err == nil {
		row.Text = text
	}
	return row, err
}

// header reads the header line, and checks it if HEADER MATCH was given.
func (r *Reader) header() (Row, error) {
	row, err := r.nextLine()
	if err != nil || !r.opts.Match {
		return row, err
	}
	names, err := r.split(row.Text)
	if err != nil {
		return row, err
	}
	if len(names) != len(r.opts.Columns) {
		return row, badData("wrong number of fields in header line: got %d, expected %d", len(names), len(r.opts.Columns))
	}
	for i, want := range r.opts.Columns {
		switch {
		case names[i] == nil:
			return row, badData(`column name mismatch in header line field %d: got null value ("%s"), expected "%s"`, i+1, r.opts.Null, want)
		case *names[i] != want:
			return row, badData(`column name mismatch in header line field %d: got "%s", expected "%s"`, i+1, *names[i], want)
		}
	}
	return row, nil
}

func badData(format string, args ...any) *sqlstate.Error {
	return sqlstate.New(sqlstate.BadCopy, format, args...)
}

func rowTooLong() error {
	err := sqlstate.New(sqlstate.LimitExceeded, "a row of the COPY data has more than %d bytes", MaxRow)
	err.Hint = "Check the format of the data, and look for a quote that is not closed."
	return err
}

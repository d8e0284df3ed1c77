// Package copyfmt reads and writes the three data formats of COPY as streams, as PostgreSQL 15 does.
//
// The text format has a line for each row, with backslash escapes. CSV has quotes instead. In both,
// the first line end (LF, CRLF or CR) decides what all others must be, and the line \. ends the data.
// The binary format has a header, and then for each row
//
//	number of values (2 bytes) | for each value: its length (4 bytes; -1 is NULL), its bytes
//
// until a number of -1.
//
// A [Reader] holds one row at a time, of at most [MaxRow] bytes. The package knows nothing about
// types: a value is text in UTF-8, or in the binary format the bytes of its type.
//
// Three inputs that PostgreSQL accepts are refused here, because rows would be lost: text that ends in a
// lone backslash, binary data that ends inside a row's count of values, and data after the line \. in text.
//
//	rows := copyfmt.NewReader(file, copyfmt.Options{CSV: true, Delimiter: ',', Quote: '"', Escape: '"', Columns: names})
//	for {
//		row, err := rows.Read() // io.EOF after the last row
//		…
//	}
package copyfmt

// MaxRow is the size limit of one row, in bytes.
const MaxRow = 64 << 20

// Options describe the data of one COPY. The caller has checked that they do not conflict.
type Options struct {
	Columns []string // names, for the header and for errors

	CSV, Binary   bool // neither: the text format
	Delimiter     byte
	Quote, Escape byte // CSV only
	Null          string
	Header        bool
	Match         bool      // when reading, the header must name Columns
	Encoding      *Encoding // nil: UTF-8

	// Options of CSV, indexed like Columns; nil: for no column.
	ForceQuote, ForceNull, ForceNotNull []bool
}

func forced(columns []bool, i int) bool { return i < len(columns) && columns[i] }

// The text format writes each byte of escaped as a backslash and the matching byte of letters.
const (
	escaped = "\b\f\n\r\t\v"
	letters = "bfnrtv"
)

// signature begins the binary format. Flags and the length of a header extension follow it.
const signature = "PGCOPY\n\xff\r\n\x00"

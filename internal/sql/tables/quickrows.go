package tables

import (
	"strings"

	"graven/internal/format/record"
	"graven/internal/sql/types"
)

// A scan of many rows spends most of its time on documents and keys of the simplest form. The
// shortcuts in this file accept only that form, and leave everything else, including every
// error, to the general code.

// quickDecoder decodes documents without escapes or nulls whose members are in the order of the columns.
type quickDecoder struct {
	table *Table
	tags  []string // what stands before the value of each column: "name":"
}

func (t *Table) newQuickDecoder() quickDecoder {
	d := quickDecoder{t, make([]string, len(t.Columns))}
	for i := range t.Columns {
		d.tags[i] = string(record.AppendString(nil, t.Columns[i].Member)) + `:"`
	}
	return d
}

// decode is Table.decodeInto, and reports whether the document has the simple form.
func (d quickDecoder) decode(row []Member, document []byte) bool {
	rest, separator := string(document), byte('{')
	if strings.IndexByte(rest, '\\') >= 0 {
		return false
	}
	for i, tag := range d.tags {
		if rest == "" || rest[0] != separator || !strings.HasPrefix(rest[1:], tag) {
			if row[i] = (Member{}); d.table.Columns[i].Missing != nil {
				row[i] = Member{Text: *d.table.Columns[i].Missing, There: true}
			}
			continue
		}
		rest = rest[1+len(tag):]
		end := strings.IndexByte(rest, '"')
		if end < 0 {
			return false
		}
		row[i] = Member{Text: rest[:end], There: true, said: true}
		rest, separator = rest[end+1:], ','
	}
	return separator == ',' && rest == "}"
}

// safeDigits returns how many decimal digits always fit a type, or 0 if it is no integer type.
func safeDigits(t types.Type) int {
	switch {
	case t.Array:
		return 0
	case t.Kind == types.Int2:
		return 4
	case t.Kind == types.Int4:
		return 9
	case t.Kind == types.Int8:
		return 18
	}
	return 0
}

// quickNatural reads a number of at most so many digits, without a sign or leading zeros.
func quickNatural(text string, digits int) (n uint64, ok bool) {
	if text == "" || len(text) > digits || text[0] == '0' && len(text) > 1 {
		return 0, false
	}
	for i := range len(text) {
		digit := text[i] - '0'
		if digit > 9 {
			return 0, false
		}
		n = 10*n + uint64(digit)
	}
	return n, true
}

// isNaturalKey reports whether id is the key of a number that quickNatural reads: a letter for the
// number of digits, the digits and a space.
func isNaturalKey(id []byte, text string, digits int) bool {
	_, ok := quickNatural(text, digits)
	return ok && len(id) == len(text)+2 && id[0] == 'a'+byte(len(text)-1) && string(id[1:len(id)-1]) == text && id[len(id)-1] == ' '
}

package tables

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// A row is a document: {"id":"1","name":"pears"}. Its members are the texts that PostgreSQL shows; what is NULL
// is left out. Its key has the values of the primary key.

// EncodeRow writes the document of a row, whose values stand in the order of the table's columns.
func (t *Table) EncodeRow(values []any) []byte {
	return t.appendRow(make([]byte, 0, 256), values)
}

// appendRow is EncodeRow into a buffer, which must be empty.
func (t *Table) appendRow(b []byte, values []any) []byte {
	b = append(b, '{')
	for i := range t.Columns {
		c := &t.Columns[i]
		if values[i] == nil && c.Missing == nil {
			continue
		}
		if len(b) > 1 {
			b = append(b, ',')
		}
		b = append(record.AppendString(b, c.Member), ':')
		if values[i] == nil {
			b = append(b, "null"...) // or it would be taken for a row from before the column
		} else if n, is := values[i].(int64); is && c.Typ.IsInteger() {
			b = append(strconv.AppendInt(append(b, '"'), n, 10), '"')
		} else {
			b = record.AppendString(b, StoredText(c.Typ, values[i]))
		}
	}
	return append(b, '}')
}

// StoredText is a value as documents have it: as it is shown, but for the spaces behind character(n).
func StoredText(t types.Type, v any) string {
	if t.IsText() {
		return v.(string)
	}
	return types.Format(t, v)
}

// Member is a value of a row as it stands in its document.
type Member struct {
	Text  string
	There bool
	said  bool // the document itself has it
}

// decodeRow finds the members of a document, in the order of the table's columns.
func (t *Table) decodeRow(text []byte) ([]Member, error) {
	row := make([]Member, len(t.Columns))
	if err := t.decodeInto(row, text); err != nil {
		return nil, err
	}
	return row, nil
}

// decodeInto is decodeRow into a slice with a member for each column.
func (t *Table) decodeInto(row []Member, text []byte) error {
	clear(row)
	for i := range t.Columns {
		if missing := t.Columns[i].Missing; missing != nil {
			row[i] = Member{Text: *missing, There: true}
		}
	}
	s := scanner{text: string(text)}
	s.want('{')
	next := 0 // members mostly stand in the order of the columns
	for first := true; !s.failed && !s.takes('}'); first = false {
		if !first {
			s.want(',')
		}
		name := s.str()
		s.want(':')
		at := -1
		for i := range t.Columns {
			j := next + i
			if j >= len(t.Columns) {
				j -= len(t.Columns)
			}
			if t.Columns[j].Member == name {
				at, next = j, j+1
				break
			}
		}
		m := Member{There: !s.null(), said: true}
		if m.There {
			m.Text = s.str()
		}
		if at >= 0 { // else the column was dropped
			s.failed = s.failed || row[at].said // of two values other readers might take the other one
			row[at] = m
		}
	}
	if s.failed || s.at != len(text) {
		return sqlstate.New(sqlstate.DataCorrupted, "a row of table %q cannot be read: %.80q", t.Name, text)
	}
	return nil
}

// scanner reads a flat document of strings.
type scanner struct {
	text   string
	at     int
	failed bool
}

func (s *scanner) takes(c byte) bool {
	if s.at < len(s.text) && s.text[s.at] == c {
		s.at++
		return true
	}
	return false
}

func (s *scanner) want(c byte) { s.failed = !s.takes(c) || s.failed }

func (s *scanner) null() bool {
	if strings.HasPrefix(s.text[s.at:], "null") {
		s.at += 4
		return true
	}
	return false
}

// str reads a string. One without escapes is a part of the text, and costs no memory of its own.
func (s *scanner) str() string {
	s.want('"')
	from := s.at
	for s.at < len(s.text) && s.text[s.at] != '"' && s.text[s.at] != '\\' {
		s.at++
	}
	if s.takes('"') {
		return s.text[from : s.at-1]
	}
	var plain strings.Builder
	plain.WriteString(s.text[from:s.at])
	for s.at < len(s.text) {
		c := s.text[s.at]
		s.at++
		switch {
		case c == '"':
			return plain.String()
		case c == '\\' && s.at < len(s.text):
			plain.WriteRune(s.escape())
		default:
			plain.WriteByte(c)
		}
	}
	s.failed = true
	return ""
}

// escape reads what stands behind a backslash: u00 and two digits.
func (s *scanner) escape() rune {
	if s.at+5 > len(s.text) || s.text[s.at:s.at+3] != "u00" {
		s.failed = true
		return 0
	}
	s.at += 5
	const digits = "0123456789abcdef"
	high, low := strings.IndexByte(digits, s.text[s.at-2]), strings.IndexByte(digits, s.text[s.at-1])
	s.failed = s.failed || high < 0 || low < 0
	return rune(high<<4 | low)
}

// rowsIndex follows the table's number in the key of a row: it is the index 0.
const rowsIndex = "a0 "

// RowKey is the key of a row with these values, in the order of the table's columns. A table without a primary
// key has ids, which whoever inserts a row draws.
func (t *Table) RowKey(values []any, id func() (types.UUID, error)) ([]byte, error) {
	const usualKey = 32 // bytes, so that most keys are allocated once
	key, _ := types.AppendKey(make([]byte, 0, usualKey), types.Of(types.Int8), t.Number)
	if key = append(key, rowsIndex...); len(t.Primary) == 0 {
		u, err := id()
		if err != nil {
			return nil, err
		}
		return types.AppendKey(key, types.Of(types.UUIDs), u)
	}
	key, err := t.AppendValues(key, t.Primary, values)
	return slices.Clip(key), err
}

// Belongs refuses a row that stands under the key of another one: it would be found by one value, and have another.
func (t *Table) Belongs(key []byte, values []any) error {
	if len(t.Primary) == 0 { // rows do not tell their ids
		return nil
	}
	if want, err := t.RowKey(values, nil); err != nil || !bytes.Equal(want, key) {
		return sqlstate.New(sqlstate.DataCorrupted, "the row at %q of table %q has values that belong at %q", key, t.Name, want)
	}
	return nil
}

// MaxKey is the longest key that the ledger takes.
const MaxKey = 1024

func (t *Table) AppendValues(key []byte, numbers []int, values []any) (_ []byte, err error) {
	for _, n := range numbers {
		i := t.Place(n)
		if key, err = types.AppendKey(key, t.Columns[i].Typ, values[i]); err != nil {
			return nil, err
		}
	}
	if len(key) > MaxKey {
		return nil, KeyTooLong("table", t.Name, key)
	}
	return key, nil
}

// IndexKey is the key of a row's entry in an index. Of a unique one the value is the row's id; elsewhere, and
// where a value is NULL, the id ends the key, and the entry is empty.
func (t *Table) IndexKey(x *Index, values []any, row []byte) (key, text []byte, err error) {
	return t.appendIndexKey(t.RowPrefix(x.Number), x, values, row[len(t.RowPrefix(0)):])
}

// appendIndexKey is IndexKey for a caller that has the prefix of the index and the id of the row.
func (t *Table) appendIndexKey(prefix []byte, x *Index, values []any, id []byte) (key, text []byte, err error) {
	key, err = t.AppendValues(prefix, x.Columns, values)
	if err != nil {
		return nil, nil, err
	}
	if x.Unique && !t.AnyNull(x.Columns, values) {
		return key, id, nil
	}
	if key = append(key, id...); len(key) > MaxKey {
		return nil, nil, KeyTooLong("index", x.Name, key)
	}
	return key, []byte{}, nil
}

func (t *Table) AnyNull(numbers []int, values []any) bool {
	for _, n := range numbers {
		if values[t.Place(n)] == nil {
			return true
		}
	}
	return false
}

// KeyTooLong returns the error for a key over [MaxKey]. kind is "table" or "index".
func KeyTooLong(kind, name string, key []byte) error {
	e := sqlstate.New(sqlstate.LimitExceeded, "a key of %s %q has %d bytes; the limit is %d", kind, name, len(key), MaxKey)
	e.Cause = errreason.KeyTooLong
	return e
}

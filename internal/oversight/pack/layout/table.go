package layout

import (
	"encoding/json"
	"fmt"
	"strings"

	"graven/internal/format/csvcell"
	"graven/internal/sql/proven"
)

// Table is a version of a table's definition.
type Table struct {
	Name    string
	Number  int64
	earlier []int64  // the numbers that it had before
	columns []string // their names
	kinds   []csvcell.Kind
	primary []string // the names of the primary key's columns
	def     proven.Definition
}

func readTable(doc []byte) (*Table, error) {
	def, err := proven.ReadDefinition(doc)
	if err != nil {
		return nil, err
	}
	// A map, because encoding/json would match the fields of a struct regardless of case.
	var members map[string]json.RawMessage
	var columns []struct {
		Column uint64
		Name   string
		Type   string
	}
	var primary []uint64
	t := &Table{def: def}
	if err := json.Unmarshal(doc, &members); err != nil {
		return nil, err
	}
	for name, into := range map[string]any{"name": &t.Name, "table": &t.Number, "earlier": &t.earlier, "columns": &columns, "primary": &primary} {
		if raw, ok := members[name]; ok {
			if err := json.Unmarshal(raw, into); err != nil {
				return nil, err
			}
		}
	}
	names := map[uint64]string{}
	for _, c := range columns {
		t.columns, names[c.Column] = append(t.columns, c.Name), c.Name
		t.kinds = append(t.kinds, csvcell.OfColumn(c.Type))
	}
	for _, number := range primary {
		t.primary = append(t.primary, names[number])
	}
	return t, nil
}

// File returns the name of the CSV file with the table's rows.
func (t *Table) File(version int) string {
	return strings.TrimSuffix(fmt.Sprintf("tables/%d-%s", t.Number, stemOf(version, t.Name)), "-") + ".csv"
}

// Header returns the first line of that file.
func (t *Table) Header(version int) []byte {
	names := make([]*string, len(t.columns))
	for i := range names {
		names[i] = &t.columns[i]
	}
	return csvLine(names, func(int) csvcell.Kind { return textIn(version) })
}

// Line returns the line of that file for a row's document.
func (t *Table) Line(version int, doc []byte) ([]byte, error) {
	values, err := t.def.Row(doc)
	return csvLine(values, func(column int) csvcell.Kind {
		if version > 3 {
			return t.kinds[column]
		}
		return csvcell.Typed
	}), err
}

func csvLine(values []*string, kindOf func(column int) csvcell.Kind) (line []byte) {
	for i, v := range values {
		if i > 0 {
			line = append(line, ',')
		}
		if v != nil {
			line = kindOf(i).Append(line, *v)
		}
	}
	return append(line, '\n')
}

// primaryKey returns the primary key in a row's key as text, such as "id=7, item=pears". It is empty if the table has
// none, or if the row is under another number than the definition.
func (t *Table) primaryKey(key []byte) string {
	values, err := t.def.PrimaryKey(key)
	if err != nil || len(values) != len(t.primary) {
		return ""
	}
	for i := range values {
		values[i] = t.primary[i] + "=" + values[i]
	}
	return strings.ToValidUTF8(strings.Join(values, ", "), "\ufffd")
}

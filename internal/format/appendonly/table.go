package appendonly

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Table is the part of a table's definition that the rule reads.
type Table struct {
	Number     int64    `json:"table"`
	Name       string   `json:"name"`
	Columns    []Column `json:"columns"`
	Primary    []int    `json:"primary,omitempty"`
	Earlier    []int64  `json:"earlier,omitempty"`
	AppendOnly bool     `json:"appendOnly"`

	RequireReason bool `json:"requireReason,omitempty"`
}

// Column is the part of a column's definition that the rule reads.
type Column struct {
	Number  int     `json:"column"`
	Name    string  `json:"name"`
	Member  string  `json:"member"`
	Type    string  `json:"type"`
	Missing *string `json:"missing,omitempty"`
}

// parseTable reads a definition. It refuses one that JSON readers could disagree about. With an error, the
// table holds what could be read.
func parseTable(doc []byte) (*Table, error) {
	t := new(Table)
	if err := json.Unmarshal(doc, t); err != nil {
		return t, err
	}
	members, err := unambiguous(doc, "table", "name", "columns", "primary", "earlier", "appendOnly", "requireReason")
	if err != nil {
		return t, err
	}
	var columns []json.RawMessage
	if err := json.Unmarshal(members["columns"], &columns); err != nil {
		return t, fmt.Errorf("columns: %w", err)
	}
	numbers, names := map[int]bool{}, map[string]bool{}
	for i, c := range t.Columns {
		if _, err := unambiguous(columns[i], "column", "name", "member", "type", "missing"); err != nil {
			return t, err
		}
		if numbers[c.Number] || names[c.Name] {
			return t, fmt.Errorf("two columns have the number %d or the name %q", c.Number, c.Name)
		}
		numbers[c.Number], names[c.Name] = true, true
	}
	if t.Number < 1 {
		return t, fmt.Errorf("its number is %d, expected 1 or more", t.Number)
	}
	return t, nil
}

// unambiguous returns those members of a JSON object that have one of the names. It refuses an object that
// has one of them twice or in another letter case.
func unambiguous(object []byte, names ...string) (map[string]json.RawMessage, error) {
	in := json.NewDecoder(bytes.NewReader(object))
	if open, err := in.Token(); err != nil || open != json.Delim('{') {
		return nil, errors.New("expected a JSON object")
	}
	members := map[string]json.RawMessage{}
	for in.More() {
		token, err := in.Token()
		var value json.RawMessage
		if err == nil {
			err = in.Decode(&value)
		}
		if err != nil {
			return nil, err
		}
		name, _ := token.(string)
		i := slices.IndexFunc(names, func(known string) bool { return strings.EqualFold(known, name) })
		if i < 0 {
			continue
		}
		if name != names[i] || members[name] != nil {
			return nil, fmt.Errorf("the member %q is repeated or misspelled", name)
		}
		members[name] = value
	}
	return members, nil
}

// RowPrefix returns what the keys of the table's rows begin with.
func (t *Table) RowPrefix() string {
	digits := strconv.FormatInt(t.Number, 10)
	return string(rune('a'+len(digits)-1)) + digits + " a0 "
}

// change describes how next, a definition with the same number, would make stored rows read differently.
// It returns "" if they would read the same.
func (t *Table) change(next *Table) string {
	switch {
	case !next.AppendOnly:
		return "removes its append-only mark"
	case !slices.Equal(t.Primary, next.Primary):
		return "changes its primary key"
	case !slices.Equal(t.Earlier, next.Earlier):
		return "changes the list of its earlier numbers"
	}
	for i, was := range t.Columns {
		if i >= len(next.Columns) || next.Columns[i].Number != was.Number {
			return fmt.Sprintf("drops or moves its column %q", was.Name)
		}
		switch is := next.Columns[i]; {
		case is.Member != was.Member:
			return fmt.Sprintf("makes its column %q read other stored values", was.Name)
		case (is.Missing == nil) != (was.Missing == nil) || is.Missing != nil && *is.Missing != *was.Missing:
			return fmt.Sprintf("changes the value of its column %q in rows that are older than the column", was.Name)
		case !Widens(was.Type, is.Type, slices.Contains(t.Primary, was.Number)):
			return fmt.Sprintf("changes the type of its column %q from %s to %s", was.Name, was.Type, is.Type)
		}
	}
	return ""
}
